#include "core/telemetry/scrape.h"

namespace troupe::telemetry {

bool admit_scraper(const HttpRequest& request, HttpReply& reply, const Token& token) {
  constexpr std::string_view kBearer = "Bearer ";
  std::string_view shown = request.header("Authorization");
  if (equals_ignoring_case(shown.substr(0, kBearer.size()), kBearer))
    if (auto given = Token::parse(shown.substr(kBearer.size())); given && *given == token) return true;
  reply.send(401, "a token is required: send \"Authorization: Bearer TOKEN\"\n", "text/plain; charset=utf-8",
             {{"WWW-Authenticate", "Bearer"}});
  return false;
}

}  // namespace troupe::telemetry
