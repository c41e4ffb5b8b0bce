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

ReportBuilder::ReportBuilder(const detail::Settings& settings, std::function<void(const Report&)> on_progress,
                             RunHistory earlier)
    : settings_(settings), on_progress_(std::move(on_progress)), history_(std::move(earlier)) {
  if (!(settings_.max_dropped_fraction >= 0 && settings_.max_dropped_fraction <= 1))
    throw_invalid("max_dropped_fraction must be from 0 to 1, got {}", settings_.max_dropped_fraction);
  // troupe.data runs a dataset for many calls, such as schema(), which must not empty the file.
  if (settings_.is_plain) open_bad_records();
}

void ReportBuilder::open_bad_records() {
  if (settings_.aside.empty() || bad_records_.is_open()) return;
  bool continues = std::exchange(history_.bad_records_path, settings_.aside) == settings_.aside;
  bad_records_.open(settings_.aside, continues ? std::ios::app : std::ios::trunc);
  if (!bad_records_) throw_failure(system_error(errno, "cannot write " + settings_.aside));
}

void ReportBuilder::add_piece(std::uint64_t id, const File& file, const std::vector<File>& group,
                              std::uint64_t first_line) {
  std::vector<std::string>& files = history_.files;
  const bool is_new = !group.empty() || files.empty() || files.back() != file.path;
  history_.pieces[id] = {files.size() - (is_new ? 0 : 1), first_line, !group.empty()};
  if (is_new && group.empty()) files.push_back(file.path);
  for (const File& member : group) files.push_back(member.path);
}

BrokenRecord ReportBuilder::locate(const BadRecord& record) const {
  const Origin origin = record.origin;
  auto found = history_.pieces.find(origin.piece);
  if (found == history_.pieces.end()) return {"<memory>", origin.line + 1, record.problem, record.text};
  const RunHistory::PieceStart& start = found->second;
  if (start.has_whole_files)
    return {history_.files.at(start.file + origin.line), 1, record.problem, record.text};
  return {history_.files.at(start.file), start.line + origin.line + 1, record.problem, record.text};
}

std::string ReportBuilder::describe(Origin origin, std::string_view separator) const {
  const BrokenRecord located = locate({origin});
  return fmt::format("{}{}{}", located.file, separator, located.line);
}

std::string ReportBuilder::describe_first(const Selection& rows) const {
  Selection first;
  SelectionReader(rows).move_to(&first, 1);
  RowSet opened(true);
  opened.add_stored(first);
  return describe(opened.tag(0).origin, " from line ");
}

void ReportBuilder::fail_for(const StepFailure& failure) const {
  Error error(
      ErrorKind::invalid_argument,
      fmt::format(
          "{}: {}\n{}{}To set aside the records for which a function fails, set {}max_dropped_fraction.",
          describe(failure.origin), failure.problem, failure.traceback, failure.traceback.empty() ? "" : "\n",
          settings_.is_plain ? "" : "DataContext."));
  error.exception = failure.pickle;
  throw_failure(error);
}

void ReportBuilder::add_malformed(const BadRecord& bad) {
  const BrokenRecord record = locate(bad);
  ++history_.report.broken;
  if (settings_.is_strict) throw_invalid("{}:{}: {}", record.file, record.line, record.problem);
  open_bad_records();
  if (bad_records_.is_open()) {
    nlohmann::ordered_json json = {
        {"file", record.file}, {"line", record.line}, {"problem", record.problem}, {"text", record.text}};
    bad_records_ << text::dump_json(json) << '\n';
    if (!bad_records_) throw_failure(system_error(errno, "cannot write " + settings_.aside));
  }
  if (history_.report.examples.size() < kMaxExamples) history_.report.examples.push_back(record);
}

void ReportBuilder::warn_once(const std::string& line) {
  if (history_.warnings.insert(line).second) warn(line);
}

void ReportBuilder::add_results(const Block& block) {
  for (const std::string& line : block.warnings) warn_once(line);
  if (block.failure && !settings_.allows_failures) fail_for(*block.failure);
  if (block.shards.empty())
    history_.opened_files.insert(block.opened_files.begin(), block.opened_files.end());
  history_.has_failures |= block.failure.has_value();
  history_.report.filtered += block.filtered;
  for (const BadRecord& bad : block.broken) add_malformed(bad);
  if (!block.broken.empty() && settings_.max_bad_blocks >= 0 && ++bad_blocks_ > settings_.max_bad_blocks)
    throw_invalid("{}: {}; {} blocks have errors, but max_errored_blocks is {}",
                  describe(block.broken[0].origin), block.broken[0].problem, bad_blocks_,
                  settings_.max_bad_blocks);
  tick();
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
  if (on_progress_) return on_progress_(history_.report);
  std::string line =
      describe_progress(history_.report, std::chrono::duration<double>(shown_ - began_).count(), readers_);
  if (status_.is_terminal()) return is_end ? status_.print(line) : status_.update(line);
  if (shown_ - logged_ < kLogInterval) return;
  logged_ = shown_;
  status_.print(line);
}

void ReportBuilder::finish() {
  if (bad_records_.is_open() && !bad_records_.flush())
    throw_failure(system_error(errno, "cannot write " + settings_.aside));
  show(true);
  if (history_.report.cached_blocks > 0)
    warn(fmt::format(
        "data: reused {} cached blocks{}", history_.report.cached_blocks,
        settings_.is_plain ? "" : " of an interrupted run; to compute all again, pass resume=False"));
  if (std::string summary = describe_result(history_.report); !summary.empty()) announce(summary);
  if (history_.report.records == 0 && !history_.report.damaged_files.empty())
    throw_invalid("no record could be read; the first error is: " + history_.report.damaged_files.front());
}

void ReportBuilder::check_kept_fraction(double kept) const {
  constexpr double kRounding = 1e-12;
  if (1 - kept <= settings_.max_dropped_fraction + kRounding) return;
  std::string example;
  if (const std::vector<BrokenRecord>& examples = report().examples; !examples.empty())
    example = fmt::format("; the first malformed record is {}:{}: {}", examples[0].file, examples[0].line,
                          examples[0].problem);
  throw_invalid(
      "{:.3g}% of the records were dropped for the reasons above, but max_dropped_fraction is {}; "
      "fix the cause, or raise that limit{}",
      100 * (1 - kept), settings_.max_dropped_fraction, example);
}

void fail_all_malformed(const BrokenRecord& first) {
  throw_invalid("all records are malformed; the first is {}:{}: {}", first.file, first.line, first.problem);
}

}  // namespace troupe::data
