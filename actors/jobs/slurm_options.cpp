#include "actors/jobs/slurm_options.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <utility>

#include "actors/jobs/errors.h"
#include "core/text/strings.h"

namespace troupe::jobs {
namespace {

constexpr std::uint32_t kMaxSlurmCount = 1'000'000;

const SlurmOption& find_slurm_option(const std::string& name, std::span<const SlurmOption> known) {
  bool is_long = name.starts_with("--");
  std::vector<const SlurmOption*> matches;
  for (const SlurmOption& option : known) {
    if (is_long ? option.name == name : option.letter != 0 && option.letter == name[1]) return option;
    if (is_long && name.size() > 2 && option.name.starts_with(name)) matches.push_back(&option);
  }
  if (matches.size() == 1) return *matches.front();
  if (matches.empty())
    throw InvalidOption(fmt::format("{} is not an option that Troupe supports; correct or remove it", name));
  throw InvalidOption(
      fmt::format("{} is ambiguous; it could be {} or {}", name, matches[0]->name, matches[1]->name));
}

class OptionReader {
 public:
  OptionReader(const std::vector<std::string>& words, std::span<const SlurmOption> known)
      : rest_(words), known_(known) {}

  SlurmArguments read() {
    while (!rest_.empty() && rest_.front().size() > 1 && rest_.front().starts_with('-')) {
      std::string word = take_word();
      if (word == "--") break;
      if (word.starts_with("--"))
        read_name(word);
      else
        read_letters(word);
    }
    out_.rest.assign(rest_.begin(), rest_.end());
    return std::move(out_);
  }

 private:
  std::string take_word() {
    std::string word = rest_.front();
    rest_ = rest_.subspan(1);
    return word;
  }

  void read_name(const std::string& word) {
    std::size_t equals = word.find('=');
    add(find_slurm_option(word.substr(0, equals), known_),
        equals == std::string::npos ? std::nullopt : std::optional(word.substr(equals + 1)));
  }

  void read_letters(const std::string& word) {
    for (std::size_t at = 1; at < word.size(); ++at) {
      const std::string name{'-', word[at]};
      const SlurmOption& option = find_slurm_option(name, known_);
      if (option.value != SlurmOption::Value::none && at + 1 < word.size())
        return add(option, word.substr(at + 1));
      add(option, std::nullopt);
    }
  }

  void add(const SlurmOption& option, std::optional<std::string> value) {
    if (option.support == SlurmOption::Support::refused)
      throw InvalidOption(fmt::format("{} is not supported; {}", option.name, option.remark));
    if (value && option.value == SlurmOption::Value::none)
      throw InvalidOption(fmt::format("{}: expected no value, got \"{}\"", option.name, *value));
    if (!value && option.value == SlurmOption::Value::required) {
      if (rest_.empty()) throw InvalidOption(fmt::format("{}: expected a value, got nothing", option.name));
      value = take_word();
    }
    if (option.support == SlurmOption::Support::noted)
      out_.notes.push_back(fmt::format("{} has no effect; {}", option.name, option.remark));
    out_.options.push_back({option.name, value.value_or("")});
  }

