// Requests to S3, signed and repeated where that may help. libcurl is loaded with the first client.
//
// Owner: the store. Thread: any, one request at a time. Each ends: within ten seconds there is a connection,
// and for no more than thirty nothing comes over it.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/error.h"
#include "core/blobs/s3/address.h"

namespace troupe::s3 {

struct Request {
  const char* method = "GET";
  std::string key;  // of the object, below the prefix; empty: the bucket
  std::vector<std::pair<std::string, std::string>> fields;
  std::string_view body;
  std::string hash;       // of the body, if it is known already
  std::string condition;  // a header: "If-None-Match: *"
};

struct Answer {
  int status = 0;
  std::string body, etag;
  std::int64_t modified = 0;  // Unix seconds; 0: unknown
  bool is_repeated = false;   // an earlier try may have done it, and its answer was lost
};

class Client {
 public:
  static Result<std::shared_ptr<Client>> connect(Address address);
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // Any answer that says how it is, 404 and 412 too. unavailable: none in time; unauthenticated; internal.
  Result<Answer> ask(const Request& request);
  const Address& address() const { return address_; }

 private:
  explicit Client(Address address) : address_(std::move(address)) {}
  Result<Answer> ask_once(const Request& request, const std::string& hash);

  Address address_;
  std::mutex mutex_;
  void* handle_ = nullptr;
};

}  // namespace troupe::s3
