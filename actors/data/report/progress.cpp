#include "actors/data/report/progress.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "actors/data/read/formats.h"
#include "troupe/text.h"

namespace troupe::data {

std::string describe_inputs(const std::map<Format, std::size_t>& files_by_format) {
  std::vector<std::string> parts;
  parts.reserve(files_by_format.size());
  for (auto [format, count] : files_by_format)
    parts.push_back(fmt::format("{} {} file{}", count, format_name(format), count == 1 ? "" : "s"));
  return fmt::format("data: reading {}", fmt::join(parts, ", "));
}

std::string describe_skipped(const std::vector<std::string>& paths) {
  constexpr std::size_t kMaxShown = 5;
  auto shown = std::span(paths).first(std::min(paths.size(), kMaxShown));
  return fmt::format(
      "data: skipping metadata, media and files of other formats: {}{}. To read one of them, list it by "
      "name.",
      fmt::join(shown, ", "),
      paths.size() > kMaxShown ? fmt::format(" and {} more", paths.size() - kMaxShown) : "");
}

double fraction_done(const Report& report) {
  auto share = [](std::uint64_t part, std::uint64_t whole) {
    return whole == 0 ? 1 : std::min(static_cast<double>(part) / static_cast<double>(whole), 1.0);
  };
  double fraction = share(report.bytes, report.all_bytes);
  for (std::size_t i = 1; i < report.steps.size(); ++i)
    fraction *= share(report.steps[i].input, report.steps[i - 1].output);
  return fraction;
}

std::string describe_progress(const Report& report, double seconds, std::size_t readers) {
  auto done = static_cast<double>(report.bytes);
  std::string output = fmt::format("{} tokens", report.tokens);
  if (report.tokens == 0 && !report.steps.empty())
    output = fmt::format("{} after {}", report.steps.back().output, report.steps.back().name);
  constexpr std::size_t kBarWidth = 20;
  const double fraction = fraction_done(report);
  return fmt::format("data: [{:<{}}] {:3.0f}%  {}/{}  {} records, {} malformed  {}  {}/s{}",
                     std::string(static_cast<std::size_t>(fraction * kBarWidth), '#'), kBarWidth,
                     100 * fraction, text::format_size(done),
                     text::format_size(static_cast<double>(report.all_bytes)), report.records, report.broken,
                     output, text::format_size(done / std::max(seconds, 1e-3)),
                     readers > 0 ? fmt::format("  {} readers", readers) : "");
}

std::string describe_step(const StepReport& step) {
  std::vector<std::string> notes;
  notes.reserve(step.notes.size());
  for (const auto& [note, count] : step.notes) notes.push_back(fmt::format("{} {}", count, note));
  std::string line = fmt::format("{}: {} -> {} records", step.name, step.input, step.output);
  return notes.empty() ? line : fmt::format("{} ({})", line, fmt::join(notes, ", "));
}

std::string describe_result(const Report& report) {
  std::vector<std::string> lines;
  lines.reserve(report.steps.size() + 1);
  for (const StepReport& step : report.steps) lines.push_back("data: " + describe_step(step));
  if (report.broken > 0) {
    const BrokenRecord& first = report.examples[0];
    lines.push_back(fmt::format("data: skipped {} malformed records of {}. The first is {}:{}: {}",
                                report.broken, report.records, first.file, first.line, first.problem));
  }
  return fmt::format("{}", fmt::join(lines, "\n"));
}

}  // namespace troupe::data
