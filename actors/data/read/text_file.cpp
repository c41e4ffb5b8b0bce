#include "actors/data/read/text_file.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "actors/data/read/formats.h"
#include "troupe/errors.h"

namespace troupe::data {
namespace {

constexpr std::size_t kSome = 1 << 16;

}  // namespace

TextFile::TextFile(const std::string& path, const std::string& encoding) : bytes_(open_bytes(path)) {
  std::string begin(kSome, 0);
  std::size_t size = 0;
  while (std::size_t more = size < kSome ? bytes_->read(begin.data() + size, kSome - size) : 0) size += more;
  begin.resize(size);
  text::Encoding found = text::detect_encoding(begin);
  bool has_known_encoding = found.bom_size > 0 || !found.name.empty() || !encoding.empty();
  if (std::string problem = unsupported_format(begin, has_known_encoding); !problem.empty())
    throw_failure(Error(ErrorKind::invalid_argument, fmt::format("{} {}", path, problem)));
  if (found.bom_size == 0 && !encoding.empty()) found.name = encoding;
  if (!found.name.empty()) {
    auto converter = text::Converter::open(found.name);
    if (!converter) throw_failure(converter.error());
    converter_ = *std::move(converter);
  }
  take(std::string_view(begin).substr(found.bom_size), begin_);
  std::size_t first_return = begin_.find('\r');
  has_old_lines_ = begin_.find('\n') == begin_.npos && first_return != begin_.npos &&
                   (size < kSome || first_return + 1 < begin_.size());  // or its \n may be still to come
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
  char some[kSome];
  std::size_t size = bytes_->read(some, sizeof some);
  take({some, size}, to);
  return size > 0 || (converter_ && converter_->finish(to));
}

}  // namespace troupe::data
