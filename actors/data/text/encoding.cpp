#include "actors/data/text/encoding.h"

#include <iconv.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <utility>

#include "troupe/errors.h"

namespace troupe::data {
namespace {

constexpr std::pair<std::string_view, const char*> kMarks[] = {{"\xEF\xBB\xBF", ""},
                                                               {{"\xFF\xFE\0\0", 4}, "UTF-32LE"},
                                                               {{"\0\0\xFE\xFF", 4}, "UTF-32BE"},
                                                               {"\xFF\xFE", "UTF-16LE"},
                                                               {"\xFE\xFF", "UTF-16BE"}};
constexpr std::size_t kLook = 4096;

// The bytes of a line's end; those of the second, as a mark may come with the first.
std::size_t unit_of(const std::string& encoding) {
  iconv_t back = ::iconv_open(encoding.c_str(), "UTF-8");
  if (reinterpret_cast<std::intptr_t>(back) == -1) return 1;
  std::size_t unit = 1;
  for (char end : {'\n', '\n'}) {
    char bytes[16], *from = &end, *to = bytes;
    std::size_t left = 1, room = sizeof bytes;
    ::iconv(back, &from, &left, &to, &room);
    unit = std::max<std::size_t>(sizeof bytes - room, 1);
  }
  ::iconv_close(back);
  return unit;
}

}  // namespace

Encoding encoding_of(std::string_view begin) {
  for (auto& [mark, name] : kMarks)
    if (begin.substr(0, mark.size()) == mark) return {name, mark.size()};
  // Without a mark, half of the bytes of UTF-16 are zero in most languages: those before, or those behind.
  std::size_t zeros[2] = {0, 0}, size = std::min(begin.size(), kLook);
  for (std::size_t i = 0; i < size; ++i) zeros[i % 2] += begin[i] == 0 ? 1 : 0;
  if (zeros[1] > size / 8 && zeros[0] < size / 100 + 1) return {"UTF-16LE"};
  if (zeros[0] > size / 8 && zeros[1] < size / 100 + 1) return {"UTF-16BE"};
  return {};
}

Converter::Converter(const std::string& from)
    : state_(::iconv_open("UTF-8", from.c_str())), unit_(unit_of(from)) {
  if (state_ == reinterpret_cast<iconv_t>(-1))  // NOLINT(performance-no-int-to-ptr): iconv's own way
    throw_failure(Error(ErrorKind::invalid_argument,
                        "no encoding is called " + from + ": `iconv --list` shows the names"));
}

Converter::~Converter() { ::iconv_close(state_); }

void Converter::add(std::string_view bytes, std::string& to) {
  rest_ += bytes;
  char* from = rest_.data();
  std::size_t left = rest_.size();
  char buffer[1 << 14];
  while (left > 0) {
    char* out = buffer;
    std::size_t room = sizeof buffer;
    int error = ::iconv(state_, &from, &left, &out, &room) == static_cast<std::size_t>(-1) ? errno : 0;
    to.append(buffer, sizeof buffer - room);
    if (error == EINVAL) break;
    if (error != EILSEQ) continue;
    to += '\xFF';
    // Less than a whole unit would turn all that follows into other characters.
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

}  // namespace troupe::data
