// What the head sends to one agent or one client: gathered for a turn, sent as few messages.
//
// Owner: Connections. Thread: the control thread. Lifetime: until the node is lost, or the session is gone or
// replaced.
#pragma once

#include <kj/async.h>
#include <kj/timer.h>

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "core/protocol/cluster.capnp.h"
#include "gcs/control_store/actions.h"
#include "gcs/groups/group_table.h"
#include "gcs/head/silence.h"
#include "gcs/head/update_queue.h"

namespace troupe::gcs {

class HeadState;

class NodeOutbox {
 public:
  NodeOutbox(HeadState& head, NodeId id, wire::Agent::Client agent);

  void start_job(const JobInfo& info);
  void check_program(const CheckProgram& check);  // Its answer comes as ProgramChecked.
  void place(PlaceActor place);
  void destroy(Destroy destroy);
  void end_job(JobId job, std::uint64_t order);
  kj::Promise<void> shut_down(const std::string& reason);  // may be awaited after the peer's end
  void flush();                                            // sends what was gathered, in order
  wire::Agent::Client agent() { return agent_; }

  Silence silence;

 private:
  // A job that the agent is ending. What is to begin there anew waits for that.
  struct Ending {
    std::uint64_t order = 0;  // of the last EndJob
    std::optional<JobInfo> start;
    std::vector<PlaceActor> places;
  };
  void give_up_later(const PlaceActor& place);  // one that waits for its job's end
  void send_places();
  void send_destroys();
  void send_end_job(JobId job);
  void job_ended(JobId job);

  HeadState& head_;
  NodeId id_;
  wire::Agent::Client agent_;
  std::vector<PlaceActor> places_;
  std::size_t bytes_ = 0;
  std::vector<Destroy> destroys_;
  std::map<JobId, Ending> endings_;
  // Ends with the peer, and so do the answers that are still awaited.
  kj::TaskSet tasks_;
};

class ClientOutbox {
 public:
  ClientOutbox(HeadState& head, ProcessId process, std::uint64_t generation, wire::JobClient::Client client);

  wire::JobClient::Client client() { return client_; }
  std::uint64_t generation() const { return generation_; }
  void changed(ActorState state);
  struct Output {  // as in wire::NodeEvent
    ProcessId process;
    bool is_error = false;
    std::string node;
    std::vector<std::string> lines;
    std::string unfinished;
    std::uint64_t dropped = 0;
  };
  void output(Output output);
  kj::Promise<void> when_printed();  // no output waits any more
  void node_lost(NodeId node);
  void group_broken(const GroupBroken& broken);
  void warn(const Warn& warning);  // its answer comes as Ready
  void flush();

 private:
  HeadState& head_;
  ProcessId process_;
  std::uint64_t generation_;
  wire::JobClient::Client client_;
  UpdateQueue<ActorState> states_;
  std::deque<Output> output_;  // The nodes bound it, because they wait for when_printed().
  bool changing_ = false;      // one call at a time; what comes meanwhile is merged
  bool printing_ = false;
  std::vector<kj::Own<kj::PromiseFulfiller<void>>> when_printed_;
  kj::TaskSet tasks_;
};

}  // namespace troupe::gcs
