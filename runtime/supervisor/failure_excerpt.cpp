#include "runtime/supervisor/failure_excerpt.h"

#include <fmt/core.h>

#include <algorithm>
#include <vector>

namespace troupe::node_tasks {
namespace {

using Lines = std::vector<std::string_view>;

constexpr std::size_t kExcerptBytes = 1024;
constexpr std::size_t kExcerptLines = 10;

// Each line keeps its newline.
Lines split_lines(std::string_view text) {
  Lines lines;
  while (!text.empty()) {
    lines.push_back(text.substr(0, std::min(text.find('\n'), text.size() - 1) + 1));
    text.remove_prefix(lines.back().size());
  }
  return lines;
}

std::string join_last_lines(const Lines& lines) {
  std::string text;
  for (std::size_t i = lines.size() - std::min(lines.size(), kExcerptLines); i < lines.size(); ++i)
    text += lines[i];
  return text.substr(text.size() - std::min(text.size(), kExcerptBytes));
}

bool is_launcher_message(std::string_view line) {
  return line.find("torch/distributed/elastic/") != line.npos ||
         line.find("torch.distributed.elastic") != line.npos;
}

// If a script prints more output after the report, it has failed for another reason.
bool ends_output(std::string_view report) {
  std::size_t end = report.find("\n=====");
  return end == report.npos || split_lines(report.substr(end + 1)).size() == 1;
}

// `report` has a line such as "  rank      : 3 (local_rank: 1)". PyTorch starts each line of that worker's
// traceback with "[rank3]:".
std::string traceback_prefix(std::string_view report) {
  std::size_t end = report.find(" (local_rank");
  if (end == report.npos) return "[rank]";
  std::size_t start = report.rfind(' ', end - 1) + 1;
  return fmt::format("[rank{}]:", report.substr(start, end - start));
}

}  // namespace

std::string failure_excerpt(std::string_view output) {
  std::size_t report = output.rfind("Root Cause (first observed failure)");
  std::size_t failure = report == output.npos ? report : output.rfind("failed (exitcode: ", report);
  if (failure == output.npos || !ends_output(output.substr(report)))
    return join_last_lines(split_lines(output));
  Lines lines = split_lines(output.substr(0, failure));
  std::erase_if(lines, is_launcher_message);
  std::string prefix = traceback_prefix(output.substr(report));
  auto is_own = [&prefix](std::string_view line) { return line.starts_with(prefix); };
  bool has_traceback = std::ranges::any_of(lines, is_own);
  // The tracebacks of other workers only say that they lost this one.
  std::erase_if(lines, [&](std::string_view line) {
    return has_traceback ? !is_own(line) : line.starts_with("[rank");
  });
  std::string summary = fmt::format("torchrun: a worker {}", split_lines(output.substr(failure)).front());
  lines.emplace_back(summary);
  return join_last_lines(lines);
}

}  // namespace troupe::node_tasks
