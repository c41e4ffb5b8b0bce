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

std::string_view without_bom(std::string_view text) {
  constexpr std::string_view kBom = "\xEF\xBB\xBF";
  return text.substr(text.starts_with(kBom) ? kBom.size() : 0);
}

Result<std::string> try_to_utf8(std::string_view bytes, std::string_view file) {
  std::size_t valid = std::min(valid_utf8_prefix(bytes), bytes.find('\0'));
  if (valid == bytes.size()) return std::string(without_bom(bytes));
  return Error(ErrorKind::invalid_argument,
               fmt::format("{}:{}: expected UTF-8 text, got the byte 0x{:02X}; save the file as UTF-8", file,
                           std::ranges::count(bytes.substr(0, valid), '\n') + 1,
                           static_cast<unsigned>(static_cast<unsigned char>(bytes[valid]))));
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
