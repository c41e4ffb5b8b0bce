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
#include "troupe/detail/library_abi.h"
