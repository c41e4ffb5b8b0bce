#include "core/text/width.h"

#include <utf8proc.h>

#include <algorithm>

#include "core/text/utf8.h"

namespace troupe::text {
namespace {

std::size_t width_of_character(std::string_view character) {
  if (character.size() == 1) return 1;
  utf8proc_int32_t code = 0;
  ::utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(character.data()), std::ssize(character),
                     &code);
  return static_cast<std::size_t>(::utf8proc_charwidth(code));
}

std::string_view first_character(std::string_view text) {
  return text.substr(0, std::max<std::size_t>(first_character_size(text), 1));
}

}  // namespace

std::size_t display_width(std::string_view text) {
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
