#include "core/cluster/child_key.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace troupe {
namespace {

void append_key_part(std::string& to, std::uint64_t number) {
  to.append(reinterpret_cast<const char*>(&number), sizeof number);
}

void append_key_part(std::string& to, std::string_view text) {
  append_key_part(to, text.size());
  to += text;
}

std::uint64_t hash_key_parts(const auto&... parts) {
  std::string all;
  (append_key_part(all, parts), ...);
  return XXH3_64bits(all.data(), all.size());
}

}  // namespace

std::string describe_child(std::string_view class_name, std::string_view name,
                           std::span<const std::byte> arguments) {
  if (name.empty()) name = {reinterpret_cast<const char*>(arguments.data()), arguments.size()};
  return std::string(class_name).append("/").append(name);
}

std::uint64_t ChildOrigin::key_in_constructor(std::string_view service_key, std::uint64_t earlier) const {
  return hash_key_parts(parent_key, parent.value, description, service_key, earlier);
}

std::uint64_t ChildOrigin::key_in_call(std::uint64_t caller, std::uint64_t sequence,
                                       std::uint64_t earlier) const {
  return hash_key_parts(parent_key, parent.value, description, caller, sequence, earlier);
}

}  // namespace troupe
