#include "core/auth/hmac.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

namespace troupe {

Result<HmacCode> hmac_sha256(std::span<const std::uint8_t> key, std::string_view message) {
  HmacCode code{};
  if (HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
           reinterpret_cast<const unsigned char*>(message.data()), message.size(), code.data(),
           nullptr) == nullptr)
    return Error(ErrorKind::internal, "HMAC-SHA256 is not available in this OpenSSL");
  return code;
}

}  // namespace troupe
