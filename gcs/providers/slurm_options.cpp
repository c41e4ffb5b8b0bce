#include "gcs/providers/slurm_options.h"

#include <fmt/core.h>
#include <strings.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <initializer_list>
#include <optional>
#include <string_view>

namespace troupe::gcs {
namespace {

// These short options of sbatch take no value, so another option can follow them in the same word.
constexpr const char* kShortSwitches = "HOQsvW";

std::optional<std::string> last_option(const std::vector<std::string>& words, char letter,
                                       std::initializer_list<std::string_view> long_names) {
  std::optional<std::string> value;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    std::size_t start = std::string::npos;  // Where the value starts, if it is part of this word.
    if (word.starts_with("--")) {
      std::size_t equals = word.find('=');
      std::string_view name = std::string_view(word).substr(0, equals);
      if (std::find(long_names.begin(), long_names.end(), name) == long_names.end()) continue;
      if (equals != std::string::npos) start = equals + 1;
    } else {
      std::size_t at = word.find_first_not_of(kShortSwitches, 1);
      if (!word.starts_with('-') || at == std::string::npos || word[at] != letter) continue;
      if (at + 1 < word.size()) start = at + 1;
    }
    if (start != std::string::npos)
      value = word.substr(start);
    else if (i + 1 < words.size())
      value = words[++i];
  }
  return value;
}

std::vector<std::string> split_at(const std::string& text, char separator) {
  std::vector<std::string> parts(1);
  for (char c : text) {
    if (c == separator)
      parts.emplace_back();
    else
      parts.back() += c;
  }
  return parts;
}

// The forms are M, M:S, H:M:S, D-H, D-H:M and D-H:M:S.
std::optional<std::int64_t> seconds_of_slurm_time(std::string text) {
  constexpr std::array<std::int64_t, 4> kUnits = {86'400, 3'600, 60, 1};
  std::size_t dash = text.find('-');
  bool has_days = dash != std::string::npos;
  if (has_days && text.find(':') < dash) return std::nullopt;
  if (has_days) text[dash] = ':';
  std::vector<std::string> parts = split_at(text, ':');
  if (parts.size() > (has_days ? 4U : 3U)) return std::nullopt;
  std::size_t unit = 0;
  if (!has_days) unit = parts.size() == 3 ? 1 : 2;
  std::int64_t seconds = 0;
  for (const std::string& part : parts) {
    std::uint32_t number = 0;
    const char* end = part.data() + part.size();
    std::from_chars_result parsed = std::from_chars(part.data(), end, number);
    if (parsed.ec != std::errc() || parsed.ptr != end) return std::nullopt;
    seconds += kUnits.at(unit++) * number;
  }
  return seconds;
}

}  // namespace

Result<std::int64_t> slurm_time_limit(const NodeType& type) {
  auto setting = type.settings.find("time");
  std::string text = last_option(type.options, 't', {"--time"})
                         .value_or(setting == type.settings.end() ? "0" : setting->second);
  for (const char* unlimited : {"-1", "infinite", "unlimited"}) {
    if (::strcasecmp(text.c_str(), unlimited) == 0) return std::int64_t{0};
  }
  std::optional<std::int64_t> seconds = seconds_of_slurm_time(text);
  if (!seconds)
    return Error(
        ErrorKind::invalid_argument,
        fmt::format("--time must be MINUTES, MM:SS, HH:MM:SS, D-HH, D-HH:MM, D-HH:MM:SS or UNLIMITED, "
                    "got \"{}\"",
                    text));
  return (*seconds + 59) / 60 * 60;
}

std::set<std::string> slurm_clusters(const std::vector<NodeType>& types, const std::string& fallback) {
  std::set<std::string> clusters;
  for (const NodeType& type : types) {
    if (type.engine != "slurm") continue;
    std::string list = last_option(type.options, 'M', {"--clusters", "--cluster"}).value_or(fallback);
    for (std::string& name : split_at(list, ',')) clusters.insert(std::move(name));
  }
  if (clusters.empty()) clusters.insert("");
  return clusters;
}

}  // namespace troupe::gcs
