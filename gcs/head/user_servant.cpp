// The head's calls for users, sharing and the audit log (core/protocol/users.capnp).
#include <fmt/core.h>

#include <algorithm>

#include "core/control/kj_error.h"
#include "gcs/head/servants.h"
#include "gcs/head/user_wire.h"
#include "gcs/head/views.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxShares = 1000;
constexpr Time kMaxTokenGrace = Time{90} * 24 * 3'600'000;

void throw_unless_ok(const Result<void>& result) {
  if (!result) kj::throwFatalException(kj_exception(result.error()));
}

std::string describe_user(const User& user) {
  return fmt::format("role {}, account {}", to_string(user.role), user.account);
}

std::string describe_shared_jobs(const Share& share, const std::string& owner) {
  return share.job ? "job " + to_string(share.job) : "all jobs of " + owner;
}

}  // namespace

User AdminServant::find_user(const std::string& name) const {
  const User* user = head().access().users().find(name);
  if (user != nullptr && name != kClusterUser) return *user;
  std::string why = name == kClusterUser
                        ? fmt::format("{} stands for the cluster token, which is not a user", name)
                        : fmt::format("user {} not found; see `troupe user list`", name);
  kj::throwFatalException(kj_exception(Error(ErrorKind::not_found, why)));
}

kj::Promise<void> AdminServant::whoAmI(WhoAmIContext context) {
  const User* known = head().access().users().find(caller().name());
  User user = known != nullptr ? *known : User{caller().name()};
  user.role = caller().role;
  write(context.getResults().initUser(), user);
  context.getResults().setJob(caller().job.value);
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::listUsers(ListUsersContext context) {
  std::map<std::string, User> users = head().access().users().all();
  users.try_emplace(kClusterUser, User{kClusterUser, Role::administrator});
  auto list = context.getResults().initUsers(static_cast<unsigned>(users.size()));
  unsigned i = 0;
  for (auto& [name, user] : users) {
    if (!caller().is_administrator() && name != caller().user)
      std::erase_if(user.shares, [&](const Share& share) {
        return share.user != caller().user && share.user != kEveryone;
      });
    user.is_revoked = user.is_revoked || head().access().has_stale_token(user);
    write(list[i++], user);
  }
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::addUser(AddUserContext context) {
  head().refuse_if_overloaded();
  User given = read(context.getParams().getUser());
  User user{given.name, given.role, given.account.empty() ? given.name : given.account, false, head().now()};
  throw_unless_ok(head().access().users().check_new(user));
  context.getResults().setToken(text(head().access().issue_token(user)));
  audit("add user", "user " + user.name, describe_user(user));
  return head().access().save(user);
}

kj::Promise<void> AdminServant::updateUser(UpdateUserContext context) {
  head().refuse_if_overloaded();
  auto params = context.getParams();
  User user = find_user(text(params.getName()));
  if (params.getChangesRole()) user.role = read(params.getRole());
  if (params.getAccount().size() > 0) user.account = text(params.getAccount());
  throw_unless_ok(check_account_name(user.account));
  write(context.getResults().initUser(), user);
  audit("update user", "user " + user.name, describe_user(user));
  return head().access().save(user);
}

kj::Promise<void> AdminServant::rotateToken(RotateTokenContext context) {
  head().refuse_if_overloaded();
  std::string name = text(context.getParams().getName());
  Time grace = std::clamp<Time>(context.getParams().getGraceMs(), 0, kMaxTokenGrace);
  if (!caller().is_administrator() && name != caller().user)
    deny("user " + name, "replacing another user's token requires the role administrator");
  // A replaced token must not create a token that outlasts its grace period.
  if (!caller().has_cluster_token() && !claim().ends_with(find_user(caller().user).serial))
    deny("user " + name, "a token that was replaced cannot create another");
  User user = find_user(name);
  user.old_serial = user.serial;
  user.old_until = user.is_revoked ? 0 : head().now() + grace;
  bool has_grace = !user.is_revoked && grace > 0;
  user.is_revoked = false;
  context.getResults().setToken(text(head().access().issue_token(user)));
  audit("rotate token", "user " + name,
        has_grace ? fmt::format("grace period {} s", (grace + 999) / 1000) : "");
  return head().access().save(user);
}

kj::Promise<void> AdminServant::revokeUser(RevokeUserContext context) {
  head().refuse_if_overloaded();
  constexpr Time kRevocationGrace = 10'000;
  User user = find_user(text(context.getParams().getName()));
  user.is_revoked = true;
  audit("revoke user", "user " + user.name);
  kj::Vector<kj::Promise<void>> done;
  done.add(head().access().save(user));
  std::vector<JobId> stopped;
  for (const auto& [id, job] : head().core().jobs()) {
    if (job.info.owner == user.name && (!job.ended || job.live > 0)) stopped.push_back(id);
  }
  for (JobId id : stopped) {
    auto end = [&](RequestId request) {
      return JobEnd{request, id, "it was killed because its user was revoked", EndCause::killed};
    };
    done.add(head().ask(end).ignoreResult());
  }
  std::vector<GangId> gangs;  // A detached gang outlives its job.
  for (const auto& [id, gang] : head().core().gangs()) {
    if (gang.spec->demand.user == user.name && !job_of_gang(id)) gangs.push_back(id);
  }
  for (GangId id : gangs)
    done.add(head().ask([&](RequestId request) { return GangRemove{request, id}; }).ignoreResult());
  auto stop = [&](RequestId request) {
    return ChangeJobs{request,
                      ChangeJobs::Change::stop,
                      {.owner = user.name},
                      caller().name() + ", who revoked its user",
                      kRevocationGrace};
  };
  done.add(head().ask(stop).then([this, context, stopped](kj::Own<Answer>&& answer) mutable {
    for (JobId id : std::get<JobsChanged>(*answer).jobs) stopped.push_back(id);
    auto list = context.getResults().initJobs(static_cast<unsigned>(stopped.size()));
    for (unsigned i = 0; i < list.size(); ++i) list.set(i, stopped[i].value);
    std::sort(stopped.begin(), stopped.end());
    for (const std::string& target : describe_job_ranges(stopped))
      audit("stop", target, "its user was revoked");
  }));
  return kj::joinPromises(done.releaseAsArray());
}

kj::Promise<void> AdminServant::share(ShareContext context) {
  head().refuse_if_overloaded();
  Share share = read(context.getParams().getShare());
  bool removes = context.getParams().getRemoves();
  const char* action = removes ? "unshare" : "share";
  name_action(action);
  if (share.user != kEveryone) (void)find_user(share.user);
  std::string name = caller().name();
  if (share.job) {
    require(Access::own, share.job);
    const std::string* owner = head().core().owner_of(share.job);
    if (owner == nullptr)
      return kj_exception(Error(ErrorKind::not_found, fmt::format("job {} not found", share.job.value)));
    name = name_of_owner(*owner);
  }
  const User* known = head().access().users().find(name);
  User owner = known != nullptr ? *known : User{name, Role::administrator};
  std::erase_if(owner.shares,
                [&](const Share& one) { return one.job && head().core().owner_of(one.job) == nullptr; });
  std::size_t replaced = std::erase_if(owner.shares, [&](const Share& one) {
    return one.user == share.user && (one.job == share.job || (removes && !share.job));
  });
  std::string target = describe_shared_jobs(share, name);
  auto keeps_access = [&] {
    auto is_for_everyone = [](const Share& one) { return one.user == kEveryone; };
    return share.job ? head().access().access({Role::user, share.user}, share.job) != Access::none
                     : std::ranges::any_of(owner.shares, is_for_everyone);
  };
  if (removes && replaced == 0)
    return kj_exception(Error(
        ErrorKind::not_found,
        fmt::format(
            "there is no share of {} with {}{}; see `troupe user list`", target, share.user,
            share.user != name && keeps_access() ? ", who still has access through another share" : "")));
  if (!removes && share.user == name)
    return kj_exception(
        Error(ErrorKind::invalid_argument,
              fmt::format("the user to share with must differ from the owner, got {}", name)));
  if (!removes && owner.shares.size() >= kMaxShares)
    return kj_exception(
        Error(ErrorKind::invalid_argument, fmt::format("a user can have at most {} shares", kMaxShares)));
  if (!removes) owner.shares.push_back(share);
  audit(action, target, "with " + share.user + (share.allows_calls ? ", including calls" : ""));
  auto saved = head().access().save(owner);
  if (removes) context.getResults().setKeepsAccess(keeps_access());
  return saved;
}

kj::Promise<void> AdminServant::auditLog(AuditLogContext context) {
  std::string user = text(context.getParams().getUser());
  if (!caller().is_administrator()) {
    if (!user.empty() && user != caller().user)
      deny("user " + user, "reading another user's actions requires the role administrator");
    user = caller().user;
  }
  std::vector<std::string> lines = head().access().audit_log().recent(user, context.getParams().getLimit());
  if (lines.empty() && !user.empty() && user != kClusterUser && head().access().users().find(user) == nullptr)
    return kj_exception(
        Error(ErrorKind::not_found, fmt::format("user {} not found; see `troupe user list`", user)));
  auto list = context.getResults().initEntries(static_cast<unsigned>(lines.size()));
  for (unsigned i = 0; i < list.size(); ++i) list.set(i, text(lines[i]));
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::recordAction(RecordActionContext context) {
  audit(text(context.getParams().getAction()), text(context.getParams().getTarget()),
        "reported by the command");
  return kj::READY_NOW;
}

kj::Promise<void> AdminServant::actAs(ActAsContext context) {
  context.getResults().setAdmin(kj::heap<AdminServant>(head_, text(context.getParams().getClaim())));
  return kj::READY_NOW;
}

kj::Promise<void> MembershipServant::checkClaim(CheckClaimContext context) {
  std::optional<Caller> holder = head().access().identify(text(context.getParams().getClaim()));
  context.getResults().setIsValid(holder.has_value());
  context.getResults().setMayRun(holder && holder->role != Role::viewer);
  return kj::READY_NOW;
}

}  // namespace troupe::gcs
