// An HTTP server for actors. It supports keep-alive, compressed bodies and streaming.
//
//   auto server = troupe::HttpServer::start({.port = 8000}, [](const troupe::HttpRequest& request,
//                                                              troupe::HttpReply reply) {
//     reply.send(200, "\"" + std::string(request.path()) + "\"");
//   });
//
// By default, it accepts only connections from this machine. If you set another `host`, also set a `key`.
#pragma once

#include "core/http/server.h"
#include "troupe/detail/api_level.h"

#if TROUPE_API_LEVEL < 3
#include "troupe/detail/older_bindings.h"
TROUPE_OLDER_BINDINGS(troupe, HttpOptions, 11, x.host, x.port, x.threads, x.key, x.certificate,
                      x.certificate_key, x.access_log, x.limits, x.connections, x.idle, x.patience,
                      x.format_error)
#endif
