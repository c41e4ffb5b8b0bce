#include "actors/sweep/metrics/rival_readings.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <limits>

namespace troupe::sweep {
namespace {

constexpr std::ptrdiff_t kMaxKindsOfSource = 6;

// Returns the most trusted of the sources that are each other's rivals.
Source family_of(Source source) {
  if (is_printed(source) && source != Source::echo) return Source::printed;
  return source == Source::tensorboard_training ? Source::tensorboard : source;
}

bool is_same_number(double a, double b) { return a == b || (std::isnan(a) && std::isnan(b)); }

// A program may print the same result twice, once with fewer digits.
bool are_equal_but_for_rounding(double a, double b) {
  constexpr double kMaxRoundingError = 1e-3;
  if (!(std::abs(a - b) <= kMaxRoundingError * std::abs(a))) return is_same_number(a, b);
  for (int digits = 1; digits <= std::numeric_limits<double>::digits10; ++digits) {
    auto rounded = [&](double value) { return read_number(fmt::format("{:.{}g}", value, digits)); };
    if (rounded(a) == b || rounded(b) == a) return true;
  }
  return a == b;
}

}  // namespace

bool RivalReadings::starts_run(const Kind& kind, const Occurrence& next) {
  const Occurrence& last = kind.last;
  if (next.run != last.run) return true;
  if (!next.counter || !last.counter || next.counter->priority != last.counter->priority)
    return next.indexes != last.indexes;
  // Every rank of a distributed program may print the same line, and one rank may be an epoch behind.
  if (is_same_number(next.value, last.value) ||
      (kind.previous && is_same_number(next.value, kind.previous->value)))
    return false;
  return next.counter->value < last.counter->value ||
         (next.has_own_step && next.counter->value == last.counter->value);
}

void RivalReadings::add(Occurrence occurrence) {
  auto has_source = [&](const Kind& kind) { return kind.last.source == occurrence.source; };
  auto kind = std::ranges::find_if(
      kinds_, [&](const Kind& one) { return has_source(one) && one.last.shape == occurrence.shape; });
  if (kind == kinds_.end()) {
    // The first kinds and the newest are kept, because a summary comes last.
    if (std::ranges::count_if(kinds_, has_source) == kMaxKindsOfSource)
      kinds_.erase(std::find_if(kinds_.rbegin(), kinds_.rend(), has_source).base() - 1);
    kinds_.push_back({occurrence, occurrence});
    return;
  }
  if (!kind->of_other_run && starts_run(*kind, occurrence)) kind->of_other_run = kind->last;
  if (std::isnan(kind->best.value) ||
      plan_.metric.loss(occurrence.value) < plan_.metric.loss(kind->best.value))
    kind->best = occurrence;
  if (!is_same_number(occurrence.value, kind->last.value)) kind->previous = std::move(kind->last);
  kind->last = std::move(occurrence);
}

bool RivalReadings::has_kind(Source source, const std::string& shape) const {
  return std::ranges::any_of(
      kinds_, [&](const Kind& kind) { return kind.last.source == source && kind.last.shape == shape; });
}

bool RivalReadings::was_reported(double value, Source source) const {
  return std::ranges::any_of(kinds_, [&](const Kind& kind) {
    return kind.last.source == source && (are_equal_but_for_rounding(kind.last.value, value) ||
                                          are_equal_but_for_rounding(kind.best.value, value));
  });
}

std::string RivalReadings::warning(Source chosen) const {
  if (chosen == Source::none || chosen == Source::pattern) return {};
  std::vector<const Occurrence*> shown;
  for (const Kind& kind : kinds_) {
    bool is_unused_result = kind.last.source == Source::returned && chosen != Source::returned;
    if (is_unused_result ? was_reported(kind.last.value, chosen)
                         : family_of(kind.last.source) != family_of(chosen))
      continue;
    const Occurrence& result = plan_.ranks_by_last ? kind.last : kind.best;
    shown.push_back(&result);
    if (!kind.of_other_run) continue;
    if (!is_same_number(kind.of_other_run->value, result.value)) shown.push_back(&*kind.of_other_run);
    if (!is_same_number(kind.last.value, result.value)) shown.push_back(&kind.last);
  }
  std::vector<Occurrence> sections;
  if (shown.size() == 1 && is_printed(chosen)) {
    for (const auto& [value, origin] : headings_.divided()) sections.push_back({chosen, {}, value, origin});
    for (const Occurrence& section : sections)
      if (section.value != shown.front()->value) shown.push_back(&section);
  }
  auto differs = [&](const Occurrence* one) {
    return !are_equal_but_for_rounding(one->value, shown.front()->value);
  };
  if (std::ranges::none_of(shown, differs)) return {};
  std::string text = fmt::format(
      "{}{} occurs in different kinds of {}, and a trial's result is the {} among them all; if they do not "
      "measure the same thing, give the intended one a name of its own{}",
      kWarningPrefix, plan_.metric.name, is_printed(chosen) ? "lines, places or runs" : "calls or runs",
      plan_.describe_ranking(),
      is_printed(chosen) ? ", or set troupe.metric_pattern or troupe.step_key" : "");
  for (const Occurrence* one : shown)
    text += fmt::format("\n  {}{} from {}", show_number(one->value),
                        one->source == chosen ? "" : " (ignored)", one->origin);
  if (chosen != Source::returned && std::ranges::count(shown, Source::returned, &Occurrence::source) > 0)
    text += "\n  to rank the trials by the Hydra function's result, name the metric return_value";
  return text;
}

}  // namespace troupe::sweep
