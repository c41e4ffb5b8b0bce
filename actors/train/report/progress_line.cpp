#include <fmt/core.h>

#include <chrono>

#include "troupe/text.h"
#include "troupe/train.h"

namespace troupe::train {
namespace {

constexpr std::uint64_t kLinesWithoutTerminal = 6;
constexpr std::chrono::minutes kMaxTimeWithoutLine{1};

}  // namespace

struct ProgressLine::State {
  text::StatusLine status{stdout};
  std::chrono::steady_clock::time_point start = std::chrono::steady_clock::now();
  std::chrono::steady_clock::time_point last_line = start;
  std::uint64_t milestone = 0;
  std::string straggler;
};

ProgressLine::ProgressLine(std::string title) : title_(std::move(title)), state_(std::make_shared<State>()) {}

void ProgressLine::operator()(const Progress& progress) {
  if (state_->straggler.empty() && !progress.slow.empty()) note(progress.slow);
  state_->straggler = progress.slow;
  std::uint64_t milestone = progress.steps > 0 ? progress.step * kLinesWithoutTerminal / progress.steps : 0;
  bool is_terminal = state_->status.is_terminal();
  auto now = std::chrono::steady_clock::now();
  if (!is_terminal && milestone == state_->milestone && now - state_->last_line < kMaxTimeWithoutLine) return;
  state_->last_line = now;
  state_->milestone = milestone;
  std::string line =
      fmt::format("{}: step {}/{}  loss {:.4f}", title_, progress.step, progress.steps, progress.loss);
  for (const auto& [name, value] : progress.evaluation) line += fmt::format("  {} {:.4f}", name, value);
  if (!progress.evaluation.empty() && progress.evaluated != progress.step)
    line += fmt::format(" (step {})", progress.evaluated);
  std::chrono::duration<double> elapsed = now - state_->start;
  line += fmt::format("  {:.0f} samples/s", static_cast<double>(progress.samples) / elapsed.count());
  const StepMetrics& step = progress.last_step;
  if (step.step > 0) line += fmt::format("  lr {:.3g}  grad_norm {:.3g}", step.lr, step.grad_norm);
  for (const auto& [name, value] : step.values) line += fmt::format("  {} {:.4g}", name, value);
  if (progress.skipped_batches > 0) line += fmt::format("  {} batches skipped", progress.skipped_batches);
  if (is_terminal && progress.step < progress.steps)
    state_->status.update(line);
  else
    state_->status.print(line);
}

void ProgressLine::note(const std::string& text) {
  state_->status.print(fmt::format("{}: {}", title_, text));
}

}  // namespace troupe::train
