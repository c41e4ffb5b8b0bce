#include "actors/data/tokens/newer_characters.h"

#include <fmt/core.h>
#include <utf8proc.h>

#include <vector>

#include "actors/data/tokens/pattern.h"

namespace troupe::data {
namespace {

std::vector<utf8proc_int32_t> find_newer_characters() {
  constexpr utf8proc_int32_t kEndOfLetters = 0x40000;  // The later planes have no letters or numbers.
  std::string assigned;
  for (utf8proc_int32_t character = 0x80; character < kEndOfLetters; ++character) {
    auto category = ::utf8proc_category(character);
    if (category == UTF8PROC_CATEGORY_CN || category == UTF8PROC_CATEGORY_CS) continue;
    utf8proc_uint8_t bytes[4];
    assigned.append(bytes, bytes + ::utf8proc_encode_char(character, bytes));
  }
  std::vector<utf8proc_int32_t> found;
  const Pattern unassigned("\\p{Cn}");
  for (auto match = unassigned.next(assigned, 0); match.begin < match.end;
       match = unassigned.next(assigned, match.end))
    ::utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(&assigned[match.begin]),
                       static_cast<utf8proc_ssize_t>(match.end - match.begin), &found.emplace_back());
  return found;
}

}  // namespace

std::string newer_characters(std::string_view category) {
  if (category.empty() || category == "Cn") return {};
  static const std::vector<utf8proc_int32_t> all = find_newer_characters();
  auto belongs = [&](std::size_t i) {
    return std::string_view(::utf8proc_category_string(all[i])).starts_with(category);
  };
  std::string ranges;
  for (std::size_t first = 0; first < all.size(); ++first) {
    if (!belongs(first)) continue;
    std::size_t last = first;
    while (last + 1 < all.size() && all[last + 1] == all[last] + 1 && belongs(last + 1)) ++last;
    ranges += fmt::format("\\x{{{:X}}}-\\x{{{:X}}}", all[first], all[last]);
    first = last;
  }
  return ranges;
}

}  // namespace troupe::data
