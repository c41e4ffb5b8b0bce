#include "core/os/account.h"

#include <fmt/core.h>
#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <cstdlib>
#include <fstream>

namespace troupe {
namespace {

constexpr auto kNoAccountId = static_cast<uid_t>(-1);

std::optional<Account> look_up_account(const std::string& name) {
  std::size_t colon = name.find(':');
  std::optional<uid_t> uid = parse_account_id(std::string_view(name).substr(0, colon));
  if (colon != std::string::npos) {
    std::optional<gid_t> gid = parse_account_id(std::string_view(name).substr(colon + 1));
    return uid && gid ? std::optional(Account{*uid, *gid, {}}) : std::nullopt;
  }
  passwd entry{};
  passwd* found = nullptr;
  std::vector<char> buffer(64 << 10);
  if (uid)
    ::getpwuid_r(*uid, &entry, buffer.data(), buffer.size(), &found);
  else
    ::getpwnam_r(name.c_str(), &entry, buffer.data(), buffer.size(), &found);
  if (found == nullptr) return uid ? std::optional(Account{*uid, *uid, {}}) : std::nullopt;
  Account account{entry.pw_uid, entry.pw_gid, {}};
  int count = 64;
  do {
    account.groups.resize(static_cast<std::size_t>(count));
  } while (::getgrouplist(entry.pw_name, entry.pw_gid, account.groups.data(), &count) < 0 &&
           count > std::ssize(account.groups));
  account.groups.resize(static_cast<std::size_t>(count));
  return account;
}

// The C library's function would change all threads.
bool set_thread_groups(const std::vector<gid_t>& groups) {
  return ::syscall(SYS_setgroups, groups.size(), groups.data()) == 0;
}

// The real and the saved IDs stay those of root, so the account cannot signal or trace the thread.
// setfsuid() would not suffice, because /proc/sys checks the effective ID.
bool set_thread_identity(uid_t uid, gid_t gid) {
  return ::syscall(SYS_setresgid, kNoAccountId, gid, kNoAccountId) == 0 &&
         ::syscall(SYS_setresuid, kNoAccountId, uid, kNoAccountId) == 0;
}

// With SECBIT_NO_SETUID_FIXUP, a change of the effective ID would keep the capabilities.
bool set_thread_capabilities(bool are_effective) {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3> sets{};
  if (::syscall(SYS_capget, &header, sets.data()) != 0) return false;
  for (__user_cap_data_struct& set : sets) set.effective = are_effective ? set.permitted : 0;
  return ::syscall(SYS_capset, &header, sets.data()) == 0;
}

}  // namespace

std::optional<uid_t> parse_account_id(std::string_view text) {
  uid_t id = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), id);
  if (error != std::errc{} || end != text.data() + text.size() || id == kNoAccountId) return std::nullopt;
  return id;
}

Result<Account> find_account(const std::string& name) {
  std::optional<Account> account = look_up_account(name);
  if (!account) return Error(ErrorKind::not_found, fmt::format("the Unix account {} does not exist", name));
  if (account->uid == 0)
    return Error(ErrorKind::invalid_argument,
                 fmt::format("the Unix account {} is root, which the jobs of users cannot run as", name));
  return *account;
}

bool become_account(const Account& account) {
  return set_thread_groups(account.groups) &&
         ::syscall(SYS_setresgid, account.gid, account.gid, account.gid) == 0 &&
         ::syscall(SYS_setresuid, account.uid, account.uid, account.uid) == 0;
}

void give_stream_to(const Account& account, int descriptor) {
  struct stat info{};
  if (::fstat(descriptor, &info) != 0 || (!S_ISFIFO(info.st_mode) && ::isatty(descriptor) == 0)) return;
  [[maybe_unused]] int result = ::fchown(descriptor, account.uid, static_cast<gid_t>(-1));
}

bool is_process_of(const Account& account, pid_t pid) {
  std::ifstream status(fmt::format("/proc/{}/status", pid));
  for (std::string line; pid > 1 && std::getline(status, line);) {
    if (line.starts_with("Uid:")) return std::strtoul(line.c_str() + 4, nullptr, 10) == account.uid;
  }
  return false;
}

FileAccessAs::FileAccessAs(const std::optional<Account>& account) : is_active_(account.has_value()) {
  if (!account) return;
  // An enclosing object has changed the permissions already.
  is_active_ = ::geteuid() != account->uid;
  if (!is_active_) return;
  ::prctl(PR_GET_PDEATHSIG, &death_signal_);  // A change of credentials clears it.
  groups_.resize(static_cast<std::size_t>(::getgroups(0, nullptr)));
  bool has_changed = ::getgroups(static_cast<int>(groups_.size()), groups_.data()) >= 0 &&
                     set_thread_groups(account->groups) && set_thread_identity(account->uid, account->gid) &&
                     set_thread_capabilities(false);
  if (!has_changed) std::abort();  // Continuing would give the account the permissions of root.
}

FileAccessAs::~FileAccessAs() {
  if (!is_active_) return;
  int number = errno;
  if (!set_thread_identity(::getuid(), ::getgid()) || !set_thread_capabilities(true) ||
      !set_thread_groups(groups_))
    std::abort();
  ::prctl(PR_SET_PDEATHSIG, death_signal_);
  errno = number;
}

}  // namespace troupe
