// The head's access control: it identifies callers, looks up their access to jobs and actors, issues the
// tokens of jobs and links, and stores the users. See docs/design/security.md.
//
// Owner: HeadState. Thread: the control thread.
#pragma once

#include <kj/async.h>

#include <optional>
#include <string>

#include "core/auth/token.h"
#include "core/protocol/cluster.capnp.h"
#include "gcs/access/audit_log.h"
#include "gcs/access/users.h"
#include "gcs/control_store/types.h"
#include "gcs/observer/visibility.h"
#include "gcs/store/store.h"

namespace troupe::gcs {

class HeadState;

class AccessControl {
 public:
  explicit AccessControl(HeadState& head);

  // Adds the quarantine of unreadable records to `repairs`.
  void restore(const std::vector<Entry>& records, Batch& repairs);
  void append_records(Batch& batch) const;
  const UserTable& users() const { return users_; }
  // The change applies at once. If the store fails, the promise is rejected, and the write is retried.
  kj::Promise<void> save(const User& user);
  // Gives the user a new serial number, and returns the text of the token.
  std::string issue_token(User& user) const;
  // Returns whether the user's token was derived from a cluster token that has been replaced since.
  bool has_stale_token(const User& user) const;

  // An empty claim is the cluster token. Returns nothing if the token is no longer valid.
  std::optional<Caller> identify(const std::string& claim) const;
  Access access(const Caller& caller, const Author& author) const;
  Access access(const Caller& caller, JobId job) const;  // Only administrators have access to an unknown job.
  Visibility visibility(const Caller& caller) const;
  // Returns the owner of an actor, a gang or a group, also before it exists, or null if that is unknown.
  const std::string* owner_of_id(std::uint64_t id) const;

  std::string claim_of(JobId job) const;  // It is empty for a job of the cluster token.
  void write_owner(wire::Owner::Builder to, JobId job) const;
  // Writes the state for a caller who may call the actor, with the key that this caller needs.
  void write_state(wire::ActorState::Builder to, const ActorState& state, const std::string& caller) const;

  void audit(const Caller& caller, const AuditEntry& entry);
  const AuditLog& audit_log() const { return audit_log_; }

 private:
  kj::Promise<void> write_record(const std::string& name);
  void write_until_stored(const std::string& name);
  bool is_active(JobId job) const;

  HeadState& head_;
  UserTable users_;
  AuditLog audit_log_;
};

}  // namespace troupe::gcs
