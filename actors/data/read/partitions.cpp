// Hive partitioning, as Spark and pandas write it: year=2024/part-0.parquet.
#include <fmt/format.h>

#include <charconv>
#include <map>
#include <set>

#include "actors/data/read/dataset_names.h"
#include "troupe/http.h"
#include "troupe/text.h"

namespace troupe::data {
namespace {

constexpr std::string_view kNullPartition = "__HIVE_DEFAULT_PARTITION__";

std::map<std::string, std::string> partition_values(const std::filesystem::path& file) {
  std::map<std::string, std::string> values;
  for (const std::string name : file.parent_path())
    if (std::size_t sign = name.find('='); sign != name.npos && sign > 0)
      values[decode_url(name.substr(0, sign))] = decode_url(name.substr(sign + 1));
  return values;
}

// Returns the value without leading zeros, or an empty string.
std::string as_json_integer(const std::string& text) {
  std::int32_t number = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? std::to_string(number) : "";
}

}  // namespace

std::vector<std::string> partitions_of(const RelativePaths& relative, bool are_strings) {
  std::set<std::string> string_keys;
  for (const std::filesystem::path& file : relative)
    for (const auto& [key, value] : partition_values(file))
      if (are_strings || (value != kNullPartition && as_json_integer(value).empty())) string_keys.insert(key);
  std::vector<std::string> partitions;
  for (const std::filesystem::path& file : relative) {
    std::vector<std::string> fields;
    for (const auto& [key, value] : partition_values(file)) {
      std::string json = string_keys.contains(key) ? text::quote_json(value) : as_json_integer(value);
      fields.push_back(text::quote_json(key) + ":" + (value == kNullPartition ? "null" : json));
    }
    partitions.push_back(fields.empty() ? "" : fmt::format("{{{}}}", fmt::join(fields, ",")));
  }
  return partitions;
}

}  // namespace troupe::data
