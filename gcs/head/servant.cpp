#include "gcs/head/servant.h"

#include <fmt/core.h>

#include <map>

#include "core/control/kj_error.h"
#include "gcs/access/queue_access.h"
#include "gcs/head/permissions.h"

namespace troupe::gcs {
namespace {

std::string explain_ownership(const std::string& target, const std::string& owner, Access needed) {
  std::string why = fmt::format("{} belongs to {}", target, name_of_owner(owner));
  if (needed == Access::own) return why;
  return why + (needed == Access::call ? ", who has not shared its actors with you"
                                       : ", who has not shared it with you");
}

// A denied request has the same name in the audit log as a successful one.
std::string action_of_request(const std::string& request) {
  static const std::map<std::string, std::string> actions = {
      {"submitJob", "submit"},         {"stopJobs", "stop"},          {"holdJobs", "hold"},
      {"releaseJobs", "release"},      {"execInJob", "exec"},         {"openJob", "run"},
      {"setQueues", "set queues"},     {"shutdown", "shut down"},     {"leave", "shut down"},
      {"addUser", "add user"},         {"updateUser", "update user"}, {"revokeUser", "revoke user"},
      {"rotateToken", "rotate token"}, {"readJobLog", "logs"},        {"auditLog", "audit"}};
  auto found = actions.find(request);
  return found != actions.end() ? found->second : request;
}

}  // namespace

HeadState& Servant::head() const {
  auto head = head_.lock();
  if (!head) kj::throwFatalException(kj_exception(Error(ErrorKind::unavailable, "the head has shut down")));
  return *head;  // Its owner is on this thread, so it lives while this call runs.
}

void Servant::authorize(std::uint64_t interface, std::uint16_t method) {
  const PermissionRule* rule = find_permission_rule(interface, method);
  // Clients recognize a head of an older release by this type.
  if (rule == nullptr)
    kj::throwFatalException(kj::Exception(kj::Exception::Type::UNIMPLEMENTED, __FILE__, __LINE__,
                                          kj::str("the head has no permission rule for this request")));
  std::optional<Caller> caller = head().access().identify(claim_);
  if (!caller)
    kj::throwFatalException(
        kj_exception(Error(ErrorKind::unauthenticated, "permission denied: this token is no longer valid")));
  caller_ = std::move(*caller);
  request_ = rule->request.c_str();
  if (std::string why = explain_exclusion(caller_, rule->audience); !why.empty()) deny("", why);
}

Error Servant::denial(const std::string& target, const std::string& why) const {
  head().access().audit(caller_, {action_of_request(request_), target, why, true});
  return {ErrorKind::unauthenticated, "permission denied: " + why};
}

void Servant::deny(const std::string& target, const std::string& why) const {
  kj::throwFatalException(kj_exception(denial(target, why)));
}

void Servant::require(Access needed, JobId job) const {
  if (may(needed, job)) return;
  std::string target = "job " + to_string(job);
  const std::string* owner = head().core().owner_of(job);
  if (owner == nullptr)
    kj::throwFatalException(
        kj_exception(Error(ErrorKind::not_found, target + " not found; see `troupe job list`")));
  deny(target, explain_ownership(target, *owner, needed));
}

bool Servant::may(Access needed, const ActorRecord& actor) const {
  return caller_.is_administrator() ||
         head().access().access(caller_, Author{actor.spec->user, actor.job.value}) >= needed;
}

void Servant::require(Access needed, const ActorRecord& actor) const {
  if (may(needed, actor)) return;
  std::string target = "actor " + to_string(actor.spec->actor);
  deny(target, explain_ownership(target, actor.spec->user, needed));
}

void Servant::audit(const std::string& action, const std::string& target, const std::string& detail) const {
  head().access().audit(caller_, {action, target, detail});
}

std::string Servant::actor_key(const std::string& name) const {
  std::string own = qualified_name(caller_.user, name);
  if (!name.starts_with('~') || head().core().named(own)) return own;
  std::string of_cluster = fmt::format("~{}/", kClusterUser);
  return name.starts_with(of_cluster) ? name.substr(of_cluster.size()) : name;
}

std::string Servant::admit_to_queue(const std::string& requested, std::int32_t priority) const {
  static const QueueTree no_queues;
  const std::optional<QueueTree>& queues = head().core().queues();
  if (caller_.has_cluster_token()) return requested.empty() ? kDefaultQueue : requested;
  auto queue = gcs::admit_to_queue(queues ? *queues : no_queues, caller_, requested, priority);
  if (!queue) deny(requested.empty() ? "" : "queue " + requested, queue.error().message);
  return *queue;
}

}  // namespace troupe::gcs
