#include "tools/dashboard/trial_log.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>

#include <algorithm>

#include "actors/sweep/storage/directory.h"
#include "core/os/account.h"
#include "core/os/files.h"
#include "tools/client/users.h"

namespace troupe::tools {
namespace {

constexpr std::uint64_t kShownTrialLogBytes = std::uint64_t{256} << 10;

bool may_read_file(wire::User::Reader user, const struct stat& file) {
  if (user.getRole() == wire::Role::ADMINISTRATOR) return true;
  if (user.getRole() != wire::Role::USER) return false;
  auto account = find_account(user.getAccount());
  return account && account->uid == file.st_uid;
}

}  // namespace

Result<std::string> read_trial_log(HeadClient& client, const std::string& directory, std::uint32_t trial) {
  auto self = client.wait(users_admin(client).whoAmIRequest().send());
  std::string path = sweep::trial_directory_of(directory, trial) + "/log";
  Error unavailable(
      ErrorKind::not_found,
      fmt::format("The head cannot show {}. Only a trial that is a command has a log, and the file "
                  "must be yours and readable on the head's machine.",
                  path));
  if (path.find('\0') != std::string::npos) return unavailable;
  UniqueFd file(::open(path.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
  struct stat status{};
  if (!file || ::fstat(file.get(), &status) != 0 || !S_ISREG(status.st_mode) ||
      !may_read_file(self.getUser(), status))
    return unavailable;
  auto size = static_cast<std::uint64_t>(status.st_size);
  std::uint64_t start = size - std::min(size, kShownTrialLogBytes);
  auto end = read_file_part(fmt::format("/proc/self/fd/{}", file.get()), start, kShownTrialLogBytes);
  if (!end) return unavailable;
  return start == 0 ? *end
                    : fmt::format("[troupe: the first {} bytes are only in {}]\n{}", start, path, *end);
}

}  // namespace troupe::tools
