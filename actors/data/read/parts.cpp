#include "actors/data/read/parts.h"

#include <fmt/core.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <utility>

#include "actors/data/read/formats.h"
#include "actors/support/checked.h"
#include "troupe/text.h"

namespace troupe::data {

Parts::Parts(const File& file, const detail::Settings& settings)
    : path_(file.path), file_(file, settings), layout_(detect_layout(path_, file_.head(), settings)) {
  layout_.partition = file.partition;
  if (file_.container()) layout_.format = Format::json_lines;
  if (!settings.field.empty()) {
    if (stored_format() != Format::json_lines)
      throw_invalid("the option field requires JSON, but {} is a {} file", path_,
                    format_name(stored_format()));
    member_.emplace(path_, settings.field);
  }
  if (member_ || (layout_.format == Format::json_lines && is_json_document(file_.head())))
    flattener_.emplace(path_);
}

void Parts::check_header() const {
  Layout layout = layout_;
  std::string_view head = file_.head();
  if (layout.format == Format::csv && lines_in(head) > kMaxHeaderRow)
    (void)parse_header(head.substr(0, head.rfind('\n') + 1), layout);
}

std::size_t Parts::parse_header(std::string_view text, Layout& layout) const {
  try {
    if (layout.names.empty())
      return layout.has_fields ? read_any_header(text, layout) : read_header(text, layout);
    apply_column_names(text, layout);
    return 0;
  } catch (const InvalidArgument& error) {
    throw_invalid(path_ + " " + error.error().message);
  }
}

bool Parts::read_more() {
  if (!flattener_) return file_.read(text_);
  std::string more;
  bool has_more = file_.read(more);
  flattener_->add(member_ ? member_->add(more) : more, text_);
  if (!has_more && member_) member_->finish();
  if (!has_more) flattener_->finish();
  return has_more;
}

bool Parts::has_free_lines() const {
  bool is_by_line =
      layout_.format == Format::json_lines || (layout_.format == Format::text && layout_.unit == Unit::line);
  return is_by_line && file_.is_plain() && !flattener_;
}

// Skips the rest of an oversized record, and returns the number of skipped lines.
std::uint64_t Parts::skip() {
  Unit unit = layout_.format == Format::text ? layout_.unit : Unit::line;
  std::uint64_t lines = 0;
  std::size_t at = 0;
  for (; skips_ && text_.find('\n', at) != text_.npos; ++lines) {
    bool is_empty = is_blank(next_line(text_, at));
    skips_ = unit == Unit::document || (unit == Unit::paragraph && (is_in_line_ || !is_empty));
    is_in_line_ = false;
  }
  if (skips_) is_in_line_ |= !is_blank(std::string_view(text_).substr(at));
  text_.erase(0, skips_ ? text_.size() : at);
  return lines;
}

Part Parts::next() {
  Part out{{}, layout_, 0, false};
  std::size_t enough = kPart, end = 0;
  while (end == 0 && !has_ended_) {
    has_ended_ = !read_more();
    if (skips_) out.lines_before += skip();
    if (has_ended_ || text_.size() < enough) continue;
    end = end_of_records(text_, layout_);
    if (end == 0 && text_.size() > kMaxRecordBytes) {
      // each_record() reports this record. An unterminated quote costs only one line.
      end = layout_.format == Format::csv ? end_of_open_row(text_, 0, layout_) : text_.size();
      skips_ = layout_.format != Format::csv;
      is_in_line_ = !is_blank(std::string_view(text_).substr(text_.rfind('\n') + 1));
    }
    enough = text_.size() + text_.size() / 2;
  }
  if (end == 0) end = text_.size();
  out.text = text_.substr(0, end);
  text_.erase(0, end);
  out.read = file_.position();
  out.is_last = has_ended_ && text_.empty();
  if (layout_.format != Format::csv || std::exchange(has_begun_, true) || is_blank(out.text)) return out;
  std::size_t header = parse_header(out.text, layout_);
  out.lines_before = lines_in(std::string_view(out.text).substr(0, header));
  if (layout_.has_fields && out.lines_before > 1)
    out.warnings.push_back(
        fmt::format("data: skipping the title of {}; its header is line {}", path_, out.lines_before));
  out.text.erase(0, header);
  out.layout = layout_;
  return out;
}

std::string read_lines(const std::string& path, std::uint64_t begin, std::uint64_t end) {
  std::ifstream in(path, std::ios::binary);
  // The preceding byte shows whether a line starts exactly at `begin`.
  std::uint64_t from = begin == 0 ? 0 : begin - 1;
  char some[1 << 14];
  std::string text;
  text.reserve(end - from + sizeof some);  // Leaves space for the rest of the last line.
  text.resize(end - from);
  in.seekg(static_cast<std::streamoff>(from));
  in.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (in.bad() || !in.is_open()) throw_failure(system_error(errno, "cannot read " + path));
  if (static_cast<std::size_t>(in.gcount()) < text.size())
    throw_invalid(
        "{} shrank while it was being read; all nodes must "
        "see the same file, and it must not be modified",
        path);
  if (begin == 0) {
    text.erase(0, text.size() - text::without_bom(text).size());
  } else {
    std::size_t first = text.find('\n');
    if (first == text.npos || from + first + 1 >= end) return {};
    text.erase(0, first + 1);
  }
  std::size_t last = text.rfind('\n') + 1;
  while (!text.empty() && text.back() != '\n' && text.size() - last <= kMaxRecordBytes && in) {
    in.read(some, sizeof some);
    std::string_view more(some, static_cast<std::size_t>(in.gcount()));
    std::size_t rest = more.find('\n');
    text += more.substr(0, rest == more.npos ? rest : rest + 1);
  }
  return text;
}

}  // namespace troupe::data
