#include "actors/sweep/metrics/report_reader.h"

#include <fmt/core.h>

#include <algorithm>

#include "actors/support/named_values.h"
#include "core/text/strings.h"

namespace troupe::sweep {
namespace {

constexpr std::size_t kMaxLine = 1 << 20, kMaxPending = 2048;
constexpr int kMaxObjectLines = 500;
constexpr std::string_view kTuneMetric = "[tune-metric]:";

bool contains(std::string_view text, std::string_view part) { return text.find(part) != text.npos; }

std::string excerpt(std::string_view line) {
  constexpr std::size_t kMaxLength = 200;
  return line.size() <= kMaxLength ? std::string(line) : std::string(line.substr(0, kMaxLength)) + "...";
}

void append_bounded(std::string& line, std::string_view text) {
  line += text.substr(0, kMaxLine - line.size());
}

// In "Epochs: 30%|###   | 3/10", the bar's own position counts epochs. A full bar only repeats the last
// epoch.
std::optional<Counter> epoch_of_bar(std::string_view text) {
  std::size_t end = text.rfind("| ");
  if (end == text.npos || (!contains(text, "poch") && !contains(text, "POCH"))) return {};
  std::optional<double> position = read_number(text.substr(end + 2), true);
  if (!position) return {};
  return Counter{read_number(text.substr(end + 2)) == 1.0 ? *position - 1 : *position};
}

}  // namespace

ReportReader::ReportReader(const Plan& plan, Attempt attempt, Callbacks callbacks)
    : plan_(plan), attempt_(std::move(attempt)), callbacks_(std::move(callbacks)), rivals_(plan) {
  if (!plan.metric_pattern.empty()) pattern_.emplace(plan.metric_pattern);
}

void ReportReader::output(std::string_view text) {
  while (!text.empty()) {
    // Only the next character tells a redrawn line from a line that ends with CR LF.
    if (after_return_ && text[0] != '\n' && text[0] != '\r') {
      after_return_ = false;
      segment(std::exchange(output_, {}), false);
    }
    std::size_t end = text.find_first_of("\r\n");
    append_bounded(output_, text.substr(0, end));
    if (end == text.npos) return;
    after_return_ = text[end] == '\r';
    if (!after_return_) segment(std::exchange(output_, {}), true);
    text.remove_prefix(end + 1);
  }
}

void ReportReader::segment(std::string_view text, bool ends_line) {
  std::string line(text::trim(without_escape_codes(text)));
  // A line that is printed while a bar is visible continues the bar's line.
  std::size_t bar_end = line.find(']', std::min({line.find("%|"), line.find("it/s"), line.find("s/it")}));
  if (ends_line && bar_end != line.npos && bar_end + 1 < line.size() && line[bar_end + 1] != ',') {
    segment(std::string_view(line).substr(0, bar_end + 1), false);
    overwrites_ = false;
    return segment(std::string_view(line).substr(bar_end + 1), true);
  }
  bool is_bar = !ends_line || overwrites_ || contains(line, "%|");
  overwrites_ = !ends_line && !line.empty();
  if (!line.empty() && is_bar) {
    redraw_bar(read_output(line), line);
  } else if (!line.empty()) {
    take_printed(read_output(line), line);
  }
  // A bar that counts epochs lasts until the next epoch, although nested bars and messages interrupt it.
  bool is_erased = line.empty() && !text.empty();
  if ((ends_line || is_erased) && bar_ && !bar_->readings.counter) commit_bar();
}

Readings ReportReader::read_output(const std::string& line) {
  if (object_lines_ > 0 && (line.ends_with(',') || line.starts_with(')'))) {
    object_lines_ = line.starts_with(')') ? 0 : object_lines_ - 1;
    return {};
  }
  object_lines_ = line.size() > 1 && line.ends_with('(') ? kMaxObjectLines : 0;
  std::optional<Readings> json;
  if (std::size_t marker = line.find(kTuneMetric); marker != line.npos) {
    json = read_json(plan_, std::string_view(line).substr(marker + kTuneMetric.size()), Source::logged);
  } else if (line.starts_with('{')) {
    json = read_json(plan_, line, Source::printed);
  }
  Readings readings =
      json ? std::move(*json) : read_text(plan_, text_of_table_row(plan_, line, table_section_));
  if (readings.may_be_prose && !rivals_.has_kind(readings.source, readings.shape))
    readings.source = Source::none;
  for (const auto& [name, given] : attempt_.parameters) {
    if (name == plan_.metric.name && readings.source != Source::logged &&
        as_number(given) == named_or(readings.metrics, name, NAN))
      readings.source = Source::echo;
  }
  if (auto match = pattern_ ? pattern_->find(line) : std::nullopt) {
    readings.source = Source::pattern;
    set_metric(readings.metrics, plan_.metric.name, match->value);
    if (match->step && *match->step >= 0 && *match->step < 1e15)
      readings.counter = Counter{*match->step, true};
  } else if (pattern_) {
    readings.source = Source::none;
  }
  return readings;
}

void ReportReader::redraw_bar(Readings readings, const std::string& text) {
  // A step counter that changes with every drawing would make each batch a report.
  bool names_epoch = readings.counter && (readings.counter->priority != 1 || !plan_.step_key.empty());
  if (!names_epoch) readings.counter = epoch_of_bar(text);
  if (bar_ && bar_->readings.counter && readings.counter &&
      readings.counter->value != bar_->readings.counter->value &&
      (names_epoch || readings.source != Source::none))
    commit_bar();
  if (readings.source == Source::none) return;
  if (is_printed(readings.source)) readings.source = std::min(readings.source, Source::progress_bar);
  bar_ = Line{std::move(readings), excerpt(text)};
}

void ReportReader::commit_bar() {
  if (std::optional<Line> bar = std::exchange(bar_, {})) take_printed(bar->readings, bar->text);
}

bool ReportReader::starts_step(const Readings& readings) const {
  auto series = series_.find(active_);
  return readings.source != Source::none ||
         (readings.counter && series != series_.end() && series->second.label() &&
          series->second.label() != readings.counter->value);
}

void ReportReader::take_printed(const Readings& readings, std::string_view line) {
  for (const auto& [name, value] : readings.metrics) {
    if (name == plan_.metric.name && readings.source == Source::none) continue;
    if (printed_.values().size() < kMaxPending || plan_.is_objective(name))
      printed_.set(name, value, starts_step(readings));
  }
  if (!readings.run.empty()) run_ = readings.run;
  if (readings.source == Source::none && readings.counter) header_of_rivals_ = header_ = readings.counter;
  if (readings.source == Source::none) rivals_.headings().add_text(line);
  if (readings.source == Source::none && readings.rivals.empty()) return;
  std::string origin = fmt::format("the output line \"{}\"", excerpt(line));
  for (const auto& [shape, value] : readings.rivals) rivals_.add({Source::none, shape, value, origin});
  if (readings.source == Source::none) return;
  rivals_.add({readings.source, readings.shape, named_or(readings.metrics, plan_.metric.name, NAN), origin,
               readings.counter ? readings.counter : header_of_rivals_, run_, readings.indexes, true});
  if (readings.source != Source::echo)
    rivals_.headings().add_reading({named_or(readings.metrics, plan_.metric.name, NAN), origin},
                                   readings.shows_progress || readings.counter || header_of_rivals_);
  printed_.note_report();
  offer(readings, readings.source, origin);
}

void ReportReader::results(std::string_view text) {
  while (!text.empty()) {
    std::size_t end = text.find('\n');
    append_bounded(results_, text.substr(0, end));
    if (end == text.npos) return;
    text.remove_prefix(end + 1);
    std::string line = std::exchange(results_, {});
    if (line.find_first_not_of(" \t\r") == line.npos) continue;
    std::optional<Readings> readings = read_json(plan_, line, Source::logged);
    if (!readings) {
      callbacks_.on_notice(
          "ignoring lines of $TROUPE_RESULTS_PATH that are not JSON objects of at most 1MiB");
      continue;
    }
    if (readings->announces_logger) announced_ = Source::logged;
    if (readings->announces_logger && readings->run.empty()) ++loggers_;
    if (readings->announces_logger || !readings->failure.empty()) failure_ = readings->failure;
    if (!readings->notice.empty()) callbacks_.on_notice(readings->notice);
    if (!readings->event_file.empty()) {
      announced_ = std::max(announced_, Source::tensorboard);
      callbacks_.on_event_file(readings->event_file);
    }
    if (readings->source == Source::logged) readings->run += std::to_string(loggers_);
    take_logged(*readings, readings->origin.empty() ? "the file $TROUPE_RESULTS_PATH" : readings->origin);
  }
}

// Keras and add_scalars() write the same tag for training and for validation, to separate run directories.
void ReportReader::tensorboard_scalar(const std::string& run, const std::string& tag, double value,
                                      std::int64_t step) {
  if (active_ > Source::tensorboard && logged_names_.contains(tag)) return;
  bool is_training = run.ends_with("train") || run.ends_with("training");
  std::string qualified = run + "/" + tag;
  bool is_qualified =
      plan_.is_objective(qualified) || (is_training && tag != plan_.metric.name && !plan_.is_objective(tag));
  Readings readings;
  readings.origin = fmt::format("a TensorBoard event file in the directory {}", run);
  readings.metrics = {{is_qualified ? qualified : tag, value}};
  readings.counter = Counter{static_cast<double>(step), plan_.step_key == "step"};
  if (readings.metrics[0].first == plan_.metric.name) {
    readings.source = is_training && !is_qualified ? Source::tensorboard_training : Source::tensorboard;
    if (runs_.try_emplace(readings.source, run).first->second != run) {
      rivals_.add({Source::tensorboard_training, run, value, readings.origin});
      return callbacks_.on_notice(
          fmt::format("several TensorBoard runs of a trial have the tag {0}, and only the first "
                      "counts; to choose one, name the metric DIRECTORY/{0}",
                      tag));
    }
  }
  take_logged(readings, readings.origin);
}

void ReportReader::take_logged(const Readings& readings, const std::string& origin) {
  for (const auto& [name, value] : readings.metrics) {
    if (logged_names_.size() >= kMaxPending && !logged_names_.contains(name) && !plan_.is_objective(name))
      continue;
    logged_names_.insert(name);
    logged_.set(name, value, starts_step(readings));
  }
  if (readings.source == Source::none || pattern_) return;
  if (origin.starts_with("wandb.summary")) {
    if (summary_ && readings.source < summary_->source) return;
    drop_summary(readings);
    summary_ = readings;
    return;
  }
  if (summary_ && readings.source >= std::min(summary_->source, Source::other_rank)) drop_summary(readings);
  offer_logged(readings, origin);
}

// The summary of an earlier run, such as a fold, was that run's final value.
void ReportReader::drop_summary(const Readings& successor) {
  std::optional<Readings> dropped = std::exchange(summary_, {});
  if (!dropped || dropped->source != successor.source || dropped->run == successor.run) return;
  rivals_.add({dropped->source, dropped->shape, named_or(dropped->metrics, plan_.metric.name, NAN),
               dropped->origin + " in an earlier run (ignored)", dropped->counter, dropped->run});
}

void ReportReader::offer_logged(const Readings& readings, const std::string& origin) {
  // W&B counts each call as a step, so a script may log its epoch with every batch.
  bool has_own_step = !origin.starts_with("wandb.") ||
                      (readings.counter && readings.counter->priority == kLoggedStepPriority);
  rivals_.add({readings.source, readings.shape, named_or(readings.metrics, plan_.metric.name, NAN), origin,
               readings.counter, readings.run, readings.indexes, has_own_step});
  logged_.note_report();
  offer(readings, readings.source, origin);
}

// Once a trial logs the metric, printed text counts only for objectives that it never logs.
Report ReportReader::other_metrics(Source source) const {
  bool is_logged =
      !is_printed(source) && source != Source::pattern && logged_names_.contains(plan_.metric.name);
  Report report;
  auto add = [&](const PendingMetrics& from, const std::string& name, double value) {
    report.metrics.emplace_back(name, value);
    if (from.is_late(name)) report.late.names.push_back(name);
  };
  for (const auto& [name, value] : logged_.values()) add(logged_, name, value);
  for (const auto& [name, value] : printed_.values())
    if (!logged_names_.contains(name) && (!is_logged || plan_.is_objective(name))) add(printed_, name, value);
  if (auto series = series_.find(source); series != series_.end()) report.late.step = series->second.step();
  return report;
}

bool ReportReader::holds_back(Source source) const {
  if (source <= Source::returned) return true;
  if (source == active_ || source == attempt_.usual_source) return false;
  return source == Source::other_rank || source == Source::other_run || source < attempt_.usual_source ||
         source < announced_;
}

void ReportReader::offer(const Readings& readings, Source source, const std::string& origin) {
  if (source < active_) return;
  double value = named_or(readings.metrics, plan_.metric.name, NAN);
  Report report = other_metrics(source);
  report.source = source;
  report.origin = origin;
  set_metric(report.metrics, plan_.metric.name, value);
  has_counter_ = has_counter_ || readings.counter || header_;
  ReportSeries& series = series_.try_emplace(source, plan_, attempt_).first->second;
  bool is_output = is_printed(source) || source == Source::pattern;
  bool is_kept = series.add(std::move(report), value, readings.counter, is_output ? header_ : std::nullopt);
  if (holds_back(source)) return;
  deliver(source);
  header_.reset();
  if (!is_kept) return;
  printed_.clear();
  logged_.clear();
}

void ReportReader::deliver(Source source) {
  active_ = source;
  for (Report& report : series_.at(source).take()) callbacks_.on_report(std::move(report));
}

void ReportReader::end(bool exited_normally) {
  output("\n");
  results("\n");
  if (exited_normally) commit_bar();
  if (summary_) offer_logged(*summary_, summary_->origin);
  Source chosen = exited_normally && !series_.empty() ? series_.rbegin()->first : active_;
  // A trial that skipped the call with which the others log the metric has printed some other quantity.
  Source usual = attempt_.usual_source;
  bool is_misleading = chosen != active_ && chosen < usual &&
                       (chosen <= Source::returned || (is_printed(chosen) && !is_printed(usual)));
  if (is_misleading) {
    callbacks_.on_notice(
        fmt::format("ignoring the {} that a trial printed, because other trials report it in another way",
                    plan_.metric.name));
  } else if (chosen != Source::none) {
    series_.at(chosen).finish();
    deliver(chosen);
  }
  if (std::string warning = rivals_.warning(active_); !warning.empty()) callbacks_.on_notice(warning);
  if (active_ != Source::none && !plan_.step_key.empty() && !has_counter_)
    callbacks_.on_notice(
        fmt::format("no report has the step_key {}, so each report is one step", plan_.step_key));
  Report rest = other_metrics(active_);
  std::erase_if(rest.metrics, [&](const auto& one) { return one.first == plan_.metric.name; });
  if (!rest.metrics.empty()) callbacks_.on_report(std::move(rest));
}

}  // namespace troupe::sweep
