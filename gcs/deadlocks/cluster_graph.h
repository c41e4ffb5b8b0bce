// Builds the WaitGraph of a cluster from the reports of its processes and the records of the control store,
// and decides which vertices are stuck. Internal to gcs/deadlocks.
//
// Owner: one analysis, during which its inputs must not change. Thread: the owner's. Errors: none.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <tuple>
#include <vector>

#include "gcs/deadlocks/deadlock.h"
#include "gcs/deadlocks/leftovers.h"
#include "gcs/deadlocks/wait_graph.h"

namespace troupe::gcs {

// What a vertex stands for. It is free if that may still happen.
struct Prospect {
  enum class Kind : std::uint8_t {
    wait_ends,               // The wait with the index `first` in the process `id` ends.
    request_is_met,          // Its request with the index `second` is satisfied.
    call_returns,            // The actor `id` replies to the call `second` of the process `first`.
    anonymous_call_returns,  // The actor `id` replies to a call from a thread of another process.
    actor_serves,            // The actor `id` starts a call or finishes one.
    thread_runs,             // A thread of the process `id` continues.
    is_granted,              // The waiting actor or gang `id` gets its resources.
    is_released,             // The holder `id` returns its resources.
    program_acts,            // Some code of the program `id` runs.
    program_ends,            // The program `id` finishes.
    any_program_ends,        // One of the programs in the batch job `id` finishes.
    job_ends,                // The batch job or array `id` finishes.
    job_is_awaited,          // The batch job or the program `id` sees the job `first` finish.
  };
  Kind kind = Kind::wait_ends;
  std::uint64_t id = 0, first = 0, second = 0;

  auto operator<=>(const Prospect&) const = default;  // NOLINT(modernize-use-nullptr): a false positive
};

class ClusterGraph {
 public:
  using Vertex = WaitGraph::Vertex;

  ClusterGraph(const ControlStore& core, const ClusterWaits& waits);

  const WaitGraph& graph() const { return graph_; }
  const Prospect& prospect(Vertex vertex) const { return prospects_[vertex]; }
  const Shortage& shortage(Vertex grant) const { return shortages_.at(grant); }  // It must have one.
  bool has_shortage(Vertex vertex) const { return shortages_.contains(vertex); }
  const Wait& wait_of(const Prospect& prospect) const;

 private:
  Vertex vertex_of(const Prospect& prospect);
  void need(Vertex from, const Prospect& prospect) { graph_.add_edge(from, vertex_of(prospect)); }
  // Each returns false if the prospect holds without any condition.
  bool add_needs(Vertex vertex, const Prospect& prospect);
  bool add_targets(Vertex vertex, ProcessId process, const AwaitedRequest& request);
  bool add_actor_needs(Vertex vertex, const Prospect& prospect);
  bool add_running_calls(Vertex vertex, const ActorRecord& actor, const Prospect& prospect);
  bool add_waits_of(Vertex vertex, const ActorRecord& actor, std::optional<std::uint64_t> call,
                    const std::function<bool(const Wait&)>& counts);
  bool add_awaited_jobs(Vertex vertex, JobWaiter waiter);
  bool add_waits(Vertex vertex, ProcessId process, const std::function<bool(const Wait&)>& counts);
  bool add_grant_needs(Vertex vertex, std::uint64_t id);
  bool add_holder_needs(Vertex vertex, std::uint64_t id);
  bool add_program_needs(Vertex vertex, JobId id);
  void add_dependencies(Vertex vertex, JobId id);
  bool add_job_needs(Vertex vertex, JobId id);

  void index_records();
  const WaitReport* report_of(ProcessId process) const;
  std::vector<ProcessId> processes_of(JobId program) const;
  void settle();
  bool grant_what_fits();

  const ControlStore& core_;
  const ClusterWaits& waits_;
  WaitGraph graph_;
  std::deque<Prospect> prospects_;
  std::map<Prospect, Vertex> vertices_;
  std::vector<Vertex> grants_;  // Those that depend on what the holders leave.
  std::map<Vertex, Shortage> shortages_;
  // The index of each actor's waits in its report, by the number of their call.
  std::multimap<std::tuple<ProcessId, ActorId, std::uint64_t>, std::size_t> waits_of_actors_;
  std::multimap<ProcessId, JobId> programs_in_workers_;
  std::multimap<JobId, JobId> programs_in_jobs_;
  // These are filled only if a request for resources is awaited.
  std::optional<std::vector<Holder>> holders_;
  std::map<JobId, std::vector<std::uint64_t>> pending_requests_;
};

}  // namespace troupe::gcs
