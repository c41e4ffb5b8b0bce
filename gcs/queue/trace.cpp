#include "gcs/queue/trace.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <map>

#include "core/text/csv.h"
#include "core/text/encoding.h"
#include "core/text/strings.h"

namespace troupe::gcs {
namespace {

constexpr double kMaxSeconds = 1e12;

constexpr const char* kNeeded[] = {"job_id", "num_gpu", "submit_time", "duration"};

// "Job ID" becomes job_id.
std::string plain_column_name(std::string name) {
  std::ranges::replace_if(name, [](char c) { return c == ' ' || c == '-'; }, '_');
  return text::lowercase(name);
}

class Reader {
 public:
  explicit Reader(std::string file) : file_(std::move(file)) {}

  Result<std::vector<TraceJob>> read(const std::string& text) {
    const char separator = text::csv_separator_for(file_);
    int next_line = 1;
    for (std::size_t begin = 0; begin < text.size() && !error_;) {
      std::size_t end = text::read_csv_row(text, begin, separator, true, cells_);
      std::string_view row = std::string_view(text).substr(begin, end - begin);
      line_ = next_line;
      next_line += static_cast<int>(std::ranges::count(row, '\n'));
      if (end == text.npos || cells_.empty()) fail("the row has an unterminated quote");
      take(row);
      begin = end;
    }
    if (names_.empty()) fail("the file is empty: expected a header row with the column names");
    if (columns_.empty())
      fail(
          "no header row with the columns job_id, num_gpu, submit_time and duration was found; the separator "
          "must be a comma, or a tab in a .tsv file");
    if (!error_ && jobs_.empty())
      fail("the file has no jobs after the header row, which must end with LF or CRLF");
    if (error_) return *error_;
    std::stable_sort(jobs_.begin(), jobs_.end(), [](const TraceJob& a, const TraceJob& b) {
      if (a.submitted != b.submitted) return a.submitted < b.submitted;
      bool numbers = a.name.find_first_not_of("0123456789") == std::string::npos &&
                     b.name.find_first_not_of("0123456789") == std::string::npos;
      if (numbers && a.name.size() != b.name.size()) return a.name.size() < b.name.size();
      return a.name < b.name;
    });
    return std::move(jobs_);
  }

 private:
  void fail(const std::string& what) {
    if (!error_)
      error_ =
          Error(ErrorKind::invalid_argument, file_ + ":" + std::to_string(std::max(1, line_)) + ": " + what);
  }

  void take(std::string_view row) {
    for (std::string& value : cells_) value = std::string(text::trim(value));
    if (std::ranges::all_of(cells_, &std::string::empty)) return;
    if (columns_.empty()) return take_names(row);
    if (cells_ == names_) return;  // Concatenated files repeat the header.
    while (cells_.back().empty()) cells_.pop_back();
    if (cells_.size() > names_.size())
      fail("the row has more cells than the header; quote values that contain a comma");
    TraceJob job;
    job.name = cell("job_id");
    if (std::string name = plain_column_name(job.name); name == "total" || name == "sum")
      fail("a row of totals is not a job; remove it");
    if (job.name.empty()) fail("column job_id is empty");
    job.gpus = number("num_gpu", 1e6);
    job.cpus = number("num_cpu", 1e6);
    job.submitted = milliseconds("submit_time");
    job.duration = milliseconds("duration");
    job.estimate = milliseconds("estimate");
    job.queue = cell("queue");
    double priority = number("priority", 1e9, -1e9);
    if (priority != std::floor(priority))
      fail(fmt::format("column priority: expected an integer, got {}", cell("priority")));
    job.priority = static_cast<std::int32_t>(priority);
    if (job.gpus > 1 && job.gpus != std::floor(job.gpus))
      fail(fmt::format("column num_gpu: expected a fraction below 1 or a whole number, got {}",
                       cell("num_gpu")));
    if (job.gpus == 0 && job.cpus == 0) fail(fmt::format("job {} requests no GPUs and no CPUs", job.name));
    jobs_.push_back(std::move(job));
  }

  // A line that names none of the columns is a title.
  void take_names(std::string_view line) {
    names_ = cells_;
    for (std::size_t i = 0; i < names_.size(); ++i) columns_.emplace(plain_column_name(names_[i]), i);
    auto is_there = [&](const char* name) { return columns_.count(name) != 0; };
    if (std::none_of(std::begin(kNeeded), std::end(kNeeded), is_there)) return columns_.clear();
    for (const char* needed : kNeeded) {
      if (!is_there(needed)) fail(fmt::format("column {} not found in \"{}\"", needed, text::trim(line)));
    }
  }

  std::string cell(const std::string& column) const {
    auto at = columns_.find(column);
    return at == columns_.end() || at->second >= cells_.size() ? "" : cells_[at->second];
  }

  // An empty cell of a column that may be missing is 0.
  double number(const std::string& column, double max, double min = 0) {
    std::string text = cell(column);
    bool needed = column == "num_gpu" || column == "submit_time" || column == "duration";
    if (text.empty() && !needed) return 0;
    double value = 0;
    auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error != std::errc() || end != text.data() + text.size() || !std::isfinite(value)) {
      fail(fmt::format("column {}: expected a number, got \"{}\"", column, text));
    } else if (value < min || value > max) {
      fail(fmt::format("column {}: {} is out of range ({} to {})", column, text, min, max));
    } else {
      return value;
    }
    return 0;
  }

  Time milliseconds(const std::string& column) {
    return static_cast<Time>(std::llround(number(column, kMaxSeconds) * 1000));
  }

  std::string file_;
  int line_ = 0;
  std::map<std::string, std::size_t> columns_;
  std::vector<std::string> names_, cells_;
  std::vector<TraceJob> jobs_;
  std::optional<Error> error_;
};

}  // namespace

Result<std::vector<TraceJob>> read_trace(const std::string& text, const std::string& file) {
  Result<std::string> decoded = text::try_to_utf8(text, file);
  if (!decoded) return decoded.error();
  return Reader(file).read(*decoded);
}

}  // namespace troupe::gcs
