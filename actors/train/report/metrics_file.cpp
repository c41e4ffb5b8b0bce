#include "actors/train/report/metrics_file.h"

#include <unistd.h>

#include <algorithm>
#include <limits>

#include "core/text/strings.h"
#include "troupe/errors.h"

namespace troupe::train {
namespace {

// Returns the line that ends at this offset, with its newline if it has one. It is empty after an error.
std::string line_before(std::ifstream& in, std::streamoff end) {
  for (std::streamoff size = 1024;; size *= 2) {
    std::string text(static_cast<std::size_t>(std::min(size, end)), '\0');
    if (!in.seekg(end - std::ssize(text)).read(text.data(), std::ssize(text))) return {};
    std::size_t newline = std::string_view(text).substr(0, text.size() - 1).rfind('\n');
    if (newline != std::string::npos) return text.substr(newline + 1);
    if (size >= end) return text;
  }
}

}  // namespace

MetricsFile::MetricsFile(const std::string& directory)
    : path_(directory + "/metrics.jsonl"), out_(path_, std::ios::app | std::ios::binary) {
  flush();
}

void MetricsFile::keep_existing_lines() {
  truncate(std::numeric_limits<std::uint64_t>::max());
  kept_bytes_ = std::ifstream(path_, std::ios::ate).tellg();
}

std::vector<MetricsFile::Line> MetricsFile::truncate(std::uint64_t step) {
  if (last_step_ && *last_step_ < step) return {};
  flush();
  std::ifstream in(path_, std::ios::ate | std::ios::binary);
  const std::streamoff size = in.tellg();
  std::streamoff end = size;
  std::vector<Line> removed;
  for (auto following = std::numeric_limits<std::uint64_t>::max(); end > kept_bytes_;) {
    std::string text = line_before(in, end);
    if (text.empty()) throw_failure(system_error(errno, "cannot read " + path_));
    if (text.ends_with('\n')) {
      Line line = Line::parse(text, nullptr, false);
      if (!line.is_object() || !line["step"].is_number_unsigned()) break;
      std::uint64_t found = line["step"];
      if (found < step || found > following) break;
      following = found;
      if (found == step) removed.insert(removed.begin(), std::move(line));
    }
    end -= std::ssize(text);
  }
  if (end < size && ::truncate(path_.c_str(), end) != 0)
    throw_failure(system_error(errno, "cannot truncate " + path_));
  last_step_.reset();
  return removed;
}

void MetricsFile::append(const Line& line) {
  last_step_ = line.at("step").get<std::uint64_t>();
  out_ << text::dump_json(line) << '\n';
}

void MetricsFile::flush() {
  if (!out_.flush()) throw_failure(system_error(errno, "cannot write " + path_));
}

}  // namespace troupe::train
