#include "actors/train/report/metrics_log.h"

#include <fmt/core.h>
#include <unistd.h>

#include <chrono>
#include <cmath>
#include <filesystem>

#include "actors/support/named_values.h"
#include "actors/support/tensorboard/events.h"
#include "actors/train/report/announce.h"
#include "core/base/clock.h"
#include "troupe/errors.h"
#include "troupe/metrics.h"

namespace troupe::train {
namespace {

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
  events_.open(fmt::format("{}/events.out.tfevents.{:.6f}.troupe.{}", directory_, unix_seconds(), ::getpid()),
               std::ios::binary);
  if (!events_) throw_failure(system_error(errno, "log_dir(): cannot write to " + directory_));
  events_ << tensorboard::version_event();
  file_.emplace(directory_);
}

void MetricsLog::start_new_run() {
  update_files([&] { file_->keep_existing_lines(); });
}

void MetricsLog::continue_after(std::uint64_t step) {
  update_files([&] { file_->truncate(step + 1); });
}

void MetricsLog::write(std::uint64_t step, double time, const std::string& prefix, const Metrics& values) {
  MetricsFile::Line line = {{"step", step}, {"time", std::round(time * 1000) / 1000}};
  for (const auto& [name, value] : values) {
    line[prefix + name] = value;
    events_ << tensorboard::scalar_event(time, static_cast<std::int64_t>(step), prefix + name,
                                         static_cast<float>(value));
  }
  file_->append(line);
}

void MetricsLog::print(std::uint64_t step, const Metrics& values) const {
  if (print_every_ == 0) return;
  std::string line = fmt::format("step {}", step);
  for (const auto& [name, value] : values) line += fmt::format("  {} {:.5g}", name, value);
  std::puts(line.c_str());
  std::fflush(stdout);
}

void MetricsLog::set_gauges(const std::string& prefix, const Metrics& values) const {
  for (const auto& [name, value] : values)
    gauge("troupe_train_metric", "The latest value of a metric of a training.",
          {{"job_id", job_id_}, {"name", prefix + name}})
        .set(value);
}

void MetricsLog::update_files(const std::function<void()>& change) try {
  if (!file_) return;
  change();
  file_->flush();
  if (!events_.flush()) throw_failure(system_error(errno, "cannot write to " + directory_));
} catch (const Failure& failure) {
  if (!std::exchange(has_failed_, true))
    announce(failure.error().message + "; later metrics are missing there");
}

void MetricsLog::add_steps(const std::vector<StepMetrics>& steps, std::uint64_t skipped_batches) {
  if (steps.empty()) return;
  double time = unix_seconds();
  for (const StepMetrics& step : steps) time -= step.seconds;
  update_files([&] {
    for (const StepMetrics& step : steps) write(step.step, time += step.seconds, "train/", values_of(step));
  });
  for (const StepMetrics& step : steps)
    if (print_every_ > 0 && step.step % print_every_ == 0) print(step.step, values_of(step));
  set_gauges("train/", values_of(steps.back()));
  set_gauges("", {{"step", static_cast<double>(steps.back().step)},
                  {"skipped_batches", static_cast<double>(skipped_batches)}});
}

void MetricsLog::add_evaluation(std::uint64_t step, const Metrics& evaluation) {
  if (evaluation.empty()) return;
  update_files([&] {
    // An evaluation that is repeated after a rollback or a resume replaces the earlier one.
    for (const MetricsFile::Line& line : file_->truncate(step))
      if (line.contains("train/loss")) file_->append(line);
    write(step, unix_seconds(), "eval/", evaluation);
  });
  print(step, evaluation);
  set_gauges("eval/", evaluation);
}

}  // namespace troupe::train
