#include "actors/sweep/metrics/metric_pattern.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <fmt/core.h>
#include <pcre2.h>

#include <algorithm>

#include "actors/support/checked.h"
#include "actors/sweep/metrics/readings.h"

namespace troupe::sweep {
namespace {

const unsigned char* as_bytes(const char* text) { return reinterpret_cast<const unsigned char*>(text); }

[[noreturn]] void refuse_pattern(const std::string& expression, const std::string& reason) {
  throw_invalid("invalid metric_pattern \"{}\": {}", expression, reason);
}

}  // namespace

struct MetricPattern::Compiled {
  std::unique_ptr<pcre2_code, void (*)(pcre2_code*)> code{nullptr, pcre2_code_free};
  std::unique_ptr<pcre2_match_data, void (*)(pcre2_match_data*)> match{nullptr, pcre2_match_data_free};
  int value_group = 0, step_group = 0;  // A negative number means that there is no such group.
};

MetricPattern::MetricPattern(const std::string& expression) : compiled_(std::make_shared<Compiled>()) {
  int error = 0;
  std::size_t offset = 0;
  compiled_->code.reset(
      pcre2_compile(as_bytes(expression.data()), expression.size(), 0, &error, &offset, nullptr));
  const pcre2_code* code = compiled_->code.get();
  if (code == nullptr) {
    unsigned char text[200] = {};
    pcre2_get_error_message(error, text, sizeof text);
    refuse_pattern(expression, fmt::format("{} at offset {}", reinterpret_cast<const char*>(text), offset));
  }
  compiled_->match.reset(pcre2_match_data_create_from_pattern(code, nullptr));
  compiled_->step_group = pcre2_substring_number_from_name(code, as_bytes("step"));
  compiled_->value_group = pcre2_substring_number_from_name(code, as_bytes("value"));
  if (compiled_->value_group > 0) return;
  std::uint32_t groups = 0;
  pcre2_pattern_info(code, PCRE2_INFO_CAPTURECOUNT, &groups);
  if (groups != (compiled_->step_group > 0 ? 2U : 1U))
    refuse_pattern(expression,
                   "it must have one group for the metric, as in score is (\\S+), or a group named value");
  compiled_->value_group = compiled_->step_group == 1 ? 2 : 1;
}

std::optional<MetricPattern::Match> MetricPattern::find(std::string_view line) const {
  pcre2_match_data* match = compiled_->match.get();
  const std::size_t* spans = pcre2_get_ovector_pointer(match);
  auto number_in = [&](int group, bool is_counter) -> std::optional<double> {
    auto index = 2 * static_cast<std::size_t>(std::max(group, 0));
    if (group <= 0 || spans[index] == PCRE2_UNSET) return {};
    return read_number(line.substr(spans[index], spans[index + 1] - spans[index]), is_counter);
  };
  std::optional<Match> last;
  for (std::size_t from = 0; from < line.size(); from = std::max(from + 1, spans[1])) {
    if (pcre2_match(compiled_->code.get(), as_bytes(line.data()), line.size(), from, 0, match, nullptr) <= 0)
      break;
    if (auto value = number_in(compiled_->value_group, false))
      last = Match{*value, number_in(compiled_->step_group, true)};
  }
  return last;
}

}  // namespace troupe::sweep
