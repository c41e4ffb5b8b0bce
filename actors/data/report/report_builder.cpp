#include "actors/data/report/report_builder.h"

#include <fmt/core.h>

#include <nlohmann/json.hpp>
#include <utility>

#include "actors/data/base/interruption.h"
#include "actors/data/report/progress.h"
#include "actors/support/checked.h"
#include "core/text/strings.h"

namespace troupe::data {
namespace {

constexpr std::chrono::milliseconds kProgressInterval{500};
constexpr std::chrono::minutes kLogInterval{1};  // Without a terminal.
constexpr std::size_t kMaxExamples = 10;

}  // namespace

ReportBuilder::ReportBuilder(const detail::Settings& settings, std::function<void(const Report&)> on_progress)
    : is_strict_(settings.is_strict),
      bad_records_path_(settings.aside),
      on_progress_(std::move(on_progress)) {
  if (bad_records_path_.empty()) return;
  bad_records_.open(bad_records_path_);
  if (!bad_records_) throw_failure(system_error(errno, "cannot write " + bad_records_path_));
}

std::uint32_t ReportBuilder::add_file(const std::string& path) {
  files_.push_back(path);
  return static_cast<std::uint32_t>(files_.size() - 1);
}

std::string ReportBuilder::describe(Origin origin) const {
  return fmt::format("{} from line {}", files_.at(origin.file), origin.line + 1);
}

void ReportBuilder::add_malformed(Origin origin, BrokenRecord& record) {
  record.file = files_.at(origin.file);
  record.line = origin.line + 1;
  ++report_.broken;
  if (is_strict_) throw_invalid("{}:{}: {}", record.file, record.line, record.problem);
  if (bad_records_.is_open()) {
    nlohmann::ordered_json json = {
        {"file", record.file}, {"line", record.line}, {"problem", record.problem}, {"text", record.text}};
    bad_records_ << text::dump_json(json) << '\n';
    if (!bad_records_) throw_failure(system_error(errno, "cannot write " + bad_records_path_));
  }
  if (report_.examples.size() < kMaxExamples) report_.examples.push_back(record);
}

void ReportBuilder::announce(const std::string& line) {
  if (!on_progress_) status_.print(line);
}

void ReportBuilder::tick() {
  throw_if_interrupted();
  if (Clock::now() - shown_ >= kProgressInterval) show(false);
}

void ReportBuilder::show(bool is_end) {
  shown_ = Clock::now();
  if (on_progress_) return on_progress_(report_);
  std::string line =
      describe_progress(report_, std::chrono::duration<double>(shown_ - began_).count(), readers_);
  if (status_.is_terminal()) return is_end ? status_.print(line) : status_.update(line);
  if (shown_ - logged_ < kLogInterval) return;
  logged_ = shown_;
  status_.print(line);
}

void ReportBuilder::finish() {
  if (bad_records_.is_open() && !bad_records_.flush())
    throw_failure(system_error(errno, "cannot write " + bad_records_path_));
  show(true);
  if (report_.cached_blocks > 0)
    warn(fmt::format("data: reused {} cached blocks; --rebuild or rebuild() processes them again",
                     report_.cached_blocks));
  if (std::string summary = describe_result(report_); !summary.empty()) announce(summary);
  if (report_.records == 0 && !report_.damaged_files.empty())
    throw_invalid("no record could be read; the first error is: " + report_.damaged_files.front());
}

void fail_all_malformed(const BrokenRecord& first) {
  throw_invalid("all records are malformed; the first is {}:{}: {}", first.file, first.line, first.problem);
}

}  // namespace troupe::data
