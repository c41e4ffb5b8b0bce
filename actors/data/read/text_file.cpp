#include "actors/data/read/text_file.h"

#include <fmt/core.h>

#include <fstream>
#include <utility>

#include "actors/data/read/containers.h"
#include "actors/data/read/formats.h"
#include "actors/data/text/utf8.h"
#include "actors/support/checked.h"

namespace troupe::data {
namespace {

constexpr std::size_t kReadSize = 1 << 16;

void check_parquet_footer(const File& file) {
  std::ifstream in(file.path, std::ios::binary);
  std::string footer(4, 0);
  in.seekg(-4, std::ios::end).read(footer.data(), 4);
  if (footer != "PAR1") reject_file(file.path, "is a truncated or corrupt Parquet file: it has no footer");
}

// Without this check, a failed download named train.parquet would be read as text.
void check_expected_container(const File& file, Format requested, std::optional<Format> found) {
  Format expected = requested;
  if (requested == Format::by_name) {
    std::string name = uncompressed_name(file.path);
    if (found || !(name.ends_with(".parquet") || name.ends_with(".arrow"))) return;
    expected = name.ends_with(".parquet") ? Format::parquet : Format::arrow;
  }
  if (found && found != expected)
    reject_file(file.path, fmt::format("is a {} file, but the format is set to {}", format_name(*found),
                                       format_name(expected)));
  if (!found && expected >= Format::parquet)
    reject_file(file.path, fmt::format("does not start like a file in {} format", format_name(expected)));
}

// Both kinds of files are valid UTF-8, and would give wrong records.
void check_first_line(const File& file, std::string_view head) {
  if (head.substr(0, 2).find('\0') != head.npos)
    reject_file(file.path,
                "is not UTF-8: line 1 has a NUL byte, as UTF-16 does; " + encoding_remedy("utf-16le"));
  std::size_t after_returns = head.find_first_not_of('\r', head.find_first_of("\r\n"));
  if (after_returns != head.npos && head[after_returns] != '\n')
    reject_file(file.path, "has CR line endings, but they must be LF or CRLF; convert it with mac2unix");
}

}  // namespace

TextFile::TextFile(const File& file, const detail::Settings& settings) {
  auto peeked = std::make_unique<PeekedBytes>(open_decompressed(file), kReadSize);
  container_ = detect_container(peeked->head());
  bytes_ = std::move(peeked);
  if (container_) {
    check_expected_container(file, settings.format, container_);
    if (container_ == Format::webdataset) bytes_ = open_webdataset(file, settings, std::move(bytes_));
    if (container_ == Format::wet) bytes_ = open_wet(file, std::move(bytes_));
    if (container_ == Format::parquet && is_local_table()) check_parquet_footer(file);
    return;
  }
  const std::string begin = bytes_->read_up_to(kReadSize);
  // A byte order mark shows that this file is UTF-8, even if the other files of the input are not.
  bool has_bom = text::without_bom(begin).size() < begin.size();
  // A file in UTF-16 would also be valid in an encoding such as Windows-1252, but would give wrong records.
  bool contradicts_encoding = (begin.starts_with("\xFF\xFE") || begin.starts_with("\xFE\xFF")) &&
                              !settings.encoding.contains("16") && !settings.encoding.contains("32");
  bool has_encoding = has_bom || (!settings.encoding.empty() && !contradicts_encoding);
  if (std::string problem = unsupported_format(begin, has_encoding); !problem.empty())
    reject_file(file.path, problem);
  check_expected_container(file, settings.format, container_);
  if (!has_bom && !settings.encoding.empty()) converter_ = checked(text::Converter::open(settings.encoding));
  take(begin, begin_);
  begin_ = std::string(text::without_bom(begin_));
  check_first_line(file, begin_);
}

void TextFile::take(std::string_view bytes, std::string& to) {
  converter_ ? converter_->add(bytes, to) : void(to += bytes);
}

bool TextFile::read(std::string& to) {
  if (!begin_.empty()) {
    to += std::exchange(begin_, {});
    return true;
  }
  // Full reads make the boundaries of the parts independent of how the source delivers its bytes.
  std::string some = bytes_->read_up_to(kReadSize);
  take(some, to);
  return !some.empty() || (converter_ && converter_->finish(to));
}

}  // namespace troupe::data
