// Computes cache keys. The caller owns a Hash and uses it from one thread.
#pragma once

#define XXH_INLINE_ALL
#include <fmt/core.h>
#include <xxhash.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "actors/data/read/files.h"

namespace troupe::data {

class Hash {
 public:
  // Change the version when the same pipeline of texts would give another result. Records also have theirs.
  Hash() {
    XXH3_128bits_reset(&state_);
    add("troupe data 6");
  }
  Hash& add(std::string_view bytes) {
    std::uint64_t size = bytes.size();
    XXH3_128bits_update(&state_, &size, sizeof size);
    XXH3_128bits_update(&state_, bytes.data(), bytes.size());
    return *this;
  }
  template <class T>
    requires std::is_arithmetic_v<T>
  Hash& add(T number) {
    return add(fmt::format("{}", number));
  }
  Hash& add(const File& file) {
    return add(file.path).add(file.size).add(file.modified_ns).add(file.changed_ns).add(file.partition);
  }
  template <class T>
  Hash& add(const std::vector<T>& values) {
    add(values.size());
    for (const T& value : values) add(value);
    return *this;
  }
  Hash& add(const detail::Settings& settings) {
    add(static_cast<int>(settings.format))
        .add(static_cast<int>(settings.unit))
        .add(static_cast<int>(settings.quoting));
    add(settings.column).add(settings.encoding).add(settings.column_names).add(settings.has_fields);
    add(settings.field).add(false);  // A removed option keeps its place in the keys of texts.
    if (!settings.is_plain)
      add(settings.separator);
    else if (settings.separator != 0)
      add(std::string{'s', settings.separator});
    return add(settings.needed_fields).add(settings.optional_fields);
  }
  std::string end() const {  // Returns 32 hexadecimal digits.
    auto digest = XXH3_128bits_digest(&state_);
    return fmt::format("{:016x}{:016x}", digest.high64, digest.low64);
  }

 private:
  XXH3_state_t state_{};
};

}  // namespace troupe::data
