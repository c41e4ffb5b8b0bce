// A pass proves that a holder of the cluster token has admitted its bearer, for one purpose and until it
// expires. Its text is "1700000060.NONCE.MAC", with HMAC-SHA256. It does not reveal the token.
//
// Thread-safe, and pure except for the random nonce.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/auth/token.h"
#include "core/base/error.h"

namespace troupe {

Result<std::string> make_pass(const Token& token, std::string_view purpose, std::int64_t until);
// Compares in constant time. `now` is in Unix seconds.
bool is_pass(const Token& token, std::string_view purpose, std::string_view pass, std::int64_t now);

}  // namespace troupe
