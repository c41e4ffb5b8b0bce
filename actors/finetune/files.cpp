#include "actors/finetune/files.h"

#include <fmt/core.h>
#include <openssl/evp.h>

#include <array>
#include <fstream>

#include "actors/support/invalid_argument.h"
#include "troupe/text.h"

namespace troupe::finetune {
namespace {

template <class Use>
void for_each_block(const std::filesystem::path& path, const Use& use) {
  std::ifstream in(path, std::ios::binary);
  std::string block(1 << 20, 0);
  while (in.read(block.data(), static_cast<std::streamsize>(block.size())) || in.gcount() > 0)
    use(std::string_view(block).substr(0, static_cast<std::size_t>(in.gcount())));
  if (!in.is_open() || in.bad()) throw_failure(system_error(errno, "cannot read " + path.string()));
}

}  // namespace

std::string read_text_file(const std::filesystem::path& path) {
  constexpr std::size_t kMaxSize = 16 << 20;
  std::string bytes;
  for_each_block(path, [&](std::string_view block) {
    if (bytes.append(block).size() > kMaxSize)
      throw_invalid(path.string() + " is too large (maximum: 16MiB)");
  });
  return text::to_utf8(bytes);
}

Json read_json_object(const std::filesystem::path& path) {
  try {
    Json value = Json::parse(read_text_file(path));
    if (!value.is_object())
      throw_invalid("{} must contain a JSON object, got {}", path.string(), value.type_name());
    return value;
  } catch (const Json::exception& error) {
    throw_invalid("{} is not valid JSON: {}", path.string(), error.what());
  }
}

void write_text_file(const std::filesystem::path& path, const std::string& text) {
  std::string partial = path.string() + ".partial";
  std::ofstream out(partial, std::ios::binary);
  out << text;
  if (out) out.close();
  if (!out || ::rename(partial.c_str(), path.c_str()) != 0)
    throw_failure(system_error(errno, "cannot write " + path.string()));
}

void write_json_file(const std::filesystem::path& path, const Json& value) {
  write_text_file(path, value.dump(2, ' ', false, Json::error_handler_t::replace) + "\n");
}

Sha256::Sha256() : state_(EVP_MD_CTX_new(), EVP_MD_CTX_free) {
  if (!state_ || EVP_DigestInit_ex(state_.get(), EVP_sha256(), nullptr) != 1)
    throw_failure(Error(ErrorKind::unavailable, "OpenSSL cannot compute SHA-256"));
}

void Sha256::add(std::string_view bytes) { EVP_DigestUpdate(state_.get(), bytes.data(), bytes.size()); }

std::string Sha256::finish() {
  std::array<unsigned char, 32> digest{};
  EVP_DigestFinal_ex(state_.get(), digest.data(), nullptr);
  std::string digits;
  for (unsigned char byte : digest) digits += fmt::format("{:02x}", byte);
  return digits;
}

std::string sha256_of_file(const std::filesystem::path& path) {
  Sha256 hash;
  for_each_block(path, [&](std::string_view block) { hash.add(block); });
  return hash.finish();
}

}  // namespace troupe::finetune
