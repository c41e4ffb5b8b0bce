#include "core/blobs/hash.h"

#include <fcntl.h>
#include <openssl/evp.h>

#include <algorithm>

#include "core/os/fd.h"

namespace troupe {

struct Hash::State {
  EVP_MD_CTX* context = ::EVP_MD_CTX_new();
  ~State() { ::EVP_MD_CTX_free(context); }
};

Hash::Hash() : state_(std::make_unique<State>()) {
  ::EVP_DigestInit_ex(state_->context, ::EVP_sha256(), nullptr);
}
Hash::~Hash() = default;

void Hash::add(std::string_view bytes) { ::EVP_DigestUpdate(state_->context, bytes.data(), bytes.size()); }

std::string Hash::digits() {
  unsigned char raw[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  ::EVP_DigestFinal_ex(state_->context, raw, &size);
  constexpr char kDigits[] = "0123456789abcdef";
  std::string out;
  for (unsigned i = 0; i < size; ++i) {
    out += kDigits[raw[i] >> 4];
    out += kDigits[raw[i] & 15];
  }
  return out;
}

std::string hash_of(std::string_view bytes) {
  Hash hash;
  hash.add(bytes);
  return hash.digits();
}

Result<std::string> hash_of_file(int descriptor) {
  Hash hash;
  std::string buffer(std::size_t{1} << 20, 0);
  for (off_t at = 0;;) {
    ssize_t count = ::pread(descriptor, buffer.data(), buffer.size(), at);
    if (count == 0) return hash.digits();
    if (count < 0) return system_error(errno, "cannot read a file");
    hash.add({buffer.data(), static_cast<std::size_t>(count)});
    at += count;
  }
}

Result<std::string> hash_of_file(const std::string& path) {
  UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  auto digits = file ? hash_of_file(file.get()) : system_error(errno, "");
  return digits ? digits : system_error(digits.error().error_number, "cannot read " + path);
}

bool is_hash(std::string_view text) {
  return text.size() == 64 && std::all_of(text.begin(), text.end(), [](char c) {
           return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
         });
}

}  // namespace troupe
