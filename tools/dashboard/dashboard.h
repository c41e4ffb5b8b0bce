// The web dashboard. It serves users who have logged in with `troupe dashboard`, and /metrics to clients with
// a token. The head checks each request against the user's permissions.
//
// Owner: the head's command. Thread: its server's, and the workers'.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "core/http/server.h"
#include "tools/dashboard/head_worker.h"
#include "tools/dashboard/login.h"

namespace troupe::tools {

class Dashboard {
 public:
  // Fails with already_exists if the port is in use. Port 0 selects a free one.
  static Result<std::unique_ptr<Dashboard>> start(HttpOptions options, const Token& token,
                                                  const std::string& head);
  std::uint16_t port() const { return server_->port(); }

 private:
  struct Visit;

  Dashboard(const Token& token, const std::string& head);
  void answer(const HttpRequest& request, HttpReply reply);
  void admit(const HttpRequest& request, HttpReply reply);
  void confirm(Visit visit);
  void answer_known(const Visit& visit);
  void answer_query(const Visit& visit);
  void act(const Visit& visit);
  void stop_sweep(const Visit& visit, const std::string& directory);

  Token token_;
  std::string cookie_;
  bool is_encrypted_ = false;
  Logins logins_;
  HeadWorker worker_;
  HeadWorker log_worker_;  // A node that is slow to read a log must not delay the other requests.
  std::unique_ptr<HttpServer> server_;
};

// Returns the contents of a file such as "index.html" or "app.js", or null if there is none.
const char* page_file(std::string_view name);

}  // namespace troupe::tools
