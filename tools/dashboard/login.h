// Authenticates dashboard users. A user exchanges a one-time key from `troupe dashboard` for a cookie. Both
// begin with the claim of the token that created the key, and are signed with that token.
//
// Owner: the dashboard. Thread: any. Times are Unix seconds.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "core/auth/token.h"

namespace troupe::tools {

inline constexpr std::int64_t kCookieSeconds = std::int64_t{7} * 24 * 3600;

Result<std::string> make_key(const Token& token, std::int64_t now);

class Logins {
 public:
  explicit Logins(const Token& token) : token_(token) {}

  // Returns the cookie's value, or an empty string if the key is used, expired or invalid.
  std::string admit(std::string_view key, std::int64_t now);
  // `cookies` is the header, such as "a=1; troupe_8000=…". Browsers ignore ports, so the name includes it.
  // Returns the user's claim, which is empty for the cluster token. Only the head knows if it is revoked.
  std::optional<std::string> identify(std::string_view cookies, std::string_view name,
                                      std::int64_t now) const;

 private:
  std::optional<Token> signer_of(std::string_view signed_pass, const char* purpose, std::int64_t now) const;

  Token token_;
  std::mutex mutex_;
  std::map<std::string, std::int64_t, std::less<>> used_;  // The used keys and their expiry times.
};

}  // namespace troupe::tools
