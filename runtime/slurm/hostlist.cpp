#include "runtime/slurm/hostlist.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <span>

#include "core/text/strings.h"

namespace troupe::slurm {
namespace {

constexpr std::size_t kMaxHosts = 100'000;
constexpr std::size_t kMaxHostBytes = 255;
constexpr std::size_t kMaxDigits = 9;

std::optional<std::uint32_t> host_number(const std::string& digits) {
  if (!text::is_digits(digits) || digits.size() > kMaxDigits) return std::nullopt;
  return static_cast<std::uint32_t>(std::stoul(digits));
}

// Returns nothing if the text between the brackets is invalid.
std::vector<std::string> expand_ranges(std::string_view ranges) {
  std::vector<std::string> numbers;
  for (const std::string& range : text::split(ranges, ',')) {
    std::size_t dash = range.find('-');
    std::string start = range.substr(0, dash);
    auto first = host_number(start);
    auto last = dash == std::string::npos ? first : host_number(range.substr(dash + 1));
    if (!first || !last || *last < *first || numbers.size() + (*last - *first) >= kMaxHosts) return {};
    for (std::uint32_t number = *first; number <= *last; ++number)
      numbers.push_back(fmt::format("{:0{}}", number, start.size()));
  }
  return numbers;
}

std::size_t longest_of(const std::vector<std::string>& names) {
  return std::ranges::max_element(names, {}, [](const std::string& name) { return name.size(); })->size();
}

// Consumes one item of the list. Returns nothing if it is invalid.
std::vector<std::string> expand_item(std::string_view& rest) {
  std::vector<std::string> names = {""};
  while (!rest.empty() && rest.front() != ',' && rest.front() != ' ') {
    bool is_range = rest.front() == '[';
    std::size_t end = is_range ? rest.find(']') : std::min(rest.find_first_of("[], "), rest.size());
    if (end == 0 || end == std::string_view::npos) return {};
    std::vector<std::string> parts =
        is_range ? expand_ranges(rest.substr(1, end - 1)) : std::vector{std::string(rest.substr(0, end))};
    rest.remove_prefix(is_range ? end + 1 : end);
    if (parts.empty() || names.size() * parts.size() > kMaxHosts ||
        longest_of(names) + longest_of(parts) > kMaxHostBytes)
      return {};
    std::vector<std::string> longer;
    for (const std::string& name : names)
      for (const std::string& part : parts) longer.push_back(name + part);
    names = std::move(longer);
  }
  return names;
}

struct NumberedName {
  std::string prefix;
  std::string digits;  // It is empty if the name does not end in a number.
};

NumberedName split_number(const std::string& name) {
  std::size_t start = name.find_last_not_of("0123456789") + 1;
  if (name.size() - start > kMaxDigits) return {name, ""};
  return {name.substr(0, start), name.substr(start)};
}

std::string compress_numbers(std::span<const NumberedName> names) {
  std::string out;
  while (!names.empty()) {
    const std::string& start = names.front().digits;
    std::size_t count = 1;
    while (count < names.size() &&
           names[count].digits == fmt::format("{:0{}}", std::stoul(start) + count, start.size()))
      ++count;
    out += (out.empty() ? "" : ",") + start + (count > 1 ? "-" + names[count - 1].digits : "");
    names = names.subspan(count);
  }
  return out;
}

}  // namespace

Result<std::vector<std::string>> expand_hostlist(std::string_view list) {
  std::vector<std::string> all;
  for (std::string_view rest = list;;) {
    rest.remove_prefix(std::min(rest.find_first_not_of(", "), rest.size()));
    if (rest.empty()) return all;
    std::vector<std::string> names = expand_item(rest);
    if (names.empty() || all.size() + names.size() > kMaxHosts)
      return Error(ErrorKind::invalid_argument,
                   fmt::format("expected at most {} node names, such as a,b or n[01-04], got \"{}\"",
                               kMaxHosts, list));
    all.insert(all.end(), names.begin(), names.end());
  }
}

std::string compress_hostlist(const std::vector<std::string>& names) {
  std::vector<NumberedName> parts(names.size());
  std::ranges::transform(names, parts.begin(), split_number);
  std::string out;
  for (std::span<const NumberedName> rest = parts; !rest.empty();) {
    const NumberedName& first = rest.front();
    std::size_t count = 1;
    while (count < rest.size() && !first.digits.empty() && !rest[count].digits.empty() &&
           rest[count].prefix == first.prefix)
      ++count;
    out += (out.empty() ? "" : ",") + first.prefix;
    out += count == 1 ? first.digits : "[" + compress_numbers(rest.first(count)) + "]";
    rest = rest.subspan(count);
  }
  return out;
}

Result<std::vector<std::uint32_t>> expand_counts(std::string_view list) {
  std::vector<std::uint32_t> counts;
  for (const std::string& item : text::split(list, ',')) {
    std::size_t open = item.ends_with(')') ? item.find("(x") : std::string::npos;
    auto count = host_number(item.substr(0, open));
    auto times = host_number(open == std::string::npos ? "1" : item.substr(open + 2, item.size() - open - 3));
    if (!count || !times || counts.size() + *times > kMaxHosts)
      return Error(ErrorKind::invalid_argument,
                   fmt::format("expected counts such as 4(x3),2, got \"{}\"", list));
    counts.insert(counts.end(), *times, *count);
  }
  return counts;
}

std::string compress_counts(const std::vector<std::uint32_t>& counts) {
  std::string out;
  for (auto at = counts.begin(); at != counts.end();) {
    auto end = std::find_if(at, counts.end(), [&](std::uint32_t count) { return count != *at; });
    out += fmt::format("{}{}", out.empty() ? "" : ",", *at);
    if (end - at > 1) out += fmt::format("(x{})", end - at);
    at = end;
  }
  return out;
}

}  // namespace troupe::slurm
