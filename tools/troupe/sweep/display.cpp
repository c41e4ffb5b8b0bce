#include "tools/troupe/sweep/display.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdio>

#include "tools/troupe/cli/table.h"

namespace troupe::tools {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

struct Size {
  std::size_t columns = 80, rows = 24;
};
Size terminal() {
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) return {};
  return {size.ws_col, size.ws_row};
}

std::string short_number(double number) {
  if (std::isnan(number)) return "-";
  char text[32];
  std::snprintf(text, sizeof text, "%.5g", number);
  return text;
}

// At most so many characters of UTF-8.
std::string cut(const std::string& text, std::size_t most) {
  std::size_t at = 0;
  for (std::size_t count = 0; at < text.size(); ++at) {
    if ((static_cast<unsigned char>(text[at]) & 0xc0) == 0x80) continue;
    if (count++ == most) break;
  }
  return text.substr(0, at);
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

std::string show_seconds(double seconds) {
  auto whole = static_cast<long long>(std::max(seconds, 0.0));
  char text[48];
  if (whole < 60)
    std::snprintf(text, sizeof text, "%llds", whole);
  else if (whole < 3600)
    std::snprintf(text, sizeof text, "%lldm%02llds", whole / 60, whole % 60);
  else
    std::snprintf(text, sizeof text, "%lldh%02lldm", whole / 3600, whole / 60 % 60);
  return text;
}

SweepDisplay::SweepDisplay(const sweep::Plan& plan, std::string title)
    : plan_(plan),
      title_(std::move(title)),
      is_terminal_(::isatty(STDOUT_FILENO) == 1),
      began_(Clock::now()) {}

std::string SweepDisplay::summary(const sweep::View& view) const {
  std::uint32_t ended = view.complete + view.stopped + view.failed;
  std::uint64_t most = plan_.trials;
  if (std::uint64_t places = plan_.space.places(); places != 0 && (most == 0 || places < most)) most = places;
  std::string out = std::to_string(ended) + (most > 0 ? " of " + std::to_string(most) : "") + " trials";
  if (!view.running.empty()) out += ", " + std::to_string(view.running.size()) + " running";
  if (view.stopped > 0) out += ", " + std::to_string(view.stopped) + " stopped early";
  if (view.paused > 0) out += ", " + std::to_string(view.paused) + " paused";
  if (view.failed > 0) out += ", " + std::to_string(view.failed) + " failed";
  if (view.best.trial != 0)
    out += "; best " + plan_.metric.name + " " + short_number(view.best.best) + " (trial " +
           std::to_string(view.best.trial) + ")";
  return out;
}

std::string SweepDisplay::table(const sweep::View& view) const {
  Size size = terminal();
  double passed = std::chrono::duration<double>(Clock::now() - began_).count();
  std::string out = title_ + "  " + summary(view) + "  " + show_seconds(passed) + "\n";
  if (view.best.trial != 0) out += "best: " + view.best.parameters + "\n";
  if (!view.running.empty()) {
    Table rows(
        {"TRIAL", "STEP", plan_.metric.name.empty() ? "VALUE" : plan_.metric.name, "CURVE", "PARAMETERS"});
    std::size_t fit = size.rows > 8 ? size.rows - 6 : 2;
    for (const auto& row : view.running) {
      if (fit-- == 0) break;
      rows.add({std::to_string(row.trial),
                std::to_string(row.step) + (row.until > 0 ? "/" + std::to_string(row.until) : ""),
                short_number(row.last), sparkline(row.curve), row.parameters});
    }
    out += rows.text();
  }
  std::string cut_lines;
  for (std::size_t from = 0, end; (end = out.find('\n', from)) != out.npos; from = end + 1)
    cut_lines += cut(out.substr(from, end - from), size.columns - 1) + "\n";
  return cut_lines;
}

void SweepDisplay::erase() {
  if (lines_ > 0) std::printf("\x1b[%dF\x1b[J", lines_);
  lines_ = 0;
}

void SweepDisplay::show(const sweep::View& view) {
  if (!view.news.empty()) {
    erase();
    for (const std::string& one : view.news)
      std::fprintf(is_terminal_ ? stdout : stderr, "%s\n", one.c_str());
  }
  auto now = Clock::now();
  if (is_terminal_) {
    std::string text = table(view);
    erase();
    std::fputs(text.c_str(), stdout);
    lines_ = static_cast<int>(std::count(text.begin(), text.end(), '\n'));
  } else if (std::string text = summary(view); text != last_ && (now - shown_ > 5s || view.over)) {
    std::printf("%s\n", text.c_str());
    last_ = text;
    shown_ = now;
  }
  std::fflush(stdout);
}

void SweepDisplay::end() { erase(); }

}  // namespace troupe::tools
