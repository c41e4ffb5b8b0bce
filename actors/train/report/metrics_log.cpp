#include "actors/train/report/metrics_log.h"

#include <fmt/core.h>
#include <unistd.h>

#include <chrono>
#include <cmath>
#include <cstring>
#include <filesystem>

#include "actors/support/named_values.h"
#include "actors/support/tensorboard/events.h"
#include "actors/train/report/announce.h"
#include "troupe/metrics.h"
#include "troupe/text.h"

namespace troupe::train {
namespace {

double unix_time() {
  return std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch()).count();
}

Metrics values_of(const StepMetrics& step) {
  Metrics values = {{"loss", step.loss},
                    {"lr", step.lr},
                    {"grad_norm", step.grad_norm},
                    {"samples_per_second", step.samples / step.seconds}};
  if (step.loss_weight != step.samples)
    values.emplace_back("weight_per_second", step.loss_weight / step.seconds);
  for (const Metrics* logged : {&step.values, &step.sums}) {
    for (const auto& [name, value] : *logged) {
      bool is_taken = find_named(values, name) != nullptr;
      values.emplace_back(is_taken ? "model/" + name : name, value);
    }
  }
  return values;
}

}  // namespace

MetricsLog::MetricsLog(const Settings& settings)
    : directory_(settings.log_dir), print_every_(settings.log_every) {
  if (directory_.empty()) return;
  std::error_code ignored;
  std::filesystem::create_directories(directory_, ignored);
  lines_.open(directory_ + "/metrics.jsonl", std::ios::app);
  if (lines_)
    events_.open(fmt::format("{}/events.out.tfevents.{:.6f}.troupe.{}", directory_, unix_time(), ::getpid()),
                 std::ios::binary);
  if (!lines_ || !events_) throw_failure(system_error(errno, "log_dir(): cannot write to " + directory_));
  events_ << tensorboard::version_event();
}

void MetricsLog::write(std::uint64_t step, double time, const std::string& prefix, const Metrics& values) {
  if (directory_.empty()) return;
  lines_ << fmt::format(R"({{"step": {}, "time": {:.3f})", step, time);
  for (const auto& [name, value] : values) {
    lines_ << ", " << text::quote_json(prefix + name) << ": "
           << (std::isfinite(value) ? fmt::format("{}", value) : "null");
    events_ << tensorboard::scalar_event(time, static_cast<std::int64_t>(step), prefix + name,
                                         static_cast<float>(value));
  }
  lines_ << "}\n";
}

void MetricsLog::print(std::uint64_t step, const Metrics& values) const {
  if (print_every_ == 0) return;
  std::string line = fmt::format("step {}", step);
  for (const auto& [name, value] : values) line += fmt::format("  {} {:.5g}", name, value);
  std::puts(line.c_str());
}

void MetricsLog::set_gauges(const std::string& prefix, const Metrics& values) const {
  for (const auto& [name, value] : values)
    gauge("troupe_train_metric", "The latest value of a metric of a training.",
          {{"job_id", job_id_}, {"name", prefix + name}})
        .set(value);
}

void MetricsLog::flush() {
  if (print_every_ > 0) std::fflush(stdout);
  if (directory_.empty()) return;
  bool is_written = lines_.flush() && events_.flush();
  if (!is_written && !std::exchange(has_failed_, true))
    announce(fmt::format("cannot write to {}: {}; later metrics are missing there", directory_,
                         std::strerror(errno)));
}

void MetricsLog::add_steps(const std::vector<StepMetrics>& steps, std::uint64_t skipped_batches) {
  if (steps.empty()) return;
  double time = unix_time();
  for (const StepMetrics& step : steps) time -= step.seconds;
  for (const StepMetrics& step : steps) {
    time += step.seconds;
    if (!directory_.empty()) write(step.step, time, "train/", values_of(step));
    if (print_every_ > 0 && step.step % print_every_ == 0) print(step.step, values_of(step));
  }
  set_gauges("train/", values_of(steps.back()));
  set_gauges("", {{"step", static_cast<double>(steps.back().step)},
                  {"skipped_batches", static_cast<double>(skipped_batches)}});
  flush();
}

void MetricsLog::add_evaluation(std::uint64_t step, const Metrics& evaluation) {
  if (evaluation.empty()) return;
  write(step, unix_time(), "eval/", evaluation);
  print(step, evaluation);
  set_gauges("eval/", evaluation);
  flush();
}

}  // namespace troupe::train
