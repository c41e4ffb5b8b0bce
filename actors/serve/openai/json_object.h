// The top level of a JSON object, for changing single fields while all other fields keep their bytes. It
// checks only that strings and brackets are closed.
//
// It refers to the text that it has parsed and to the values that were set, which must outlive it. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::serve {

class JsonObject {
 public:
  static std::optional<JsonObject> parse(std::string_view text);

  // Returns the JSON of the last field with this name, or an empty string.
  std::string_view get(std::string_view name) const;
  bool has(std::string_view name) const;  // A null counts as absent.
  std::optional<std::uint64_t> get_count(std::string_view name) const;
  void set(std::string_view name, std::string_view json);  // The name must not need escapes.
  void erase(std::string_view name);
  std::string dump() const;

 private:
  std::vector<std::pair<std::string_view, std::string_view>> fields_;
};

}  // namespace troupe::serve
