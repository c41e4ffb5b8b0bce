#include "core/auth/claim.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

namespace troupe {
namespace {

constexpr std::array<std::string_view, 4> kClaimKinds = {"user", "job", "store", "link"};
constexpr std::size_t kMaxUserName = 32;
constexpr std::size_t kMaxClaimId = 48;

bool is_name_character(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' || c == '-' || c == '.';
}

}  // namespace

std::optional<Claim> Claim::parse(std::string_view text) {
  std::size_t first = text.find(kClaimSeparator);
  std::size_t last = text.rfind(kClaimSeparator);
  if (first == last) return std::nullopt;
  const auto* kind = std::ranges::find(kClaimKinds, text.substr(0, first));
  if (kind == kClaimKinds.end()) return std::nullopt;
  Claim claim{static_cast<Kind>(kind - kClaimKinds.begin()),
              std::string(text.substr(first + 1, last - first - 1)), std::string(text.substr(last + 1))};
  bool has_valid_user = claim.kind == Kind::link ? claim.user.empty() : bool(check_user_name(claim.user));
  if (!has_valid_user || claim.id.size() > kMaxClaimId || !std::ranges::all_of(claim.id, is_name_character))
    return std::nullopt;
  return claim;
}

std::string Claim::text() const {
  return fmt::format("{1}{0}{2}{0}{3}", kClaimSeparator, kClaimKinds.at(static_cast<std::size_t>(kind)), user,
                     id);
}

Result<void> check_user_name(std::string_view name) {
  if (!name.empty() && name.size() <= kMaxUserName && name.front() != '-' && name.front() != '.' &&
      std::ranges::all_of(name, is_name_character))
    return {};
  return Error(
      ErrorKind::invalid_argument,
      fmt::format("a user name must have 1 to {} lowercase letters, digits, '_', '-' or '.', and must "
                  "not start with '-' or '.', got \"{}\"",
                  kMaxUserName, name.substr(0, 2 * kMaxUserName)));
}

}  // namespace troupe
