#include "core/auth/pass.h"

#include <fmt/format.h>
#include <openssl/crypto.h>

#include <array>
#include <charconv>

#include "core/auth/hmac.h"
#include "core/auth/random.h"

namespace troupe {
namespace {

std::string hex(const std::uint8_t* bytes, std::size_t size) {
  return fmt::format("{:02x}", fmt::join(bytes, bytes + size, ""));
}

Result<std::string> mac(const Token& token, std::string_view purpose, std::string_view payload) {
  Result<HmacCode> code =
      hmac_sha256(token.bytes(), "pass " + std::string(purpose) + " " + std::string(payload));
  if (!code) return code.error();
  return hex(code->data(), code->size());
}

}  // namespace

Result<std::string> make_pass(const Token& token, std::string_view purpose, std::int64_t until) {
  std::array<std::uint8_t, 16> nonce{};
  if (auto made = random_bytes(nonce); !made) return made.error();
  std::string payload = std::to_string(until) + "." + hex(nonce.data(), nonce.size());
  Result<std::string> proof = mac(token, purpose, payload);
  if (!proof) return proof.error();
  return payload + "." + *proof;
}

bool is_pass(const Token& token, std::string_view purpose, std::string_view pass, std::int64_t now) {
  std::size_t dot = pass.rfind('.');
  std::int64_t until = 0;
  if (dot == std::string_view::npos) return false;
  std::from_chars(pass.data(), pass.data() + dot, until);
  Result<std::string> proof = mac(token, purpose, pass.substr(0, dot));
  std::string_view given = pass.substr(dot + 1);
  return until > now && proof && given.size() == proof->size() &&
         CRYPTO_memcmp(given.data(), proof->data(), proof->size()) == 0;
}

}  // namespace troupe
