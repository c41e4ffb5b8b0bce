// The users of a cluster, and what each may do with the work of others. Pure; one thread at a time.
//
// An owner is a user's name, or an empty string for the cluster token.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/auth/claim.h"
#include "core/base/ids.h"

namespace troupe::gcs {

inline constexpr const char* kEveryone = "everyone";

enum class Role : std::uint8_t { viewer, user, administrator };  // Mirrors wire::Role.
const char* to_string(Role role);

// Each level includes those before it.
enum class Access : std::uint8_t { none, read, call, own };

struct Share {  // Mirrors wire::Share.
  std::string user;
  JobId job;
  bool allows_calls = false;
};

// The record named kClusterUser has no token. It only holds the shares of the cluster token's jobs.
struct User {
  std::string name;
  Role role = Role::user;
  std::string account = {};
  bool is_revoked = false;
  std::int64_t created = 0;  // Times are Unix milliseconds.
  std::vector<Share> shares = {};
  std::string serial = {};
  std::string old_serial = {};
  std::int64_t old_until = 0;
};

inline std::string name_of_owner(const std::string& owner) { return owner.empty() ? kClusterUser : owner; }

struct Caller {
  Role role = Role::viewer;
  std::string user;  // The owner of what the caller creates.
  JobId job = {};    // It is set if the caller has the token of a job.

  bool has_cluster_token() const { return user.empty(); }
  bool is_administrator() const { return role == Role::administrator; }
  std::string name() const { return name_of_owner(user); }
};

Result<void> check_account_name(const std::string& account);

class UserTable {
 public:
  const std::map<std::string, User>& all() const { return users_; }
  const User* find(const std::string& name) const;
  std::size_t count_active() const;
  bool has_users() const { return users_.size() > users_.count(kClusterUser); }
  void put(const User& user) { users_[user.name] = user; }

  Result<void> check_new(const User& user) const;
  // For the claim of a job, the caller must also check that the job exists.
  std::optional<Caller> identify(const Claim& claim, std::int64_t now) const;
  // `array` is the ID of the array to which the job belongs, if there is one.
  Access access(const Caller& caller, const std::string& owner, JobId job, JobId array = {}) const;

 private:
  std::map<std::string, User> users_;
};

}  // namespace troupe::gcs
