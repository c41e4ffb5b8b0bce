#include "core/text/utf8.h"

#include <utf8proc.h>

#include <algorithm>

namespace troupe::text {

std::size_t first_character_size(std::string_view input) {
  utf8proc_int32_t character = 0;
  auto size = ::utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(input.data()), std::ssize(input),
                                 &character);
  return static_cast<std::size_t>(std::max<utf8proc_ssize_t>(size, 0));
}

std::size_t valid_utf8_prefix(std::string_view input) {
  std::size_t valid = 0;
  while (std::size_t size = first_character_size(input.substr(valid))) valid += size;
  return valid;
}

}  // namespace troupe::text
