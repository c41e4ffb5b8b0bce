#include "actors/data/read/text_file.h"

#include <fmt/core.h>

#include <algorithm>
#include <fstream>
#include <utility>

#include "actors/data/read/containers.h"
#include "actors/data/read/formats.h"
#include "troupe/errors.h"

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
  const std::string& encoding = settings.encoding;
  text::Encoding found = text::detect_encoding(begin);
  bool has_known_encoding = found.bom_size > 0 || !found.name.empty() || !encoding.empty();
  if (std::string problem = unsupported_format(begin, has_known_encoding); !problem.empty())
    reject_file(file.path, problem);
  check_expected_container(file, settings.format, container_);
  if (found.bom_size == 0 && !encoding.empty()) found.name = encoding;
  if (!found.name.empty()) {
    auto converter = text::Converter::open(found.name);
    if (!converter) throw_failure(converter.error());
    converter_ = *std::move(converter);
  }
  take(std::string_view(begin).substr(found.bom_size), begin_);
  std::size_t first_return = begin_.find('\r');
  has_old_lines_ =
      begin_.find('\n') == begin_.npos && first_return != begin_.npos &&
      (begin.size() < kReadSize || first_return + 1 < begin_.size());  // A \n may follow in the next read.
  if (has_old_lines_) std::replace(begin_.begin(), begin_.end(), '\r', '\n');
}

void TextFile::take(std::string_view bytes, std::string& to) {
  std::size_t size = to.size();
  converter_ ? converter_->add(bytes, to) : void(to += bytes);
  if (has_old_lines_) std::replace(to.begin() + static_cast<std::ptrdiff_t>(size), to.end(), '\r', '\n');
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
