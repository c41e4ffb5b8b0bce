#include "tools/dashboard/login.h"

#include "core/auth/claim.h"
#include "core/auth/pass.h"

namespace troupe::tools {
namespace {

constexpr const char* kKey = "dashboard key";
constexpr const char* kCookie = "dashboard cookie";
constexpr std::int64_t kKeySeconds = 300;

Result<std::string> sign_pass(const Token& token, const char* purpose, std::int64_t until) {
  auto pass = make_pass(token, purpose, until);
  return pass && !token.claim().empty() ? token.claim() + kClaimSeparator + *pass : pass;
}

}  // namespace

std::optional<Token> Logins::signer_of(std::string_view signed_pass, const char* purpose,
                                       std::int64_t now) const {
  std::size_t end = signed_pass.rfind(kClaimSeparator);
  bool has_claim = end != std::string_view::npos;
  if (has_claim && !Claim::parse(signed_pass.substr(0, end))) return std::nullopt;
  Token token = has_claim ? token_.derive(std::string(signed_pass.substr(0, end))) : token_;
  if (!is_pass(token, purpose, signed_pass.substr(has_claim ? end + 1 : 0), now)) return std::nullopt;
  return token;
}

Result<std::string> make_key(const Token& token, std::int64_t now) {
  return sign_pass(token, kKey, now + kKeySeconds);
}

std::string Logins::admit(std::string_view key, std::int64_t now) {
  std::optional<Token> signer = signer_of(key, kKey, now);
  if (!signer) return {};
  std::lock_guard hold(mutex_);
  std::erase_if(used_, [&](const auto& one) { return one.second <= now; });
  if (!used_.try_emplace(std::string(key), now + kKeySeconds).second) return {};
  auto cookie = sign_pass(*signer, kCookie, now + kCookieSeconds);
  return cookie ? *cookie : std::string();
}

std::optional<std::string> Logins::identify(std::string_view cookies, std::string_view name,
                                            std::int64_t now) const {
  while (!cookies.empty()) {
    std::string_view one = cookies.substr(0, cookies.find(';'));
    cookies.remove_prefix(std::min(one.size() + 1, cookies.size()));
    while (!one.empty() && one.front() == ' ') one.remove_prefix(1);
    std::size_t equals = one.find('=');
    if (equals == std::string_view::npos || one.substr(0, equals) != name) continue;
    if (std::optional<Token> signer = signer_of(one.substr(equals + 1), kCookie, now)) return signer->claim();
  }
  return std::nullopt;
}

}  // namespace troupe::tools
