#include "actors/data/steps/sort_key.h"

#include <bit>
#include <cmath>

#include "actors/data/steps/fields.h"

namespace troupe::data {
namespace {

constexpr char kNumberTag = 1, kStringTag = 2, kNullTag = '\xFF';  // No inverted tag is 0xFF.
constexpr std::uint64_t kSignBit = std::uint64_t{1} << 63;

void append_big_endian(std::uint64_t number, std::string& to) {
  for (int shift = 56; shift >= 0; shift -= 8) to += static_cast<char>(number >> shift);
}

// The nearest double is followed by the rest, which only a large integer has.
void append_sortable_number(long double number, std::string& key) {
  double nearest = static_cast<double>(number) + 0.0;  // The sum turns -0 into 0.
  auto bits = std::bit_cast<std::uint64_t>(nearest);
  key += kNumberTag;
  append_big_endian((bits & kSignBit) != 0 ? ~bits : bits | kSignBit, key);
  auto rest = std::isfinite(nearest) ? static_cast<std::int64_t>(number - nearest) : 0;
  append_big_endian(static_cast<std::uint64_t>(rest) ^ kSignBit, key);
}

// No key is a prefix of another, so that further fields can follow.
void append_sortable_string(std::string_view text, std::string& key) {
  key += kStringTag;
  for (char byte : text) {
    key += byte;
    if (byte == 0) key += '\1';
  }
  key.append(2, 0);
}

}  // namespace

std::string sort_key_of(const Record& record, const Record& settings) {
  std::string key;
  for (std::size_t i = 0; i < settings.at("fields").size(); ++i) {
    const auto& path = settings["fields"][i].get_ref<const std::string&>();
    const Record* value = find_field(record, path);
    if (value == nullptr || value->is_null() ||
        (value->is_number_float() && std::isnan(value->get<double>()))) {
      key += kNullTag;
      continue;
    }
    std::size_t start = key.size();
    if (value->is_string())
      append_sortable_string(value->get_ref<const std::string&>(), key);
    else if (value->is_binary() && !value->get_binary().has_subtype())
      append_sortable_string(
          {reinterpret_cast<const char*>(value->get_binary().data()), value->get_binary().size()}, key);
    else if (value->is_boolean())
      append_sortable_number(value->get<bool>() ? 1 : 0, key);
    else if (value->is_number())
      append_sortable_number(value->get<long double>(), key);
    else
      reject_value(path, *value, "a number, a string, a boolean or null");
    if (settings.at("descending").at(i) == true)
      for (std::size_t at = start; at < key.size(); ++at) key[at] = static_cast<char>(~key[at]);
  }
  return key;
}

}  // namespace troupe::data
