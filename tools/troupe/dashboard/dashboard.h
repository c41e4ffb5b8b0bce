// The cluster to look at, in a browser: served on loopback to those whom `troupe dashboard` lets in, and
// /metrics to whoever shows the cluster's token.
//
// Owner: the head's command. Thread: its server's, and the watcher's.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "core/http/server.h"
#include "tools/troupe/dashboard/errand.h"
#include "tools/troupe/dashboard/visitors.h"
#include "tools/troupe/dashboard/watcher.h"

namespace troupe::tools {

class Dashboard {
 public:
  // already_exists: the port is taken. 0: any that is free.
  static Result<std::unique_ptr<Dashboard>> start(std::uint16_t port, const Token& token,
                                                  const std::string& head);
  std::uint16_t port() const { return server_->port(); }

 private:
  Dashboard(const Token& token, const std::string& head);
  void answer(const HttpRequest& request, HttpReply reply);
  void admit(const HttpRequest& request, HttpReply reply);
  void answer_known(const HttpRequest& request, HttpReply reply);
  void act(const HttpRequest& request, HttpReply reply);

  Token token_;
  std::string cookie_;
  Visitors visitors_;
  Watcher watcher_;
  Watcher log_watcher_;  // A node that is slow to read a log must not delay the other requests.
  Errand errand_;
  std::unique_ptr<HttpServer> server_;
};

// "index.html", "app.js", …; null: there is none of that name.
const char* page_file(std::string_view name);

}  // namespace troupe::tools
