#include "actors/data/text/normalize.h"

#include <utf8proc.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <utility>

#include "actors/support/checked.h"

namespace troupe::data {
namespace {

constexpr std::pair<std::string_view, int> kForms[] = {
    {"NFC", UTF8PROC_STABLE | UTF8PROC_COMPOSE},
    {"NFD", UTF8PROC_STABLE | UTF8PROC_DECOMPOSE},
    {"NFKC", UTF8PROC_STABLE | UTF8PROC_COMPOSE | UTF8PROC_COMPAT},
    {"NFKD", UTF8PROC_STABLE | UTF8PROC_DECOMPOSE | UTF8PROC_COMPAT}};

bool is_ascii(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char one) { return static_cast<signed char>(one) >= 0; });
}

// Returns the size of the space character that starts the text, or 0.
std::size_t space_at(std::string_view text) {
  if (text[0] == ' ' || text[0] == '\t' || text[0] == '\v' || text[0] == '\f') return 1;
  if (text.substr(0, 2) == "\u00A0") return 2;
  std::string_view three = text.substr(0, 3);
  if (three >= "\u2000" && three <= "\u200A") return 3;
  return three == "\u202F" || three == "\u3000" ? 3 : 0;
}

std::string without_zero_width_spaces(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    bool is_zero_width = text.starts_with("\u200B") || text.starts_with("\uFEFF");
    if (!is_zero_width) out += text[0];
    text.remove_prefix(is_zero_width ? 3 : 1);
  }
  return out;
}

}  // namespace

bool knows_normal_form(std::string_view name) {
  return std::any_of(std::begin(kForms), std::end(kForms), [&](auto& form) { return form.first == name; });
}

std::string normal_form(std::string_view text, std::string_view name) {
  if (is_ascii(text)) return std::string(text);
  int how = 0;
  for (auto& [known, flags] : kForms)
    if (known == name) how = flags;
  utf8proc_uint8_t* made = nullptr;
  auto size =
      utf8proc_map(reinterpret_cast<const utf8proc_uint8_t*>(text.data()),
                   static_cast<utf8proc_ssize_t>(text.size()), &made, static_cast<utf8proc_option_t>(how));
  std::unique_ptr<utf8proc_uint8_t, void (*)(void*)> owner(made, std::free);
  if (size < 0) throw_invalid("cannot normalize the text: {}", utf8proc_errmsg(size));
  return {reinterpret_cast<const char*>(made), static_cast<std::size_t>(size)};
}

std::string tidy(std::string_view text) {
  std::string whole =
      is_ascii(text) ? std::string(text) : normal_form(without_zero_width_spaces(text), "NFC");
  std::string out;
  out.reserve(whole.size());
  std::size_t lines = 0;  // The line breaks since the last word.
  bool has_space = false;
  for (std::string_view rest = whole; !rest.empty();) {
    if (std::size_t space = space_at(rest); space > 0) {
      has_space = true;
      rest.remove_prefix(space);
    } else if (rest[0] == '\n' || rest[0] == '\r') {
      bool is_one = rest.substr(0, 2) == "\r\n";
      ++lines;
      rest.remove_prefix(is_one ? 2 : 1);
    } else {
      if (!out.empty() && lines > 0) out.append(std::min<std::size_t>(lines, 2), '\n');
      if (!out.empty() && lines == 0 && has_space) out += ' ';
      lines = 0;
      has_space = false;
      out += rest[0];
      rest.remove_prefix(1);
    }
  }
  return out;
}

}  // namespace troupe::data
