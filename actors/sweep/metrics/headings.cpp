#include "actors/sweep/metrics/headings.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <utility>

namespace troupe::sweep {
namespace {

constexpr std::size_t kMaxHeadings = 1000, kMaxHeadingBytes = 100;

}  // namespace

void Headings::add_text(std::string_view line) {
  line = line.substr(0, kMaxHeadingBytes);
  std::string letters;
  for (unsigned char letter : line)
    if (std::isalpha(letter) != 0 || letter >= 0x80) letters += static_cast<char>(letter);
  if (letters.empty()) return;
  unrepeated_.erase(letters);
  if (gap_.size() < kMaxHeadings) gap_.try_emplace(std::move(letters), line);
}

void Headings::add_reading(Reading reading, bool shows_progress) {
  Lines gap = std::exchange(gap_, {});
  bool lacks_earlier_line =
      std::ranges::any_of(previous_gap_, [&](const auto& line) { return !gap.contains(line.first); });
  for (const auto& [letters, line] : gap) {
    bool is_new = seen_.size() < kMaxHeadings && seen_.insert(letters).second;
    if (!last_ || shows_progress || last_->value == reading.value) continue;
    Boundary boundary{*last_, {reading.value, fmt::format("{} after \"{}\"", reading.origin, line)}};
    if (!alternation_ && lacks_earlier_line && !previous_gap_.contains(letters)) alternation_ = boundary;
    if (is_new) unrepeated_.emplace(letters, std::move(boundary));
  }
  if (last_) previous_gap_ = std::move(gap);
  last_ = std::move(reading);
}

std::vector<Headings::Reading> Headings::divided() const {
  if (!unrepeated_.empty()) return {unrepeated_.begin()->second.before, unrepeated_.begin()->second.after};
  if (alternation_) return {alternation_->before, alternation_->after};
  return {};
}

}  // namespace troupe::sweep
