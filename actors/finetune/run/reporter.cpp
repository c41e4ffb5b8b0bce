#include "actors/finetune/run/reporter.h"

#include <fmt/core.h>
#include <unistd.h>

#include <cmath>
#include <cstdlib>
#include <fstream>

#include "actors/support/named_values.h"
#include "actors/support/tensorboard/events.h"
#include "core/base/clock.h"
#include "troupe/errors.h"

namespace troupe::finetune {
namespace {

constexpr const char* kEventsDirectory = "tensorboard";
constexpr std::chrono::seconds kTimeBetweenLines{10};

void report_to_sweep(const Json& values) {
  const char* path = std::getenv("TROUPE_RESULTS_PATH");
  if (path != nullptr && !(std::ofstream(path, std::ios::app) << values.dump() + "\n" << std::flush))
    throw_failure(system_error(errno, std::string("cannot write ") + path));
}

std::string describe_loss(double loss) {
  return fmt::format("validation loss {:.4f}, perplexity {:.2f}", loss, std::exp(loss));
}

}  // namespace

Json describe_validation(std::optional<double> loss, std::optional<double> base_loss) {
  Json values = Json::object();
  if (loss) values.update({{"val_loss", *loss}, {"val_perplexity", std::exp(*loss)}});
  if (base_loss)
    values.update({{"base_val_loss", *base_loss}, {"base_val_perplexity", std::exp(*base_loss)}});
  return values;
}

void remove_event_files(const std::filesystem::path& output) {
  std::error_code missing;
  for (const auto& entry : std::filesystem::directory_iterator(output / kEventsDirectory, missing))
    if (entry.path().filename().string().find(".troupe.") != std::string::npos)
      std::filesystem::remove(entry.path());
}

Reporter::Reporter(const Config& config, std::uint64_t steps, bool writes_tensorboard)
    : file_(config.output),
      events_directory_(writes_tensorboard ? std::filesystem::path(config.output) / kEventsDirectory : ""),
      steps_(steps),
      ranks_(config.parallel.ranks),
      peak_flops_(config.peak_tflops * 1e12) {
  const char* metric = std::getenv("TROUPE_METRIC");
  reports_steps_to_sweep_ = metric != nullptr && !std::string_view(metric).starts_with("val_");
}

void Reporter::write_events(std::uint64_t step, const std::string& prefix, const Json& values) {
  if (events_directory_.empty()) return;
  if (!events_.is_open()) {
    std::filesystem::create_directories(events_directory_);
    events_.open(
        events_directory_ / fmt::format("events.out.tfevents.{:.6f}.troupe.{}", unix_seconds(), ::getpid()),
        std::ios::binary);
    events_ << tensorboard::version_event();
  }
  for (const auto& [name, value] : values.items()) {
    if (name != "step")
      events_ << tensorboard::scalar_event(unix_seconds(), static_cast<std::int64_t>(step), prefix + name,
                                           value.get<float>());
  }
  if (!events_.flush()) throw_failure(system_error(errno, "cannot write to " + events_directory_.string()));
}

void Reporter::add_step(const train::StepMetrics& step) {
  double tokens = named_or(step.sums, "tokens", 0);
  double peak = ranks_ * (peak_flops_ > 0 ? peak_flops_ : named_or(step.values, "peak_flops", 0));
  double mfu = named_or(step.sums, "flops", 0) / step.seconds / peak;
  Json values = {{"step", step.step},
                 {"loss", step.loss},
                 {"lr", step.lr},
                 {"grad_norm", step.grad_norm},
                 {"tokens", std::llround(tokens)},
                 {"loss_tokens", std::llround(step.loss_weight)},
                 {"seconds", step.seconds},
                 {"tokens_per_second", tokens / step.seconds},
                 {"mfu", mfu},
                 {"peak_host_memory", step.peak_memory}};
  for (const auto& [name, value] : step.sums) {
    if (name.starts_with("bytes_sent/") && value > 0) values[name] = std::llround(value);
  }
  file_.truncate(step.step);
  file_.append(values);
  file_.flush();
  if (auto loss = std::exchange(unwritten_base_loss_, std::nullopt))
    write_events(0, "eval/", describe_validation(loss, std::nullopt));
  write_events(step.step, "train/", values);
  if (reports_steps_to_sweep_) report_to_sweep(values);

  mean_seconds_ = mean_seconds_ == 0 ? step.seconds : 0.9 * mean_seconds_ + 0.1 * step.seconds;
  std::string line =
      fmt::format("step {}/{}  loss {:.4f}  lr {:.3g}  {:.0f} tokens/s  MFU {:.0f}%  {} left", step.step,
                  steps_, step.loss, step.lr, tokens / step.seconds, 100 * mfu,
                  text::format_duration(mean_seconds_ * static_cast<double>(steps_ - step.step)));
  auto now = std::chrono::steady_clock::now();
  bool is_due = !status_.is_terminal() && (!printed_at_ || now - *printed_at_ >= kTimeBetweenLines);
  if (!is_due && step.step < steps_) return status_.update(line);
  printed_at_ = now;
  status_.print(line);
}

void Reporter::add_evaluation(std::uint64_t step, double loss, std::optional<double> base_loss) {
  if (step == 0) {
    unwritten_base_loss_ = loss;
    return status_.print("base model: " + describe_loss(loss));
  }
  write_events(step, "eval/", describe_validation(loss, std::nullopt));
  std::vector<Json> logged = file_.truncate(step);
  Json values = logged.empty() ? Json{{"step", step}} : logged.back();
  values.update(describe_validation(loss, base_loss));
  file_.append(values);
  file_.flush();
  announce_evaluation(step, loss, base_loss, values);
}

void Reporter::announce_evaluation(std::uint64_t step, double loss, std::optional<double> base_loss,
                                   Json values) {
  status_.print(fmt::format("step {}: {}{}", step, describe_loss(loss),
                            base_loss ? " (base model: " + describe_loss(*base_loss) + ")" : ""));
  // JSON has no NaN, but a sweep must learn that the trial has diverged.
  if (!std::isfinite(loss)) values["val_loss"] = values["val_perplexity"] = "NaN";
  if (!reports_steps_to_sweep_) report_to_sweep(values);
}

void Reporter::repeat_evaluation(std::uint64_t step, double loss, std::optional<double> base_loss) {
  Json values = {{"step", step}};
  values.update(describe_validation(loss, base_loss));
  announce_evaluation(step, loss, base_loss, values);
}

void Reporter::add_progress(const train::Progress& progress) {
  if (auto ranks = static_cast<double>(progress.ranks.size());
      ranks > 0 && ranks != std::exchange(ranks_, ranks))
    status_.print(fmt::format("the number of ranks is now {}", ranks));
  if (straggler_.empty() && !progress.slow.empty()) status_.print(progress.slow);
  straggler_ = progress.slow;
}

}  // namespace troupe::finetune
