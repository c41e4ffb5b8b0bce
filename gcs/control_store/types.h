// The vocabulary of the control store's pure core: plain values, no wire types.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/error.h"
#include "core/base/ids.h"
#include "core/base/resources.h"
#include "core/cluster/durability.h"
#include "core/cluster/job_states.h"
#include "core/cluster/records.h"
#include "core/cluster/recovery.h"
#include "core/programs/manifest.h"
#include "gcs/placement/bundles.h"
#include "gcs/queue/demand.h"

namespace troupe::gcs {

using RequestId =
    std::uint64_t;           // chosen by the caller of the core; comes back in one Reply; 0: no answer wanted
using Turn = std::uint64_t;  // numbers the batches written to the store
using Cause = std::shared_ptr<const Error>;

enum class Isolation : std::uint8_t { process, light };
enum class Table : std::uint8_t {
  nodes,
  jobs,
  actors,
  counters,
  gangs,
  instances,
  submissions,
  batch_jobs,
  job_outputs,
  job_usage,
  usage
};
inline constexpr int kTables = 11;
enum class Counter : std::uint8_t { node, job, process };  // keys of Table::counters
inline constexpr int kCounters = 3;

const char* to_string(Table table);

struct NodeInfo {
  std::string name;
  std::string host_id;
  std::int32_t pid = 0;
  std::string address;
  Resources resources;
  std::string objects_path;  // of its object store; see wire::NodeInfo
  std::uint16_t objects_port = 0;
  Time expires = 0;                              // The time at which it must shut down, or 0.
  std::vector<std::uint8_t> gpu_distances = {};  // See GpuLinks.
  std::string users_objects_path = {};
  std::string isolation_problem = {};
  double price = 0;  // For one hour.
  bool is_unchecked = false;
};

// Mirrors wire::NodeFault.
struct NodeFault {
  static constexpr std::int32_t kWholeNode = -1;

  std::int32_t gpu = kWholeNode;
  std::string cause, reason;
  Time since = 0;
  bool is_over = false;

  // A node that fails to start new jobs may still run its others well.
  bool evicts_work() const { return cause != "start_failure"; }

  // Returns "node a" or "GPU 1 of node a".
  std::string subject(const std::string& node) const {
    return (gpu == kWholeNode ? "node " : "GPU " + std::to_string(gpu) + " of node ") + node;
  }
  std::string describe(const std::string& node) const {
    return subject(node) + " is out of service: " + reason;
  }
};

struct JobInfo {
  JobId job;
  std::string name;
  std::string executable;
  std::uint64_t fingerprint = 0;
  std::vector<std::string> arguments;
  std::vector<std::string> environment;
  std::string directory;
  std::string host_id;
  std::int32_t pid = 0;
  ProgramManifest manifest = {};
  std::string owner = {};  // A user, or empty for the cluster token.
  JobId batch_job = {};    // The batch job in which it runs, as the program has stated.
};

// Each user has their own names for actors and gangs. Others write such a name as "~USER/NAME".
inline std::string qualified_name(const std::string& user, const std::string& name) {
  return user.empty() || name.empty() ? name : "~" + user + "/" + name;
}

struct ActorSpec {
  ActorId actor;
  std::string class_name;
  std::string args;
  std::string name;
  std::string node;  // affinity
  Resources resources;
  ActorId owner;
  std::int32_t max_restarts = 0;
  Time restart_window = 0;  // in which they count; 0: the actor's life
  Isolation isolation = Isolation::process;
  bool detached = false;
  bool get_or_create = false;
  bool shared = false;  // another build of its program may host it
  bool pinned = false;  // to CPUs that the agent picks
  Seat seat;            // in a gang
  std::optional<Durability> durability;
  std::uint16_t threads = 0;  // As in wire::ActorOptions.
  std::string user = {};      // As in wire::ActorSpec.
  std::string queue = {};     // As in wire::ActorSpec.
  // As in wire::ActorOptions. The values may be secrets, so no listing has them.
  std::vector<std::string> environment = {};
  KeyPartitioning partitioning = {};
  bool follows_owner = false;  // See followers.cpp.

  std::string full_name() const { return qualified_name(user, name); }
  bool has_journal_on_node() const { return durability && durability->place == Durability::Place::node; }
  // Returns 0 unless it is the first partition of a keyed service.
  std::uint16_t partitions() const { return partitioning.index == 0 ? partitioning.count : 0; }
  bool operator==(const ActorSpec&) const = default;
};
using SpecPtr = std::shared_ptr<const ActorSpec>;

// What callers must know of an actor.
struct ActorState {
  ActorId actor;
  std::uint32_t incarnation = 0;
  ActorPhase phase = ActorPhase::pending;
  bool infeasible = false;
  std::shared_ptr<const Endpoint> endpoint;  // when alive
  Cause failure;                             // how the incarnation before ended; or why no node can hold it
  SpecPtr spec;                              // none for an actor that is not known
  bool is_stopped = false;
};

// Places that are had together or not at all. Its number is one of its spawner's actor ids.
struct GangSpec {
  Demand demand;  // as its owner asked; `submitted` is filled in here
  std::string name;
  ActorId owner;  // none: the process that asked
  bool detached = false;
  bool get_or_create = false;
  bool ends_with_actors = false;  // when the last one that belongs to it has ended
  std::vector<std::string> excluded_nodes = {};
  // These are those of a batch job, from which they are restored.
  std::vector<std::string> allowed_nodes = {};
  bool takes_whole_nodes = false;

  std::string full_name() const { return qualified_name(demand.user, name); }
};
using GangPtr = std::shared_ptr<const GangSpec>;

enum class GangPhase : std::uint8_t { waiting, placed, leaving };
const char* to_string(GangPhase phase);

// Why a node has left, or why the job of a driver has ended. Only `lost` is a failure.
enum class EndCause : std::uint8_t { lost, finished, killed, cluster_shutdown };

struct GangState {
  GangId gang;
  GangPhase phase = GangPhase::waiting;
  std::uint32_t epoch = 0;         // how often it has been placed
  std::vector<std::string> nodes;  // of each bundle, when it is placed
  std::string waiting;             // why it waits, in words
  Cause failure;                   // no cluster like this one could hold it
  WaitReason reason = WaitReason::none;
};

inline ProcessId spawner_of(GangId gang) { return {gang.value >> kActorCounterBits}; }

// Why actors must leave their place.
struct Eviction {
  Eviction(std::string text = {}, Cause data = nullptr)  // NOLINT(google-explicit-constructor)
      : why(std::move(text)), cause(std::move(data)) {}
  std::string why;
  Cause cause;  // If it is set, the actors' failures carry it.
};

struct IncarnationOver {
  ActorId actor;
  std::uint32_t incarnation;  // it and all before it
  Cause why;
  bool final;  // there will be no other
};

}  // namespace troupe::gcs