  std::span<const std::string> rest_;
  std::span<const SlurmOption> known_;
  SlurmArguments out_;
};

}  // namespace

void GivenOption::refuse(std::string_view expected) const {
  throw InvalidOption(fmt::format("{}: expected {}, got \"{}\"", name, expected, text::one_line(value)));
}

std::uint32_t GivenOption::count(std::uint32_t min) const {
  std::uint32_t number = 0;
  auto parsed = std::from_chars(value.data(), value.data() + value.size(), number);
  if (!text::is_digits(value) || parsed.ec != std::errc() || number < min || number > kMaxSlurmCount)
    refuse(fmt::format("an integer from {} to {}", min, kMaxSlurmCount));
  return number;
}

double GivenOption::megabytes() const {
  std::uint32_t number = 0;
  auto parsed = std::from_chars(value.data(), value.data() + value.size(), number);
  std::string unit = text::lowercase(std::string_view(parsed.ptr, value.data() + value.size()));
  if (unit.empty()) unit = "m";
  std::size_t power = std::string_view("kmgt").find(unit.front());
  if (parsed.ec != std::errc() || power == std::string_view::npos ||
      !text::is_one_of(unit.substr(1), {"", "b"}))
    refuse("a whole number of megabytes, or one with the unit K, M, G or T");
  constexpr double kMegabyte = 1 << 20;
  return std::ceil(number * std::pow(1024.0, static_cast<double>(power) + 1) / kMegabyte) * kMegabyte;
}

SlurmArguments parse_slurm_options(const std::vector<std::string>& words,
                                   std::span<const SlurmOption> known) {
  return OptionReader(words, known).read();
}

std::optional<std::chrono::milliseconds> parse_slurm_time(const GivenOption& option) {
  if (text::is_one_of(text::lowercase(option.value), {"infinite", "unlimited", "-1"})) return std::nullopt;
  std::size_t dash = option.value.find('-');
  bool has_days = dash != std::string::npos;
  std::vector<std::string> fields = text::split(option.value.substr(has_days ? dash + 1 : 0), ':');
  std::string days = has_days ? option.value.substr(0, dash) : "0";
  auto is_number = [](const std::string& field) { return text::is_digits(field) && field.size() <= 8; };
  if (fields.empty() || fields.size() > 3 || !is_number(days) || !std::ranges::all_of(fields, is_number))
    option.refuse("MINUTES, MM:SS, HH:MM:SS, DAYS-HH, DAYS-HH:MM or DAYS-HH:MM:SS");
  std::int64_t seconds = std::stoll(days) * 86'400;
  std::int64_t unit = has_days || fields.size() == 3 ? 3600 : 60;
  for (const std::string& field : fields) seconds += std::stoll(field) * std::exchange(unit, unit / 60);
  if (seconds == 0) return std::nullopt;
  return std::chrono::seconds(seconds);
}

std::int32_t parse_slurm_integer(const GivenOption& option) {
  std::int32_t number = 0;
  const char* end = option.value.data() + option.value.size();
  auto parsed = std::from_chars(option.value.data(), end, number);
  if (parsed.ec != std::errc() || parsed.ptr != end || number == INT32_MIN) option.refuse("an integer");
  return number;
}

int find_signal(std::string_view name) {
  std::string wanted = text::lowercase(name);
  for (int number = 1; number < NSIG; ++number) {
    const char* abbreviation = ::sigabbrev_np(number);
    std::string known = abbreviation == nullptr ? "" : text::lowercase(abbreviation);
    if (wanted == std::to_string(number) || (!known.empty() && (wanted == known || wanted == "sig" + known)))
      return number;
  }
  return 0;
}

GpuCount parse_gpu_count(const GivenOption& option) {
  std::size_t colon = option.value.rfind(':');
  if (option.value.find(',') != std::string::npos) option.refuse("GPUs of one type, such as 2 or a100:2");
  if (colon == std::string::npos) return {option.count(0)};
  return {GivenOption{option.name, option.value.substr(colon + 1)}.count(0), option.value.substr(0, colon)};
}

std::vector<GenericResource> parse_generic_resources(const GivenOption& option) {
  std::vector<GenericResource> resources;
  if (text::lowercase(option.value) == "none") return resources;
  for (const std::string& item : text::split(option.value, ',')) {
    std::vector<std::string> parts = text::split(item, ':');
    GenericResource resource{parts.empty() ? "" : parts.front(), {1}};
    if (parts.size() == 3 || (parts.size() == 2 && text::is_digits(parts.back()))) {
      resource.amount.count = GivenOption{option.name, parts.back()}.count(0);
      parts.pop_back();
    }
    if (parts.size() == 2) resource.amount.type = parts.back();
    if (resource.name.empty() || parts.size() > 2 || (parts.size() == 2 && resource.name != "gpu") ||
        std::ranges::count(resources, resource.name, &GenericResource::name) > 0)
      option.refuse("distinct resources such as gpu:2, gpu:a100:2 or NAME:COUNT");
    resources.push_back(resource);
  }
  return resources;
}

ExportedVariables parse_export(const GivenOption& option) {
  ExportedVariables exported{false};
  for (const std::string& item : text::split(option.value, ',')) {
    std::string keyword = text::lowercase(item);
    if (item.starts_with('='))
      throw InvalidOption("--export: expected ALL, NONE, NAME or NAME=VALUE, got an empty name");
    if (keyword == "all") {
      exported.has_all = true;
    } else if (item.find('=') != std::string::npos) {
      exported.entries.push_back(item);
    } else if (const char* value = std::getenv(item.c_str()); value != nullptr && keyword != "none") {
      exported.entries.push_back(item + "=" + value);
    }
  }
  return exported;
}

bool is_cyclic_distribution(const GivenOption& option) {
  // The later fields order the tasks within a node, whose CPUs Troupe assigns in blocks.
  if (!text::is_one_of(option.value, {"block", "block:block", "block:block:block", "cyclic", "cyclic:block"}))
    option.refuse("block or cyclic, optionally followed by :block");
  return option.value.starts_with("cyclic");
}

std::vector<FilePatternPart> split_file_pattern(std::string_view pattern) {
  constexpr std::size_t kMaxWidth = 10;
  std::vector<FilePatternPart> parts;
  bool is_literal = pattern.find('\\') != std::string_view::npos;
  for (std::size_t at = 0; at < pattern.size(); ++at) {
    std::size_t last = pattern.find_first_not_of("0123456789", at + 1);
    if (!is_literal && pattern[at] == '%' && last != std::string_view::npos &&
        std::string_view("AaJjNnstux").find(pattern[last]) != std::string_view::npos) {
      std::size_t width = 0;
      std::from_chars(pattern.data() + at + 1, pattern.data() + last, width);
      parts.push_back({"", pattern[last], std::min(width, kMaxWidth)});
      at = last;
    } else if (pattern[at] != '\\') {
      if (parts.empty() || parts.back().text.empty()) parts.emplace_back();
      parts.back().text += pattern[at];
      if (!is_literal && pattern.substr(at).starts_with("%%")) ++at;
    }
  }
  return parts;
}

}  // namespace troupe::jobs
