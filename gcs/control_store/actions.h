// What the control store wants done. Actions towards one peer keep their order.
#pragma once

#include <variant>

#include "gcs/control_store/types.h"
#include "gcs/jobs/job_table.h"

namespace troupe::gcs {

// The record changed: write it, or erase it if the store does not hold it any more. Once a turn for each
// record.
struct Persist {
  Table table;
  std::uint64_t id;
};

// Commands to an agent. Each is an obligation: repeated until it is carried out or the node is lost.
struct StartJob {
  NodeId node;
  JobId job;
};
// Asks whether a node of a gang can run the job's program. The answer is ProgramChecked.
struct CheckProgram {
  NodeId node;
  JobId job;
  GangId gang;
  std::uint32_t epoch = 0;
};
struct PlaceActor {
  NodeId node;
  SpecPtr spec;
  std::uint32_t incarnation;
  JobId job;
  ProcessId process;
  std::vector<std::uint16_t> gpus;
  bool served = false;
  Recovery recovery = {};
};
struct Destroy {
  NodeId node;
  ActorId actor;
  std::uint32_t incarnation;
};  // then ActorDestroyed
struct EndJob {
  NodeId node;
  JobId job;
  std::uint64_t order = 0;  // counts them
};  // then JobEndedOn
// To all clients: what is heard of that node counts no more.
struct NodeGone {
  NodeId node;
};
struct ShutdownNode {
  NodeId node;
  std::string reason;
};

// To a worker whose actors must leave. Answered by Ready, when they have saved what they want to.
struct Warn {
  ProcessId process;
  Time notice;  // what they have left
  std::string why;
};

// Asks a durable actor for its last snapshot before an upgrade. The answer is HandedOver.
struct HandOver {
  ProcessId process;
  ActorId actor;
  std::uint32_t incarnation = 0;
};

// Asks to copy an actor's journal from a node that is being emptied. The answer is JournalMoved.
struct MoveJournal {
  ActorId actor;
};

struct Notify {
  ProcessId session;
  ActorState state;
};

struct NodeJoined {
  NodeId node;
  std::string name;
  bool returned = false;  // it was known
};
struct JobOpened {
  JobId job;
  ProcessId process;
  bool returned = false;
};
struct SessionOpened {
  JobId job;
};
struct SpawnResult {
  ActorId actor;
  Cause failure;
  bool is_resumed = false;
  std::string warning = {};
};
struct Done {
  std::string what;
  std::uint32_t over = 0;  // of an actor: incarnations up to this one have ended, or are about to
};
struct JobsChanged {
  std::vector<JobId> jobs;
  std::vector<JobId> programs = {};
};
using Answer = std::variant<Done, Error, NodeJoined, JobOpened, SessionOpened, std::vector<SpawnResult>,
                            ActorState, GangState, JobsChanged>;
struct Reply {
  RequestId request;
  Answer answer;
};

struct Action {
  Turn after;  // not before that turn's batch is durable; 0: at once
  std::variant<Persist, StartJob, PlaceActor, Destroy, EndJob, NodeGone, ShutdownNode, Warn, Notify, Reply,
               RunTask, StopTask, DropUpload, JobUpdate, CheckProgram, HandOver, LimitTask, MoveJournal>
      what;
};
using Actions = std::vector<Action>;

}  // namespace troupe::gcs
