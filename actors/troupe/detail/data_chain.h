// The steps of troupe::data as values that travel: functions of the program go by number.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

namespace troupe::data {

enum class Format : std::uint8_t { by_name, text, json_lines, csv };
enum class Unit : std::uint8_t { line, paragraph, document };
struct Report;

namespace detail {

struct Settings {
  Format format = Format::by_name;
  Unit unit = Unit::line;
  bool is_strict = false;
  double cpus = 1;
  std::string column = "text", encoding, aside;
};

enum class StepKind : std::uint8_t { function, tidy, deduplicate, near };
struct Step {
  StepKind kind = StepKind::function;
  std::uint16_t function = 0;
  std::uint32_t bands = 0, rows = 0, words = 0, equal = 0;  // of `near`
};

// False: the record is left out.
using Apply = bool (*)(std::string& text);

// Made before main begins, in the same order in all processes of the program.
class Function {
 public:
  explicit Function(Apply apply);
  static Apply find(std::uint16_t number);  // InvalidArgument
  Step step() const { return {StepKind::function, number_}; }

 private:
  std::uint16_t number_;
};

template <auto F>
bool map_text(std::string& text) {
  auto made = F(std::as_const(text));  // a text that it breaks on is shown as it was
  if constexpr (std::is_constructible_v<bool, decltype(made)> &&
                !std::is_convertible_v<decltype(made), std::string>) {
    if (!made) return false;
    text = std::move(*made);
  } else if constexpr (std::is_same_v<decltype(made), std::string>) {
    text = made;  // keeps its room, which the next record needs
  } else {
    text = std::move(made);
  }
  return true;
}

template <auto F>
bool filter_text(std::string& text) {
  return F(std::as_const(text));
}

template <Apply A>
inline const Function known{A};

struct Chain {
  std::vector<std::string> places;
  Settings settings;
  std::vector<Step> steps;
  std::function<void(const Report&)> on_progress;
};

}  // namespace detail
}  // namespace troupe::data
