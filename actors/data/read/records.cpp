#include "actors/data/read/records.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace troupe::data {
namespace {

template <class F>
void each_line(std::string_view text, F on_record) {
  RawRecord record;  // Its memory is reused for the next record, unless the callback takes it.
  std::uint64_t number = 0;
  for (std::size_t at = 0; at < text.size(); ++number) {
    std::string_view line = next_line(text, at);
    if (is_blank(line)) continue;
    record.text.clear();  // NOLINT(bugprone-use-after-move): all members are reassigned.
    record.text += line;
    record.line = number;
    record.problem.clear();
    on_record(std::move(record));
  }
}

void each_paragraph(std::string_view text, const OnRecord& on_record) {
  std::uint64_t number = 0, first = 0;
  std::string paragraph;
  auto end = [&] {
    if (!paragraph.empty()) on_record({std::exchange(paragraph, {}), first, {}});
  };
  for (std::size_t at = 0; at < text.size(); ++number) {
    std::string_view line = next_line(text, at);
    if (is_blank(line)) {
      end();
      continue;
    }
    if (paragraph.empty()) first = number;
    (paragraph.empty() ? paragraph : paragraph += '\n') += line;
  }
  end();
}

}  // namespace

std::string_view next_line(std::string_view text, std::size_t& at) {
  std::size_t end = std::min(text.find('\n', at), text.size());
  std::string_view line = text.substr(at, end - at);
  at = end + 1;
  if (!line.empty() && line.back() == '\r') line.remove_suffix(1);
  return line;
}

std::string without_returns(std::string text) {
  std::size_t to = std::min(text.find('\r'), text.size());
  for (std::size_t at = to; at < text.size(); ++at)
    if (text[at] != '\r' || text[at + 1] != '\n') text[to++] = text[at];
  text.resize(to);
  return text;
}

std::uint64_t lines_in(std::string_view text) {
  constexpr std::size_t kAtOnce =
      240;  // A constant count whose sum fits in a byte lets compilers vectorize the loop.
  std::uint64_t all = 0;
  for (; text.size() >= kAtOnce; text.remove_prefix(kAtOnce)) {
    std::uint8_t some = 0;
    for (std::size_t i = 0; i < kAtOnce; ++i) some += static_cast<std::uint8_t>(text[i] == '\n');
    all += some;
  }
  return all + static_cast<std::uint64_t>(std::count(text.begin(), text.end(), '\n'));
}

std::size_t end_of_records(std::string_view text, const Layout& layout) {
  if (layout.format == Format::csv) return end_of_rows(text, layout);
  if (layout.format == Format::text && layout.unit == Unit::document) return 0;
  if (layout.format != Format::text || layout.unit == Unit::line) return text.rfind('\n') + 1;
  // A paragraph ends with a blank line, so this finds the last complete blank line.
  for (std::size_t end = text.rfind('\n'); end != text.npos && end > 0;) {
    std::size_t before = text.rfind('\n', end - 1);
    if (before == text.npos) return 0;
    if (is_blank(text.substr(before, end - before))) return end + 1;
    end = before;
  }
  return 0;
}

void each_record(std::string_view text, const Layout& layout, const OnRecord& on_record) {
  auto checked = [&](RawRecord&& record) {
    if (record.text.size() > kMaxRecordBytes) {
      record.problem = fmt::format("the record is larger than {}MiB", kMaxRecordBytes >> 20);
      record.text.resize(80);
    }
    on_record(std::move(record));
  };
  if (layout.format == Format::csv) return each_row(text, layout, checked);
  if (layout.format == Format::json_lines) return each_json_line(text, layout, checked);
  if (layout.unit == Unit::line) return each_line(text, checked);
  if (layout.unit == Unit::paragraph) return each_paragraph(text, checked);
  if (!is_blank(text)) checked({without_returns(std::string(text)), 0, {}});
}

}  // namespace troupe::data
