#include "runtime/agent/error_excerpt.h"

#include <fmt/core.h>

namespace troupe {
namespace {

constexpr std::size_t kLastErrorLines = 8, kMaxReportLines = 64, kMaxReportLineBytes = 500;
constexpr int kMaxFirstStackFrames = 24, kMaxOtherStackFrames = 6;
constexpr int kStaleReportLines = 1000;  // A process that writes this much more has survived the report.
constexpr std::string_view kFramePrefix = "    #";

}  // namespace

void ErrorExcerpt::add(std::string_view line, pid_t process) {
  bool is_heading =
      line.find("==ERROR: ") != line.npos && line.find(fmt::format("=={}==ERROR: ", process)) != line.npos;
  if (!report_.empty() && ++lines_since_heading_ > kStaleReportLines) *this = ErrorExcerpt();
  if (is_heading && report_.empty()) report_.assign(last_.begin(), last_.end());
  if (is_heading || !report_.empty()) add_to_report(line.substr(0, kMaxReportLineBytes));
  last_.emplace_back(line);
  if (last_.size() > kLastErrorLines) last_.pop_front();
}

// A sanitizer's report has several stacks and then a summary. The dump of its shadow memory follows.
void ErrorExcerpt::add_to_report(std::string_view line) {
  if (has_summary_ || line.empty()) return;
  has_summary_ = line.starts_with("SUMMARY: ");
  frames_ = line.starts_with(kFramePrefix) ? frames_ + 1 : 0;
  if (frames_ == 1) ++stacks_;
  if (frames_ > (stacks_ == 1 ? kMaxFirstStackFrames : kMaxOtherStackFrames)) return;
  if (frames_ > 0 && stacks_ == 1)
    backtrace_.emplace_back(line.substr(line.find(' ', kFramePrefix.size()) + 1));
  if (report_.size() < kMaxReportLines || has_summary_) report_.emplace_back(line);
}

Error ErrorExcerpt::attach_to(Error error) const {
  if (last_.empty()) return error;
  error.message += "; last stderr output:";
  for (const std::string& line : report_.empty() ? std::vector(last_.begin(), last_.end()) : report_)
    error.message += "\n  " + line;
  error.backtrace = backtrace_;
  return error;
}

}  // namespace troupe
