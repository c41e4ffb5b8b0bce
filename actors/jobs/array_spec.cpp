#include "actors/jobs/array_spec.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>

namespace troupe::jobs {
namespace {

constexpr std::size_t kMaxArraySize = 50'000;

bool consume_char(std::string_view& rest, char wanted) {
  if (!rest.starts_with(wanted)) return false;
  rest.remove_prefix(1);
  return true;
}

bool consume_number(std::string_view& rest, std::uint32_t& number) {
  auto [end, error] = std::from_chars(rest.data(), rest.data() + rest.size(), number);
  rest.remove_prefix(static_cast<std::size_t>(end - rest.data()));
  return error == std::errc();
}

}  // namespace

Result<ArraySpec> parse_array_spec(std::string_view input) {
  auto expected = [&](std::string_view what) {
    return Error(ErrorKind::invalid_argument, fmt::format("expected {}, got \"{}\"", what, input));
  };
  constexpr std::string_view kSyntax =
      "indexes such as 0-99, 1,3,5 or 0-10:2, and optionally a limit such as %8";
  ArraySpec array;
  std::string_view rest = input;
  do {
    std::uint32_t first = 0;
    if (!consume_number(rest, first)) return expected(kSyntax);
    std::uint32_t last = first;
    std::uint32_t step = 1;
    if (consume_char(rest, '-')) {
      if (!consume_number(rest, last)) return expected(kSyntax);
      if (consume_char(rest, ':') && !consume_number(rest, step)) return expected(kSyntax);
    }
    if (last < first || step == 0) return expected("an ascending range with a step of at least 1");
    for (std::uint64_t index = first; index <= last; index += step) {
      if (array.indexes.size() == kMaxArraySize)
        return expected(fmt::format("at most {} indexes", kMaxArraySize));
      array.indexes.push_back(static_cast<std::uint32_t>(index));
    }
  } while (consume_char(rest, ','));
  if (consume_char(rest, '%') && (!consume_number(rest, array.limit) || array.limit == 0))
    return expected("a limit of at least 1 after %");
  if (!rest.empty()) return expected(kSyntax);
  std::ranges::sort(array.indexes);
  if (std::ranges::adjacent_find(array.indexes) != array.indexes.end())
    return expected("each index only once");
  return array;
}

}  // namespace troupe::jobs
