// Requests to the API server of Kubernetes, over HTTPS by libcurl, which is loaded when it is first needed.
//
// Owner: KubernetesProvider. Thread: one at a time, and it blocks, for 20 s at most; cancel() from any.
#pragma once

#include <atomic>
#include <chrono>
#include <string>

#include "core/base/error.h"

namespace troupe::gcs::kubernetes {

struct Access {
  std::string server;      // "https://host:port"
  std::string token_file;  // read for each request: Kubernetes renews it
  std::string ca_file;
  std::string space;  // the namespace
};

struct Request {
  const char* method;
  std::string path;  // in the namespace: "pods?limit=5"
  std::string body = {};
};

struct Answer {
  long status = 0;
  std::string body;
};

class Api {
 public:
  explicit Api(Access access) : access_(std::move(access)) {}
  ~Api();
  Api(const Api&) = delete;
  Api& operator=(const Api&) = delete;

  // Errors: unavailable: it may have arrived; others: it has not.
  Result<Answer> ask(const Request& request);
  void cancel() { is_cancelled_ = true; }  // what is under way, and all that follows

 private:
  Result<Answer> send(const Request& request, const std::string& token);

  Access access_;
  void* handle_ = nullptr;
  std::atomic<bool> is_cancelled_{false};
  // Those that have waited behind a request without an answer fail with it, so that they do not pile up.
  std::chrono::steady_clock::time_point silent_until_;
  std::string silence_;
};

}  // namespace troupe::gcs::kubernetes
