#include "tools/troupe/sweep/display.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdio>

#include "core/text/units.h"
#include "tools/client/table.h"

namespace troupe::tools {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

constexpr std::size_t kCurveWidth = 12;

std::size_t terminal_rows() {
  winsize size{};
  return ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_row : 24;
}

std::string short_number(double number) {
  if (std::isnan(number)) return "-";
  char text[32];
  std::snprintf(text, sizeof text, "%.5g", number);
  return text;
}

}  // namespace

std::string sparkline(const std::vector<double>& values) {
  constexpr const char* kBars[] = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"};
  double low = HUGE_VAL, high = -HUGE_VAL;
  for (double value : values) {
    if (!std::isfinite(value)) continue;
    low = std::min(low, value);
    high = std::max(high, value);
  }
  std::string out;
  for (double value : values) {
    double part = high > low ? (value - low) / (high - low) : 0;
    out += std::isfinite(value) ? kBars[std::clamp(static_cast<int>(part * 8), 0, 7)] : " ";
  }
  return out;
}

SweepDisplay::SweepDisplay(const sweep::Plan& plan, std::string title)
    : plan_(plan), title_(std::move(title)), began_(Clock::now()) {}

std::string SweepDisplay::summary(const sweep::View& view) const {
  std::uint32_t ended = view.complete + view.stopped + view.failed;
  std::uint64_t max = view.max_trials;
  std::string out =
      std::to_string(ended) + (max > 0 ? " of " + std::to_string(max) : "") + " trials finished";
  if (!view.running.empty()) out += ", " + std::to_string(view.running.size()) + " running";
  if (view.stopped > 0) out += ", " + std::to_string(view.stopped) + " stopped early";
  if (view.paused > 0) out += ", " + std::to_string(view.paused) + " paused";
  if (view.failed > view.timed_out + view.diverged)
    out += ", " + std::to_string(view.failed - view.timed_out - view.diverged) + " failed";
  if (view.timed_out > 0) out += ", " + std::to_string(view.timed_out) + " timed out";
  if (view.diverged > 0) out += ", " + std::to_string(view.diverged) + " diverged";
  if (view.best.trial != 0)
    out += "; best " + plan_.metric.name + " " + short_number(view.best.best) + " (trial " +
           std::to_string(view.best.trial) + ")";
  return out;
}

std::string SweepDisplay::table(const sweep::View& view) const {
  double passed = std::chrono::duration<double>(Clock::now() - began_).count();
  std::string out = title_ + "  " + summary(view) + "  " + text::format_duration(passed) + "\n";
  if (view.best.trial != 0) out += "best: " + one_line(view.best.parameters, std::string::npos) + "\n";
  if (!view.running.empty()) {
    Table rows(
        {"TRIAL", "STEP", plan_.metric.name.empty() ? "VALUE" : plan_.metric.name, "CURVE", "PARAMETERS"});
    std::size_t fit = std::max<std::size_t>(terminal_rows(), 8) - 6;
    for (const auto& row : view.running) {
      if (fit-- == 0) break;
      // The curve has a fixed width, so the parameters stay in place as it grows.
      std::size_t points = std::min(row.curve.size(), kCurveWidth);
      std::string curve = sparkline({row.curve.end() - static_cast<std::ptrdiff_t>(points), row.curve.end()});
      rows.add({std::to_string(row.trial),
                std::to_string(row.step) + (row.until > 0 ? "/" + std::to_string(row.until) : ""),
                short_number(row.last), curve.append(kCurveWidth - points, ' '), row.parameters});
    }
    out += rows.text();
  }
  out.pop_back();  // The final newline.
  return out;
}

void SweepDisplay::print(const std::string& message) {
  if (status_.is_terminal()) {
    status_.print(message);
  } else {
    std::fprintf(stderr, "%s\n", message.c_str());
  }
}

void SweepDisplay::show(const sweep::View& view) {
  for (const std::string& message : view.update) print(message);
  auto now = Clock::now();
  if (status_.is_terminal()) {
    last_ = table(view);
    status_.update(last_);
  } else if (std::string text = summary(view); text != last_ && (now - shown_ > 5s || view.over)) {
    std::printf("%s\n", text.c_str());
    last_ = text;
    shown_ = now;
  }
  std::fflush(stdout);
}

void SweepDisplay::end() { status_.clear(); }

void SweepDisplay::keep() {
  if (status_.is_terminal()) status_.print(last_);
}

}  // namespace troupe::tools
