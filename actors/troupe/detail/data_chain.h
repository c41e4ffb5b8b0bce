// The steps of troupe::data as serializable values. The program's functions are identified by number.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

namespace troupe::data {

enum class Format : std::uint8_t { by_name, text, json_lines, csv, parquet, arrow, webdataset, wet, media };
enum class Unit : std::uint8_t { line, paragraph, document };
enum class Quoting : std::uint8_t { automatic, standard, none };
struct Report;

namespace detail {

struct Settings {
  Format format = Format::by_name;
  Unit unit = Unit::line;
  bool is_strict = false;
  double cpus = 1;
  std::string column = "text", encoding, aside;
  bool skips_damaged_files = false;
  Quoting quoting = Quoting::automatic;
  std::string split;
  std::vector<std::string> column_names;
  bool has_fields = false;  // Whether whole records are read instead of one column.
  // The fields that the steps use. A reader may omit other fields, unless both lists are empty.
  std::vector<std::string> needed_fields, optional_fields;
  std::string config, field;
  std::vector<std::string> ignored;
  double max_dropped_fraction = 0.5;
  bool allows_failures = false;  // Whether an exception of a function only sets its record aside.

  // These members are for troupe.data. Its records are always in columns and have Python's values, and it
  // reads a directory without looking for splits.
  bool is_plain = true;                 // It is false for troupe.data.
  std::vector<std::string> extensions;  // Unless it is empty, other files of a directory are skipped.
  std::string path_field;               // Unless it is empty, this field gets the path of the file.
  bool has_partitions = true;
  char separator = 0;                // Of CSV files, or 0 to follow the extension. ReadOptions sets it too.
  std::uint64_t min_blocks = 1;      // A small input is spread over this many tasks. 0 follows the cluster.
  std::int64_t max_bad_blocks = -1;  // Unless it is negative, it limits the blocks with bad records.
};

enum class StepKind : std::uint8_t { function, tidy, deduplicate, near };
struct Step {
  StepKind kind = StepKind::function;
  std::uint16_t function = 0;
  std::uint32_t bands = 0, rows = 0, words = 0, equal = 0;  // For StepKind::near.
  std::string arguments;                                    // Of a function, encoded.
};

// Returns false to drop the record.
using Bound = std::function<bool(std::string& text)>;
// A function is bound to its arguments, if it has any, once for each block.
using Bind = Bound (*)(const std::string& arguments);

// Instances are constructed before main(), in the same order in all processes of the program.
class Function {
 public:
  explicit Function(Bind bind);
  static Bind find(std::uint16_t number);  // Throws InvalidArgument.
  Step step() const { return {StepKind::function, number_}; }

 private:
  std::uint16_t number_;
};

template <auto F, class... Args>
bool map_text(std::string& text, const Args&... arguments) {
  auto made = F(std::as_const(text), arguments...);  // If F throws, the report shows the original text.
  if constexpr (std::is_constructible_v<bool, decltype(made)> &&
                !std::is_convertible_v<decltype(made), std::string>) {
    if (!made) return false;
    text = std::move(*made);
  } else if constexpr (std::is_same_v<decltype(made), std::string>) {
    text = made;  // Copying keeps the capacity for the next record.
  } else {
    text = std::move(made);
  }
  return true;
}

template <auto F, class... Args>
bool filter_text(std::string& text, const Args&... arguments) {
  return F(std::as_const(text), arguments...);
}

template <bool (*Apply)(std::string& text)>
Bound bind_nothing(const std::string& /*arguments*/) {
  return [](std::string& text) { return Apply(text); };
}

template <Bind B>
inline const Function known{B};

struct Chain {
  std::vector<std::string> places;
  Settings settings;
  std::vector<Step> steps;
  std::function<void(const Report&)> on_progress;
  std::vector<std::string> file_dependencies, value_dependencies;
};

}  // namespace detail
}  // namespace troupe::data
