// Sends HTTPS requests to the Kubernetes API server with libcurl, which is loaded on first use.
//
// Owner: KubernetesProvider. Thread: one at a time, except for cancel(). A request blocks for up to 20 s.
#pragma once

#include <atomic>
#include <chrono>
#include <string>

#include "core/base/error.h"

namespace troupe::gcs::kubernetes {

struct Access {
  std::string server;      // "https://host:port"
  std::string token_file;  // It is read for each request, because Kubernetes renews it.
  std::string ca_file;
  std::string space;  // the namespace
};

struct Request {
  const char* method;
  std::string path;  // Relative to the namespace, as in "pods?limit=5".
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

  // After unavailable, the server may have received the request. After other errors, it has not.
  Result<Answer> ask(const Request& request);
  void cancel() { is_cancelled_ = true; }  // Cancels the current request and all later ones.

 private:
  Result<Answer> send(const Request& request, const std::string& token);

  Access access_;
  void* handle_ = nullptr;
  std::atomic<bool> is_cancelled_{false};
  // Requests that were queued behind an unanswered request fail with it, so that they do not pile up.
  std::chrono::steady_clock::time_point silent_until_;
  std::string silence_;
};

}  // namespace troupe::gcs::kubernetes
