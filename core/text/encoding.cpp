#include "core/text/encoding.h"

#include <fmt/core.h>
#include <iconv.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <utility>

#include "core/text/utf8.h"

namespace troupe::text {
namespace {

constexpr std::pair<std::string_view, const char*> kBoms[] = {{"\xEF\xBB\xBF", ""},
                                                              {{"\xFF\xFE\0\0", 4}, "UTF-32LE"},
                                                              {{"\0\0\xFE\xFF", 4}, "UTF-32BE"},
                                                              {"\xFF\xFE", "UTF-16LE"},
                                                              {"\xFE\xFF", "UTF-16BE"}};
constexpr std::size_t kSampleBytes = 4096;

// Returns the size of an encoded newline. It measures the second newline, because a BOM may precede the
// first.
std::size_t unit_of(const std::string& encoding) {
  iconv_t back = ::iconv_open(encoding.c_str(), "UTF-8");
  if (reinterpret_cast<std::intptr_t>(back) == -1) return 1;
  std::size_t unit = 1;
  for (char end : {'\n', '\n'}) {
    char bytes[16], *from = &end, *to = bytes;
    std::size_t left = 1, capacity = sizeof bytes;
    ::iconv(back, &from, &left, &to, &capacity);
    unit = std::max<std::size_t>(sizeof bytes - capacity, 1);
  }
  ::iconv_close(back);
  return unit;
}

}  // namespace

Encoding detect_encoding(std::string_view start) {
  for (auto& [bom, name] : kBoms)
    if (start.substr(0, bom.size()) == bom) return {name, bom.size()};
  // Without a BOM, either the even or the odd bytes of UTF-16 are mostly zero in Latin scripts.
  std::size_t zeros[2] = {0, 0}, size = std::min(start.size(), kSampleBytes);
  for (std::size_t i = 0; i < size; ++i) zeros[i % 2] += start[i] == 0 ? 1 : 0;
  if (zeros[1] > size / 8 && zeros[0] < size / 100 + 1) return {"UTF-16LE"};
  if (zeros[0] > size / 8 && zeros[1] < size / 100 + 1) return {"UTF-16BE"};
  return {};
}

std::string to_utf8(std::string_view bytes) {
  Encoding encoding = detect_encoding(bytes);
  bytes.remove_prefix(encoding.bom_size);
  if (encoding.name.empty() && is_utf8(bytes)) return std::string(bytes);
  auto converter = Converter::open(encoding.name.empty() ? "WINDOWS-1252" : encoding.name);
  if (!converter)
    return std::string(bytes);  // The C library lacks its converters; the reader reports the bytes.
  std::string converted;
  (*converter)->add(bytes, converted);
  (*converter)->finish(converted);
  return converted;
}

Result<std::unique_ptr<Converter>> Converter::open(const std::string& encoding) {
  iconv_t state = ::iconv_open("UTF-8", encoding.c_str());
  if (reinterpret_cast<std::intptr_t>(state) == -1) {
    return Error(ErrorKind::invalid_argument,
                 fmt::format("unknown encoding \"{}\"; `iconv --list` prints the valid names", encoding));
  }
  return std::unique_ptr<Converter>(new Converter(state, unit_of(encoding)));
}

Converter::~Converter() { ::iconv_close(state_); }

void Converter::add(std::string_view bytes, std::string& to) {
  rest_ += bytes;
  char* from = rest_.data();
  std::size_t left = rest_.size();
  char buffer[1 << 14];
  while (left > 0) {
    char* out = buffer;
    std::size_t capacity = sizeof buffer;
    int error = ::iconv(state_, &from, &left, &out, &capacity) == static_cast<std::size_t>(-1) ? errno : 0;
    to.append(buffer, sizeof buffer - capacity);
    if (error == EINVAL) break;
    if (error != EILSEQ) continue;
    to += '\xFF';
    // Skipping less than a code unit would misalign all following characters.
    std::size_t wrong = std::min(unit_, left);
    from += wrong;
    left -= wrong;
  }
  rest_.erase(0, rest_.size() - left);
}

bool Converter::finish(std::string& to) {
  if (std::exchange(rest_, {}).empty()) return false;
  to += '\xFF';
  return true;
}

}  // namespace troupe::text
