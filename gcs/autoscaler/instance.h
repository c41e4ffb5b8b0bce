// Node types, and the state machine of an autoscaled node. They are plain data and a pure, thread-safe table.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/base/resources.h"
#include "gcs/queue/demand.h"

namespace troupe::gcs {

struct NodeType {
  std::string name;
  std::string engine;     // The provider, such as "local" or "slurm".
  Resources resources;    // For each node.
  double cost = 1;        // Relative to the other types.
  std::uint32_t min = 0;  // These nodes run regardless of demand.
  std::uint32_t max = 0;
  Time join = 120'000;  // A node may be pending for this long, and must then join within it.
  std::map<std::string, std::string> settings;  // For the provider.
  std::vector<std::string> options;             // Arguments for the provider's own command.
  Time lifetime = 0;  // From a node's start until it is told to shut down, or 0 if it has no time limit.

  // Work on a new node must end before this time has passed.
  Time time_left() const {
    constexpr Time kStartup = 10'000;
    return lifetime == 0 ? INT64_MAX : lifetime - kStartup + 1;
  }
  bool lasts(Time duration) const { return duration == 0 || duration < time_left(); }
};

// The record is stored before the provider is called, so a restarted head knows every instance that may
// exist. Each step is idempotent.
enum class InstancePhase : std::uint8_t {
  wanted,    // The launch is being requested, or is about to be.
  launched,  // The provider has accepted it, but it has not joined.
  joined,    // It is a node of the cluster.
  leaving,   // It accepts no new work, and its work moves or finishes.
  ending,    // The provider is asked to terminate it.
  gone
};
inline constexpr int kInstancePhases = 6;
const char* to_string(InstancePhase phase);

struct Instance {
  std::uint64_t number = 0;  // Numbers are never reused.
  std::string type, engine;
  std::string name;  // The name of both the node and the provider's machine.
  InstancePhase phase = InstancePhase::wanted;
  Time since = 0;   // When it entered this phase.
  std::string why;  // The reason for its launch or removal.
  bool operator==(const Instance&) const = default;
};

enum class InstanceTrigger : std::uint8_t {
  taken,     // The provider has accepted the launch.
  refused,   // The provider will not start it.
  vanished,  // The provider does not know it.
  joined,    // Its node has joined the cluster.
  failed,    // It exited before joining, or timed out.
  lost,      // Its node has left the cluster.
  unneeded,
  needed,  // It is needed again.
  emptied  // It has no actors or objects left.
};

// The action that a transition requires, besides storing the record.
enum class InstanceDuty : std::uint8_t { none, launch, close, reopen, remove, end };

struct InstanceStep {
  InstancePhase to;
  InstanceDuty duty = InstanceDuty::none;
};

// Returns nothing if the trigger is stale.
std::optional<InstanceStep> step(InstancePhase phase, InstanceTrigger trigger);

// A machine as its provider reports it.
struct Machine {
  enum class State : std::uint8_t { queued, running, ended };
  std::string name;
  State state = State::running;
  std::string note;  // The provider's name for it, and why it is pending or has exited.
};

}  // namespace troupe::gcs
