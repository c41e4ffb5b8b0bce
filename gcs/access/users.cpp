#include "gcs/access/users.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cstdlib>

#include "core/os/account.h"

namespace troupe::gcs {

const char* to_string(Role role) {
  constexpr std::array kNames = {"viewer", "user", "administrator"};
  return kNames.at(static_cast<std::size_t>(role));
}

Result<void> check_account_name(const std::string& account) {
  constexpr std::size_t kMaxBytes = 256;
  auto is_visible = [](unsigned char c) { return std::isgraph(c) != 0 && c != '/'; };
  std::size_t colon = account.find(':');
  std::optional<uid_t> uid = parse_account_id(std::string_view(account).substr(0, colon));
  bool is_root = account == "root" || uid == 0U;
  bool is_name = !account.starts_with('-') && account.find_first_not_of("0123456789") != std::string::npos;
  bool is_well_formed =
      colon == std::string::npos ? uid || is_name : uid && parse_account_id(account.substr(colon + 1));
  if (is_well_formed && account.size() <= kMaxBytes && std::ranges::all_of(account, is_visible) && !is_root)
    return {};
  return Error(ErrorKind::invalid_argument,
               fmt::format("the account must be the NAME, UID or UID:GID of a Unix account other than root, "
                           "got \"{}\"; set it with --account",
                           account.substr(0, kMaxBytes)));
}

const User* UserTable::find(const std::string& name) const {
  auto found = users_.find(name);
  return found == users_.end() ? nullptr : &found->second;
}

std::size_t UserTable::count_active() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      users_, [](const auto& entry) { return !entry.second.is_revoked && entry.first != kClusterUser; }));
}

Result<void> UserTable::check_new(const User& user) const {
  if (auto valid = check_user_name(user.name); !valid) return valid;
  if (user.name == kClusterUser || user.name == kEveryone)
    return Error(ErrorKind::invalid_argument,
                 fmt::format("the user name {} is reserved; choose another", user.name));
  if (find(user.name) != nullptr)
    return Error(
        ErrorKind::already_exists,
        fmt::format("user {0} already exists; `troupe user rotate {0}` prints a new token", user.name));
  return check_account_name(user.account);
}

std::optional<Caller> UserTable::identify(const Claim& claim, std::int64_t now) const {
  const User* user = find(claim.user);
  if (user == nullptr || user->is_revoked || user->serial.empty()) return std::nullopt;
  if (claim.kind == Claim::Kind::job)
    return Caller{
        std::min(user->role, Role::user), user->name, {std::strtoull(claim.id.c_str(), nullptr, 10)}};
  bool is_valid = claim.id == user->serial || (claim.id == user->old_serial && now < user->old_until);
  if (claim.kind != Claim::Kind::user || !is_valid) return std::nullopt;
  return Caller{user->role, user->name};
}

Access UserTable::access(const Caller& caller, const std::string& owner, JobId job, JobId array) const {
  if (caller.is_administrator() || caller.user == owner) return Access::own;
  const User* user = find(name_of_owner(owner));
  if (user == nullptr) return Access::none;
  Access access = Access::none;
  for (const Share& share : user->shares) {
    if ((share.user == caller.user || share.user == kEveryone) &&
        (!share.job || share.job == job || share.job == array))
      access = std::max(access, share.allows_calls ? Access::call : Access::read);
  }
  return access;
}

}  // namespace troupe::gcs
