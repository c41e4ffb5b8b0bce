#include "runtime/agent/job_owner.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "core/auth/claim.h"
#include "core/auth/tls_settings.h"
#include "core/config/home.h"
#include "core/os/files.h"
#include "core/os/job_cgroup.h"
#include "core/os/process.h"
#include "runtime/agent/visible_gpus.h"

namespace troupe {
namespace {

Result<void> make_account_directory(const std::string& users, const std::string& path,
                                    const Account& account) {
  if (::mkdir(users.c_str(), 0755) == 0) ::chmod(users.c_str(), 0755);
  struct stat info{};
  if (::stat(users.c_str(), &info) != 0) return system_error(errno, "cannot create the directory " + users);
  if (info.st_uid != 0 || (info.st_mode & 022) != 0)
    return Error(ErrorKind::invalid_argument,
                 fmt::format("--users-dir must belong to root and be writable only by root, got {}", users));
  if ((::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) ||
      ::lchown(path.c_str(), account.uid, account.gid) != 0)
    return system_error(errno, "cannot create the directory " + path);
  FileAccessAs as_owner(account);
  if (::faccessat(AT_FDCWD, path.c_str(), X_OK, AT_EACCESS) == 0) return {};
  return Error(ErrorKind::invalid_argument,
               fmt::format("--users-dir must be accessible to all accounts, got {}", users));
}

}  // namespace

Result<JobOwner> find_job_owner(wire::Owner::Reader owner, const std::string& users_directory) {
  JobOwner found{owner.getUser()};
  found.directory = users_directory + "/" + found.user;
  if (::geteuid() != 0) return found;
  auto account = find_account(owner.getAccount());
  if (!account)
    return Error(ErrorKind::invalid_argument, fmt::format("{}; an administrator must create it on the node, "
                                                          "or run `troupe user update {} --account ACCOUNT`",
                                                          account.error().message, found.user));
  found.account = *account;
  found.directory = fmt::format("{}/{}", users_directory, account->uid);
  return found;
}

Result<JobOwner> prepare_job_owner(wire::Owner::Reader owner, const Token& cluster,
                                   const std::string& users_directory) {
  std::optional<Claim> claim = Claim::parse(owner.getClaim().cStr());
  if (!claim || claim->kind != Claim::Kind::job || claim->user != owner.getUser().cStr())
    return Error(ErrorKind::invalid_argument, "the head has sent an invalid owner for the job");
  auto prepared = find_job_owner(owner, users_directory);
  if (!prepared) return prepared;
  prepared->claim = owner.getClaim();
  prepared->token = cluster.derive(prepared->claim).text();
  auto made = prepared->account
                  ? make_account_directory(users_directory, prepared->directory, *prepared->account)
                  : make_private_directory(prepared->directory);
  return made ? prepared : made.error();
}

std::string describe_isolation_problem() {
  if (::geteuid() != 0)
    return "the agent does not run as root, so all users' jobs run as its Unix account, can read the cluster "
           "token, and are not confined by cgroups";
  std::vector<std::string> unconfined = JobCgroup("probe").unsupported();
  if (!unconfined.empty())
    return fmt::format(
        "users' jobs are not confined in their use of {}, because the cgroup controllers are "
        "missing or not writable",
        fmt::join(unconfined, ", "));
  return has_mig() ? "users' jobs that hold a MIG instance can also open the other GPUs" : "";
}

void set_owner_variables(std::vector<std::string>& environment, const JobOwner& owner) {
  replace_variable(environment, "TROUPE_USER", owner.user);
  std::string home = find_variable(environment, "TROUPE_HOME").value_or("");
  if (home.empty()) home = find_variable(environment, "HOME").value_or("/") + "/.troupe";
  FileAccessAs as_owner(owner.account);
  if (!can_use_directory(home)) replace_variable(environment, "TROUPE_HOME", owner.directory);
}

std::vector<std::string> machine_variables() {
  std::vector<std::string> entries;
  for (char** at = environ; *at != nullptr; ++at) {
    std::string_view entry = *at;
    std::string_view name = entry.substr(0, entry.find('='));
    if (name == "PATH" || name == "LD_LIBRARY_PATH" || name == "CUDA_DEVICE_ORDER" ||
        name.starts_with("NCCL_") || name.starts_with("GLOO_") || name.ends_with("SAN_OPTIONS"))
      entries.emplace_back(entry);
  }
  return entries;
}

void inherit_machine_variables(std::vector<std::string>& environment) {
  for (std::string& entry : machine_variables()) {
    std::string name = entry.substr(0, entry.find('='));
    if (is_decided_by_node(name)) erase_variable(environment, name);
    if (!find_variable(environment, name)) environment.push_back(std::move(entry));
  }
}

void set_tls_variables(std::vector<std::string>& environment) {
  for (const char* name : {kTlsVariable, kTlsAuthorityVariable, kTlsCertificateVariable, kTlsKeyVariable})
    erase_variable(environment, name);
  if (is_tls_required()) replace_variable(environment, kTlsVariable, "1");
}

}  // namespace troupe
