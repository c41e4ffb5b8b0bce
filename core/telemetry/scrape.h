// The /metrics route of heads, nodes and gateways. Thread-safe.
#pragma once

#include "core/auth/token.h"
#include "core/http/server.h"

namespace troupe::telemetry {

inline constexpr const char* kMetricsType = "text/plain; version=0.0.4; charset=utf-8";

// Returns false, after sending an error response, if the request lacks the token.
bool admit_scraper(const HttpRequest& request, HttpReply& reply, const Token& token);

}  // namespace troupe::telemetry
