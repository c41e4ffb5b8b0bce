// Parses the numeric IDs of Unix accounts and groups. Pure.
#pragma once

#include <sys/types.h>

#include <charconv>
#include <optional>
#include <string_view>

namespace troupe {

inline constexpr auto kNoAccountId = static_cast<uid_t>(-1);

inline std::optional<uid_t> parse_account_id(std::string_view text) {
  uid_t id = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), id);
  if (error != std::errc{} || end != text.data() + text.size() || id == kNoAccountId) return std::nullopt;
  return id;
}

}  // namespace troupe
