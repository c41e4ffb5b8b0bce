// Reads the values of a model's config.json. Any thread. Errors: InvalidArgument, which names the file and
// key.
#pragma once

#include <fmt/core.h>

#include "actors/finetune/io/files.h"
#include "actors/support/checked.h"

namespace troupe::finetune {

// One object of config.json. A null value counts as absent.
struct ConfigKeys {
  const Json& object;
  std::string file;

  bool has(const char* key) const { return object.contains(key) && !object[key].is_null(); }
  [[noreturn]] void fail(const char* key, const std::string& allowed, const char* advice = "") const {
    throw_invalid("{}: {} must be {}, got {}{}", file, key, allowed,
                  has(key) ? object[key].dump().substr(0, 200) : "nothing", advice);
  }
  std::int64_t size(const char* key, std::int64_t otherwise = 0) const {
    constexpr std::int64_t kMax = 1 << 30;
    if (!has(key) && otherwise > 0) return otherwise;
    if (!has(key) || !object[key].is_number_integer() || object[key] < 1 || object[key] > kMax)
      fail(key, fmt::format("an integer from 1 to {}", kMax));
    return object[key];
  }
  double number(const char* key, double otherwise = -1) const {
    if (!has(key) && otherwise >= 0) return otherwise;
    if (!has(key) || !object[key].is_number() || object[key] < 0) fail(key, "a number >= 0");
    return object[key];
  }
  bool flag(const char* key, bool otherwise = false) const {
    if (has(key) && !object[key].is_boolean()) fail(key, "true or false");
    return has(key) ? object[key].get<bool>() : otherwise;
  }
  double positive(const char* key, double otherwise = -1) const {
    if (!has(key) && otherwise >= 0) return otherwise;
    if (!has(key) || !object[key].is_number() || object[key] <= 0) fail(key, "a number > 0");
    return object[key];
  }
  void require_default(const char* key, const Json& value) const {
    if (has(key) && object[key] != value)
      fail(key, (value.is_null() ? "absent" : value.dump()) + " (other values are not supported)");
  }
};

}  // namespace troupe::finetune
