#include "runtime/call/keyed_arguments.h"

#include <cstring>

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace troupe {
namespace {

// It follows the key's bytes.
struct KeyTrailer {
  static constexpr std::uint32_t kVersion1 = 0x3159454b;  // "KEY1"
  std::uint32_t size = 0, mark = kVersion1;
};

}  // namespace

void append_key(Writer& arguments, std::string_view key) {
  KeyTrailer trailer{static_cast<std::uint32_t>(key.size())};
  arguments.append(key.data(), key.size());
  arguments.append(&trailer, sizeof trailer);
}

std::optional<std::string_view> key_in(std::span<const std::byte> arguments) {
  KeyTrailer trailer;
  if (arguments.size() < sizeof trailer) return std::nullopt;
  std::size_t end = arguments.size() - sizeof trailer;
  std::memcpy(&trailer, arguments.data() + end, sizeof trailer);
  if (trailer.mark != KeyTrailer::kVersion1 || trailer.size > end) return std::nullopt;
  return std::string_view(reinterpret_cast<const char*>(arguments.data()) + end - trailer.size, trailer.size);
}

std::uint16_t partition_of(std::string_view key, std::uint16_t partitions) {
  return static_cast<std::uint16_t>(XXH3_64bits(key.data(), key.size()) % partitions);
}

}  // namespace troupe
