// What happens to the control store. Every event is idempotent and may come in any order.
#pragma once

#include <variant>

#include "gcs/autoscaler/instance.h"
#include "gcs/control_store/types.h"
#include "gcs/jobs/legacy_job.h"

namespace troupe::gcs {

// Nodes.
struct NodeJoin {
  RequestId request = 0;
  NodeInfo info;
  std::vector<JobId> jobs = {};     // that an agent which comes back still runs
  NodeId was = {};                  // the node it takes itself for; none: it runs nothing
  std::vector<TaskKey> tasks = {};  // Those that it runs, or whose end is unacknowledged.
};
struct NodeLost {
  NodeId node;
  std::string reason;
};
// A node or a driver that came back could not be told so: it is awaited again.
struct NodeReturnFailed {
  NodeId node;
};
struct JobReturnFailed {
  JobId job;
};
struct NodeRemove {
  RequestId request = 0;
  std::string name;
};  // on request: told to end, then lost
struct NodeDrain {
  RequestId request = 0;
  std::string name;
  bool on = true;
  Time notice = -1;  // then those that are there leave, after that time at most; -1: they stay
  // An operator's drain is stored. Only an operator ends it, and returns a faulty node to service.
  bool is_by_operator = false;
  std::string reason = {};
};  // takes no new actors
struct FaultsReported {
  RequestId request = 0;
  NodeId node;
  std::vector<NodeFault> faults;
  bool is_checked = false;  // All of its checks have run.
};

// Jobs and the sessions of their processes.
struct JobOpen {
  RequestId request = 0;
  JobInfo info;
};  // info.job set: the driver comes back to its job
struct JobEnd {
  RequestId request = 0;
  JobId job;
  std::string reason;
  EndCause cause = EndCause::lost;
};
struct SessionOpen {
  RequestId request = 0;
  NodeId node;
  ProcessId process;
};
struct SessionClosed {
  ProcessId process;
};  // its waiting requests are of no interest any more

// Requests of a session.
struct Spawn {
  RequestId request = 0;
  ProcessId session;
  std::vector<SpecPtr> actors;
};
struct Resolve {
  RequestId request = 0;
  ProcessId session;
  ActorId actor;
  std::uint32_t after = 0;
  bool over = false;  // that incarnation `after` has ended is an answer too
  bool now = false;   // So is any state of a known actor.
};
struct Find {
  RequestId request = 0;
  std::string name;
};
struct Kill {
  RequestId request = 0;
  ActorId actor;
  bool no_restart = true;
};

// Moves an actor to the session's job and its build. It is answered when that has succeeded or failed.
struct TakeOver {
  RequestId request = 0;
  ProcessId session;
  ActorId actor;
  Consent consent = {};
  Time timeout = 0;    // With 0, the default applies.
  SpecPtr asked = {};  // The actor takes its options, unless it is null.
  bool replaces_arguments = false;
};
// Restarts a durable actor from an exported state. It is answered like TakeOver.
struct RestoreState {
  RequestId request = 0;
  ActorId actor;
  Consent consent = {};
  SpecPtr spec = {};  // From plan_restore(). If it is null, the actor keeps its own.
};
struct HandedOver {
  ActorId actor;
  std::uint32_t incarnation = 0;
  Cause failure;
};
// The journal that this incarnation left has been copied to another node. It fails if it is no longer
// current.
struct JournalMoved {
  RequestId request = 0;
  ActorId actor;
  std::uint32_t incarnation = 0;
  std::string from, to;  // Nodes. An empty `to` is the store.
};
// Runs a stopped durable actor again, detached.
struct ResumeActor {
  RequestId request = 0;
  ActorId actor;
};

// An actor of that process waits, and others may have its CPUs; or no longer.
struct Lend {
  ProcessId session;
  ActorId actor;
  bool on = true;
};

// A worker of that process is between two pieces of work, so its time limit starts again unless it must give
// way.
struct Renew {
  ProcessId session;
  ActorId actor;
  bool with_gang = false;  // This applies to its gang.
};

// Gangs. One may come again, and is answered as before.
struct GangCreate {
  RequestId request = 0;
  ProcessId session;
  GangPtr spec;
};
struct GangAwait {
  RequestId request = 0;
  ProcessId session;
  GangId gang;
  std::uint32_t after = 0;  // answered when it was placed more often, or if it never can be
  bool now = false;         // or at once
};
struct GangRemove {
  RequestId request = 0;
  GangId gang;
};
// All queues, in place of those there were.
struct SetQueues {
  RequestId request = 0;
  QueueTree tree;
};
// A node that comes and goes by itself; none: it is forgotten. Answered when it is written down.
struct SetInstance {
  RequestId request = 0;
  std::uint64_t number = 0;
  std::optional<Instance> instance;
};
// Whoever was warned has saved its work.
struct Ready {
  ProcessId process;
};

// Batch jobs. Unlike other events, a repeated SubmitJob takes effect again.
struct SubmitJob {
  RequestId request = 0;
  JobSpec spec;
  std::vector<std::uint32_t> array_indexes = {};
  bool held = false;
};
struct ChangeJobs {
  enum class Change : std::uint8_t { stop, hold, release, requeue, update };
  RequestId request = 0;
  Change change = Change::stop;
  JobFilter filter;
  std::string user = {};
  // These two apply to `stop`.
  Time max_grace = INT64_MAX;
  bool with_programs = false;
  SpecUpdate update = {};
};
struct TasksReported {
  RequestId request = 0;
  NodeId node;
  std::vector<TaskStatus> tasks;
  bool closed = false;  // The node starts no more tasks.
};
// The table that this actor of release 0.2 has kept. The actor ends.
struct ImportJobs {
  ActorId keeper;
  std::vector<LegacyJob> jobs;
};

// Reports of an agent.
struct ActorAlive {
  NodeId node;
  ActorId actor;
  std::uint32_t incarnation = 0;
  Endpoint endpoint;
};
struct ActorFailed {
  NodeId node;
  ActorId actor;
  std::uint32_t incarnation = 0;
  Cause failure;
  bool may_run = false;  // nobody knows whether it was started: what it holds is kept until it was destroyed
};
struct ProcessEnded {
  NodeId node;
  ProcessId process;
  Cause failure;
  bool cannot_run = false;  // The node cannot run the job's program.
};
struct ActorDestroyed {
  NodeId node;
  ActorId actor;
  std::uint32_t incarnation = 0;
};  // Destroy was carried out
struct JobEndedOn {
  NodeId node;
  JobId job;
  std::uint64_t order = 0;
};  // EndJob was carried out
struct ProgramChecked {
  NodeId node;
  GangId gang;
  std::uint32_t epoch = 0;
  Cause refusal;
  bool can_run = false;  // Without this or a refusal, the node could not tell.
};
struct Acknowledge {
  RequestId request = 0;
};  // answered when all that came before is durable

struct Tick {};  // at wake_at()
struct Shutdown {
  RequestId request = 0;
  bool forget = false;
};  // every job ends, every node leaves; detached durable actors wait for the next head, unless `forget`

using Event = std::variant<NodeJoin, NodeLost, NodeReturnFailed, JobReturnFailed, NodeRemove, NodeDrain,
                           JobOpen, JobEnd, SessionOpen, SessionClosed, Spawn, Resolve, Find, Kill, TakeOver,
                           Lend, GangCreate, GangAwait, GangRemove, SetQueues, SetInstance, Ready, ActorAlive,
                           ActorFailed, ProcessEnded, ActorDestroyed, JobEndedOn, Acknowledge, Tick, Shutdown,
                           SubmitJob, ChangeJobs, TasksReported, ImportJobs, FaultsReported, ProgramChecked,
                           RestoreState, HandedOver, ResumeActor, Renew, JournalMoved>;

}  // namespace troupe::gcs
