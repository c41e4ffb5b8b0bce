#include "tools/troupe/slurm/columns.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <ctime>

#include "actors/jobs/errors.h"
#include "core/os/process.h"
#include "core/text/strings.h"

namespace troupe::tools::slurm_commands {
namespace {

constexpr std::size_t kDefaultNamedWidth = 20;
constexpr std::size_t kMaxColumnWidth = 10'000;

// Removes the digits at the start of the text, and returns their number.
std::size_t take_width(std::string_view& text) {
  std::size_t width = 0;
  auto parsed = std::from_chars(text.data(), text.data() + text.size(), width);
  if (parsed.ec == std::errc::result_out_of_range || width > kMaxColumnWidth)
    throw jobs::InvalidOption(fmt::format("the width of a column must be at most {}, got {}", kMaxColumnWidth,
                                          text::one_line(std::string(text.data(), parsed.ptr))));
  text.remove_prefix(static_cast<std::size_t>(parsed.ptr - text.data()));
  return width;
}

bool take_character(std::string_view& text, char wanted) {
  if (!text.starts_with(wanted)) return false;
  text.remove_prefix(1);
  return true;
}

}  // namespace

Layout::Layout(Syntax syntax, std::string_view format, std::vector<FieldName> known)
    : syntax_(syntax), known_(std::move(known)) {
  if (syntax == Syntax::letters) {
    read_letters(format);
    return;
  }
  for (const std::string& item : text::split(format, ',')) {
    if (text::trim(item).empty()) continue;
    if (syntax == Syntax::names)
      read_name(item);
    else
      read_accounting_name(text::trim(item));
  }
  if (columns_.empty()) throw jobs::InvalidOption("the format must have at least one field, got none");
}

void Layout::read_letters(std::string_view format) {
  while (!format.empty()) {
    std::string& literal = columns_.empty() ? prefix_ : columns_.back().suffix;
    char first = format.front();
    format.remove_prefix(1);
    if (first != '%' || take_character(format, '%')) {
      literal += first;
      continue;
    }
    Column column;
    column.aligns_right = take_character(format, '.');
    column.fits_values = take_character(format, '#');
    column.width = take_width(format);
    auto field = std::ranges::find(known_, format.empty() ? '%' : format.front(), &FieldName::letter);
    if (field == known_.end() || field->letter == 0 || format.starts_with("all")) {
      std::string letters;
      for (const FieldName& one : known_)
        if (one.letter != 0) letters += fmt::format(" %{}", one.letter);
      throw jobs::InvalidOption(fmt::format("the format has \"%{}\", but the supported fields are{}",
                                            text::one_line(std::string(format), 10), letters));
    }
    format.remove_prefix(1);
    column.field = static_cast<std::size_t>(field - known_.begin());
    columns_.push_back(column);
  }
}

void Layout::read_name(std::string_view item) {
  std::size_t colon = item.find(':');
  Column column{find_field(text::trim(item.substr(0, colon))), kDefaultNamedWidth};
  if (colon != std::string_view::npos) {
    item.remove_prefix(colon + 1);
    column.aligns_right = take_character(item, '.');
    column.width = take_width(item);
    column.suffix = item;
  }
  columns_.push_back(column);
}

void Layout::read_accounting_name(std::string_view item) {
  std::size_t percent = item.find('%');
  std::size_t field = find_field(item.substr(0, percent));
  Column column{field, static_cast<std::size_t>(std::abs(known_[field].width)), known_[field].width > 0,
                false, " "};
  if (percent != std::string_view::npos) {
    item.remove_prefix(percent + 1);
    column.aligns_right = !take_character(item, '-');
    column.width = take_width(item);
  }
  columns_.push_back(column);
}

// Like Slurm, this accepts the beginning of a name.
std::size_t Layout::find_field(std::string_view name) const {
  const std::string wanted = text::lowercase(name);
  auto lowercase_name = [](const FieldName& field) { return text::lowercase(field.name); };
  auto found = std::ranges::find(known_, wanted, lowercase_name);
  if (found == known_.end() && syntax_ == Syntax::accounting && !wanted.empty())
    found = std::ranges::find_if(
        known_, [&](const FieldName& field) { return lowercase_name(field).starts_with(wanted); });
  if (found != known_.end()) return static_cast<std::size_t>(found - known_.begin());
  std::string names;
  for (const FieldName& field : known_) names += fmt::format("{}{}", names.empty() ? "" : ", ", field.name);
  throw jobs::InvalidOption(fmt::format("the format has \"{}\", but the supported fields are {}",
                                        text::one_line(std::string(name)), names));
}

void Layout::separate_with(const std::string& delimiter, bool ends_lines) {
  syntax_ = Syntax::names;
  for (Column& column : columns_) column = {.field = column.field, .suffix = delimiter};
  if (!ends_lines) columns_.back().suffix.clear();
}

bool Layout::has_field(std::string_view name) const {
  return std::ranges::any_of(columns_,
                             [&](const Column& column) { return known_[column.field].name == name; });
}

void Layout::add_line(const std::vector<Column>& columns, const Cells& cells, bool marks_cuts,
                      std::string& to) const {
  to += prefix_;
  for (std::size_t index = 0; index < columns.size(); ++index) {
    const Column& column = columns[index];
    std::string cell = text::one_line(cells[index], std::string::npos);
    if (column.width > 0 && cell.size() > column.width) {
      cell.resize(column.width);
      if (marks_cuts) cell.back() = '+';
    }
    std::size_t padding = std::max(column.width, cell.size()) - cell.size();
    to.append(column.aligns_right ? padding : 0, ' ').append(cell);
    to.append(column.aligns_right ? 0 : padding, ' ').append(column.suffix);
  }
  to += '\n';
}

std::string Layout::text(const std::vector<Cells>& rows, bool has_header) const {
  std::vector<Column> columns = columns_;
  Cells headers;
  Cells rules;
  for (Column& column : columns) {
    const FieldName& field = known_[column.field];
    headers.emplace_back(field.header.empty() ? field.name : field.header);
    rules.emplace_back(column.width, '-');
    if (!column.fits_values) continue;
    column.width = headers.back().size();
    for (const Cells& row : rows) column.width = std::max(column.width, row[headers.size() - 1].size());
  }
  bool is_accounting = syntax_ == Syntax::accounting;
  std::string out;
  if (has_header) add_line(columns, headers, false, out);
  if (has_header && is_accounting) add_line(columns, rules, false, out);
  for (const Cells& row : rows) add_line(columns, row, is_accounting, out);
  return out;
}

std::string short_duration(std::int64_t ms) {
  std::int64_t seconds = ms / 1000;
  if (seconds >= 86'400) return long_duration(ms);
  if (seconds < 3600) return fmt::format("{}:{:02}", seconds / 60, seconds % 60);
  return fmt::format("{}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60);
}

std::string long_duration(std::int64_t ms) {
  std::int64_t seconds = ms / 1000;
  return fmt::format("{}{:02}:{:02}:{:02}", seconds >= 86'400 ? fmt::format("{}-", seconds / 86'400) : "",
                     seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
}

std::string local_time(std::time_t time, const char* format) {
  std::tm parts{};
  char text[64] = "";
  if (::localtime_r(&time, &parts) != nullptr) std::strftime(text, sizeof text, format, &parts);
  return text;
}

std::string date_and_time(std::int64_t unix_ms, const char* if_zero) {
  static const std::string kFormat = environment_value("SLURM_TIME_FORMAT", "standard");
  if (kFormat != "standard" && kFormat.find('%') == std::string::npos)
    throw jobs::InvalidOption("SLURM_TIME_FORMAT: expected standard or a format of strftime, got " +
                              text::one_line(kFormat));
  return unix_ms == 0
             ? if_zero
             : local_time(unix_ms / 1000, kFormat == "standard" ? "%Y-%m-%dT%H:%M:%S" : kFormat.c_str());
}

std::string memory_size(double bytes) {
  auto amount = static_cast<std::int64_t>(std::ceil(bytes / (1 << 20)));
  if (amount == 0) return "0";
  std::string_view units = "MGT";
  for (; amount % 1024 == 0 && units.size() > 1; amount /= 1024) units.remove_prefix(1);
  return fmt::format("{}{}", amount, units.front());
}

std::string trackable_resources(const Resources& of_each, std::uint32_t nodes) {
  std::string out = fmt::format("cpu={:.0f}", std::ceil(of_each.amount("cpu") * nodes));
  if (double gpus = of_each.amount("gpu"); gpus > 0)
    out += fmt::format(",gres/gpu={:.0f}", std::ceil(gpus * nodes));
  if (double memory = of_each.amount("memory"); memory > 0) out += ",mem=" + memory_size(memory * nodes);
  return out + fmt::format(",node={}", nodes);
}

}  // namespace troupe::tools::slurm_commands
