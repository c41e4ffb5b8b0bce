#include "actors/data/run/progress.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

namespace troupe::data {

std::string describe_inputs(const std::map<Format, std::size_t>& files_by_format) {
  const std::map<Format, const char*> names{
      {Format::text, "text"}, {Format::json_lines, "JSON"}, {Format::csv, "CSV"}};
  std::vector<std::string> parts;
  parts.reserve(files_by_format.size());
  for (auto [format, count] : files_by_format)
    parts.push_back(fmt::format("{} {} file{}", count, names.at(format), count == 1 ? "" : "s"));
  return fmt::format("data: reading {}", fmt::join(parts, ", "));
}

std::string describe_skipped(const std::vector<std::string>& paths) {
  constexpr std::size_t kMaxShown = 5;
  auto shown = std::span(paths).first(std::min(paths.size(), kMaxShown));
  return fmt::format(
      "data: skipping metadata and media files: {}{}. To read a text file among them, list it by name.",
      fmt::join(shown, ", "),
      paths.size() > kMaxShown ? fmt::format(" and {} more", paths.size() - kMaxShown) : "");
}

void show_progress(text::StatusLine& status, const Report& report, double seconds, std::size_t readers,
                   bool is_end) {
  auto done = static_cast<double>(report.bytes);
  std::string line = fmt::format(
      "data: {}/{}  {} records, {} malformed  {} tokens  {}/s  {} readers", text::format_size(done),
      text::format_size(static_cast<double>(report.all_bytes)), report.records, report.broken, report.tokens,
      text::format_size(done / std::max(seconds, 1e-3)), readers);
  if (!is_end) return status.update(line);
  if (status.is_terminal()) status.print(line);
  if (report.broken == 0) return;
  const BrokenRecord& first = report.examples[0];
  status.print(fmt::format("data: skipped {} malformed records of {}. The first is {}:{}: {}", report.broken,
                           report.records, first.file, first.line, first.problem));
}

}  // namespace troupe::data
