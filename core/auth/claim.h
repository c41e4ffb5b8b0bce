// A claim says whose token a derived token is (token.h). Its text is "KIND~USER~ID". Pure and thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/error.h"

namespace troupe {

inline constexpr char kClaimSeparator = '~';
// Stands for the holders of the cluster token where a user name is needed.
inline constexpr const char* kClusterUser = "admin";

struct Claim {
  enum class Kind : std::uint8_t {
    user,   // A person. The ID is the serial number of the token.
    job,    // The processes of a job. The ID is "JOB-START_TIME".
    store,  // The object stores of a user. Only node agents derive this token.
    link    // The callers of one worker process, whose number starts the ID.
  };

  Kind kind = Kind::user;
  std::string user;
  std::string id;

  static std::optional<Claim> parse(std::string_view text);
  static Claim of_store(const std::string& user) { return {Kind::store, user, ""}; }
  // The callers of another user have their own claim, because the worker must not let them name the objects
  // in its store.
  static Claim of_link(std::uint64_t process, bool is_foreign) {
    return {Kind::link, "", std::to_string(process) + (is_foreign ? "-foreign" : "")};
  }
  std::string text() const;
};

// A valid name is also safe as a file name.
Result<void> check_user_name(std::string_view name);

}  // namespace troupe
