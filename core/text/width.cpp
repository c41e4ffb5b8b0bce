#include "core/text/width.h"

#include <locale.h>
#include <wchar.h>

#include <algorithm>

#include "core/text/utf8.h"

namespace troupe::text {
namespace {

std::size_t width_of_character(std::string_view character) {
  if (character.size() == 1) return 1;
  static const locale_t utf8 = ::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  if (utf8 == nullptr) return 1;
  unsigned code = static_cast<unsigned char>(character[0]) & (0x7fU >> character.size());
  for (char byte : character.substr(1)) code = code << 6 | (static_cast<unsigned char>(byte) & 0x3fU);
  locale_t previous = ::uselocale(utf8);
  int width = ::wcwidth(static_cast<wchar_t>(code));
  ::uselocale(previous);
  return width < 0 ? 1 : static_cast<std::size_t>(width);
}

std::string_view first_character(std::string_view text) {
  return text.substr(0, std::max<std::size_t>(first_character_size(text), 1));
}

}  // namespace

std::size_t display_width(std::string_view text) {
  unsigned char bits = 0;
  for (char byte : text) bits |= static_cast<unsigned char>(byte);
  if (bits < 0x80) return text.size();
  std::size_t width = 0;
  for (; !text.empty(); text.remove_prefix(first_character(text).size()))
    width += width_of_character(first_character(text));
  return width;
}

std::string_view first_columns(std::string_view text, std::size_t columns) {
  std::size_t end = 0;
  for (std::size_t width = 0; end < text.size();) {
    std::string_view character = first_character(text.substr(end));
    width += width_of_character(character);
    if (width > columns) break;
    end += character.size();
  }
  return text.substr(0, end);
}

}  // namespace troupe::text
