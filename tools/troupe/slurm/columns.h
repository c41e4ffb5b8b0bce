// The output formats of squeue, sinfo and sacct, and the notations of their values.
//
// Thread: any. Times are in this machine's time zone. Errors: InvalidOption for an unsupported format.
#pragma once

#include <cstdint>
#include <ctime>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/resources.h"

namespace troupe::tools::slurm_commands {

struct FieldName {
  char letter = 0;          // For --format of squeue and sinfo, or 0.
  std::string_view name;    // For their --Format, and for sacct. Its case does not matter.
  std::string_view header;  // If it is empty, the name is the header.
  int width = 0;            // The default of sacct. A negative width aligns to the left.
};

template <class Row>
struct Field : FieldName {
  std::string (*value)(const Row&) = nullptr;
};

class Layout {
 public:
  enum class Syntax : std::uint8_t {
    letters,     // "%.18i %j". The width # fits all values.
    names,       // "jobid:.18,name"
    accounting,  // "JobID%-18,JobName"
  };

  Layout(Syntax syntax, std::string_view format, std::vector<FieldName> known);
  template <class Row, std::size_t N>
  Layout(Syntax syntax, std::string_view format, const Field<Row> (&known)[N])
      : Layout(syntax, format, std::vector<FieldName>(std::begin(known), std::end(known))) {}

  // Separates the values instead of aligning them, as --parsable does.
  void separate_with(const std::string& delimiter, bool ends_lines);
  bool has_field(std::string_view name) const;

  using Cells = std::vector<std::string>;
  template <class Row, std::size_t N>
  Cells cells(const Row& row, const Field<Row> (&known)[N]) const {
    Cells all;
    all.reserve(columns_.size());
    for (const Column& column : columns_) all.push_back(known[column.field].value(row));
    return all;
  }

  // Control characters in the cells become spaces.
  std::string text(const std::vector<Cells>& rows, bool has_header) const;

 private:
  struct Column {
    std::size_t field = 0;
    std::size_t width = 0;  // With 0, the value is neither padded nor cut.
    bool aligns_right = false, fits_values = false;
    std::string suffix = {};
  };

  void read_letters(std::string_view format);
  void read_name(std::string_view item);
  void read_accounting_name(std::string_view item);
  std::size_t find_field(std::string_view name) const;
  void add_line(const std::vector<Column>& columns, const Cells& cells, bool marks_cuts,
                std::string& to) const;

  Syntax syntax_;
  std::vector<FieldName> known_;
  std::string prefix_;
  std::vector<Column> columns_;
};

std::string short_duration(std::int64_t ms);  // 5:00, 1:05:00 or 2-01:05:00
std::string long_duration(std::int64_t ms);   // 00:05:00 or 2-01:05:00
std::string local_time(std::time_t time, const char* format);
std::string date_and_time(std::int64_t unix_ms, const char* if_zero);  // It follows SLURM_TIME_FORMAT.
// Returns the line that --long prints first.
inline std::string long_listing_title() { return local_time(std::time(nullptr), "%a %b %d %H:%M:%S %Y\n"); }
std::string memory_size(double bytes);  // 500M or 4G
std::string trackable_resources(const Resources& of_each,
                                std::uint32_t nodes);  // cpu=2,gres/gpu=1,mem=4G,node=1
inline std::string or_null(const std::string& text) { return text.empty() ? "(null)" : text; }

}  // namespace troupe::tools::slurm_commands
