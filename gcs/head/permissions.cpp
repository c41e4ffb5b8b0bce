#include "gcs/head/permissions.h"

#include <capnp/schema.h>
#include <fmt/core.h>

#include <map>

#include "core/protocol/backup.capnp.h"
#include "core/protocol/blobs.capnp.h"

namespace troupe::gcs {
namespace {

using PermissionRules = std::map<std::pair<std::uint64_t, std::uint16_t>, PermissionRule>;

PermissionRules list_permission_rules() {
  PermissionRules rules;
  capnp::InterfaceSchema served;
  auto allow = [&](Audience audience, std::initializer_list<const char*> requests) {
    for (const char* request : requests) {
      capnp::InterfaceSchema::Method method = served.getMethodByName(request);
      rules[{method.getContainingInterface().getProto().getId(), method.getOrdinal()}] = {request, audience};
    }
  };
  served = capnp::Schema::from<wire::Door>();
  allow(Audience::anyone, {"admin", "alive"});
  allow(Audience::members, {"openJob", "blobs", "programFile"});
  allow(Audience::cluster, {"join"});

  served = capnp::Schema::from<wire::BlobStore>();
  allow(Audience::members, {"missing", "add", "read", "keep", "drop"});

  served = capnp::Schema::from<wire::TaskMembership>();
  allow(Audience::cluster, {"report", "heartbeat", "printed", "workerSession", "unknownActors",
                            "checkJournals", "nodes", "leave", "reportTasks", "reportFaults", "checkClaim"});

  served = capnp::Schema::from<wire::ObservedSession>();
  allow(Audience::members, {"spawn",          "resolve",      "find",          "kill",
                            "nodes",          "journalLoad",  "journalAppend", "journalSnapshot",
                            "groupJoin",      "groupResume",  "groupLeave",    "groupPost",
                            "limits",         "flushOutput",  "leave",         "why",
                            "takeOver",       "lend",         "giveWay",       "gangCreate",
                            "gangAwait",      "gangRemove",   "retainProgram", "observe",
                            "stateToRestore", "keptMessages", "lostMessages",  "pendingMessages",
                            "endsWithJob",    "mayRestore"});

  served = capnp::Schema::from<wire::UsersAdmin>();
  allow(Audience::anyone,
        {"status",     "nodes",    "jobs",       "actors",    "logs",     "queues",      "fleet",
         "dashboard",  "changes",  "findActors", "findJobs",  "events",   "notes",       "alarms",
         "timeline",   "overview", "listJobs",   "awaitJobs", "jobUsage", "usageReport", "supportsJobOptions",
         "readJobLog", "whoAmI",   "listUsers",  "auditLog"});
  allow(Audience::people, {"rotateToken", "share"});
  allow(Audience::members, {"kill", "record", "stacks", "submitJob", "stopJobs", "holdJobs", "releaseJobs",
                            "changeJobs", "execInJob", "recordAction", "exportService", "restoreService",
                            "keptFiles", "resume", "deleteState", "settleMessages"});
  allow(Audience::monitors, {"metrics"});
  allow(Audience::administrators,
        {"shutdown", "leave", "drain", "vacate", "setQueues", "addUser", "updateUser", "revokeUser"});
  allow(Audience::cluster, {"actAs"});

  served = capnp::Schema::from<wire::BackupAdmin>();
  allow(Audience::cluster, {"backup"});  // A backup contains the cluster token.
  return rules;
}

}  // namespace

const PermissionRule* find_permission_rule(std::uint64_t interface, std::uint16_t method) {
  static const PermissionRules rules = list_permission_rules();
  auto found = rules.find({interface, method});
  return found == rules.end() ? nullptr : &found->second;
}

std::string explain_exclusion(const Caller& caller, Audience audience) {
  auto unless = [&](bool is_included, const char* required) -> std::string {
    if (is_included) return "";
    if (caller.job)
      return fmt::format("this requires {}, not the token of job {}", required, caller.job.value);
    return fmt::format("this requires {}, and {} has the role {}", required, caller.name(),
                       to_string(caller.role));
  };
  switch (audience) {
    case Audience::anyone:
      return "";
    case Audience::people:
      return unless(!caller.job, "a user's own token");
    case Audience::members:
      return unless(caller.role != Role::viewer, "the role user or administrator");
    case Audience::monitors:
      return unless(caller.role != Role::user && !caller.job, "the role viewer or administrator");
    case Audience::administrators:
      return unless(caller.is_administrator(), "the role administrator");
    case Audience::cluster:
      break;
  }
  return unless(caller.has_cluster_token(), "the cluster token");
}

}  // namespace troupe::gcs
