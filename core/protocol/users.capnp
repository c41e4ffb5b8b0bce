@0xc5e2b7a4913fd608;
# Users, sharing and the audit log (docs/operations/security.md).

using Cxx = import "/capnp/c++.capnp";
using Jobs = import "jobs.capnp";
$Cxx.namespace("troupe::wire");

enum Role { viewer @0; user @1; administrator @2; }

struct Share {
  user @0 :Text;        # The user who gets access, or "everyone".
  job @1 :UInt64;       # A job or an array, or 0 for all of the owner's jobs.
  allowsCalls @2 :Bool; # The user may also call the job's actors.
}

struct User {
  name @0 :Text;
  role @1 :Role;
  account @2 :Text;     # The Unix account of the user's jobs.
  revoked @3 :Bool;
  createdUnixMs @4 :Int64;
  shares @5 :List(Share);
}

interface UsersAdmin extends(Jobs.JobsAdmin) {
  # Head.admin returns this. Calls that change something return when the change is durable.
  whoAmI @0 () -> (user :User, job :UInt64);  # `job` is set for the token of a job.
  listUsers @1 () -> (users :List(User));
  addUser @2 (user :User) -> (token :Text);
  updateUser @3 (name :Text, changesRole :Bool, role :Role, account :Text) -> (user :User);
  rotateToken @4 (name :Text, graceMs :Int64) -> (token :Text);  # The old token is valid for `graceMs`.
  revokeUser @5 (name :Text) -> (jobs :List(UInt64));            # Returns the jobs that it has stopped.
  share @6 (share :Share, removes :Bool) -> (keepsAccess :Bool);  # Whether another share still gives access.
  auditLog @7 (user :Text, limit :UInt32) -> (entries :List(Text));  # JSON objects, the oldest first.
  recordAction @8 (action :Text, target :Text) -> ();
  # Adds an action to the audit log that a command has carried out by calling actors.
  actAs @9 (claim :Text) -> (admin :UsersAdmin);  # For the dashboard, which has checked the user's login.
}

struct UserRecord {
  # A record of the control store. One with a later version is moved to the quarantine.
  version @0 :UInt16 = 1;
  user @1 :User;
  serial @2 :Text;      # Identifies the current token, whose secret is not stored.
  oldSerial @3 :Text;
  oldUntilUnixMs @4 :Int64;
}
