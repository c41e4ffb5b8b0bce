// Performs single HTTP requests with libcurl, without retries or redirects.
//
// A Transfer owns a libcurl handle and its connections. One thread at a time may use it. A request fails if
// connecting takes 10 s, or if no data moves for 30 s.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/error.h"

namespace troupe::s3 {

// The request borrows `body`.
struct HttpCall {
  const char* method = "GET";
  std::string url;
  std::vector<std::string> headers;
  std::string_view body;
  std::chrono::seconds limit{0};  // For the whole request, or 0 to allow any time while data moves.
  std::size_t max_response_bytes = std::size_t{1} << 20;
  bool bypasses_proxy = false;
};

struct Answer {
  int status = 0;
  std::string body;
  std::string etag;
  std::string bucket_region;  // The header x-amz-bucket-region.
  std::int64_t modified = 0;  // Unix seconds, or 0 if unknown.
  bool is_repeated = false;   // An earlier attempt may have taken effect, although its response was lost.
};

class Transfer {
 public:
  // Loads libcurl. Fails with unavailable if it is not installed.
  static Result<std::unique_ptr<Transfer>> create();
  ~Transfer();
  Transfer(const Transfer&) = delete;
  Transfer& operator=(const Transfer&) = delete;

  // Returns a response of any status. Fails with unavailable and libcurl's reason if none arrives.
  Result<Answer> perform(const HttpCall& call);

 private:
  explicit Transfer(void* handle) : handle_(handle) {}

  void* handle_;
};

}  // namespace troupe::s3
