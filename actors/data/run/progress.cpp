#include "actors/data/run/progress.h"

#include <fmt/core.h>

#include <algorithm>

namespace troupe::data {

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
