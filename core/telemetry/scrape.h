// The route /metrics, as head, nodes and gateways have it. Any thread.
#pragma once

#include "core/auth/token.h"
#include "core/http/server.h"

namespace troupe::telemetry {

inline constexpr const char* kMetricsType = "text/plain; version=0.0.4; charset=utf-8";

// False: it does not show the token, and has been told so.
bool admit_scraper(const HttpRequest& request, HttpReply& reply, const Token& token);

}  // namespace troupe::telemetry
