// Nodes that come and go by themselves: their types, and the life of each one, from the wish to its end.
//
// Plain data and a pure table; any thread.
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
  std::string engine;                           // that starts them: "local", "slurm"
  Resources resources;                          // of each
  double cost = 1;                              // against that of the others
  std::uint32_t min = 0;                        // that are there whatever is wanted
  std::uint32_t max = 0;                        // at once
  Time join = 120'000;                          // from its start until it must be in the cluster
  std::map<std::string, std::string> settings;  // for the engine
  std::vector<std::string> options;             // the same, as its own command takes them
  Time lifetime = 0;  // From a node's start until it is told to shut down, or 0 if it has no time limit.

  // Returns whether a new node still has this much time left once work can be placed on it.
  bool lasts(Time duration) const {
    constexpr Time kStartup = 10'000;
    return lifetime == 0 || duration == 0 || duration + kStartup <= lifetime;
  }
};

// Its record is written before the engine hears of it, so that a head which starts anew knows all there may
// be. Each step may be taken again.
enum class InstancePhase : std::uint8_t {
  wanted,    // the engine is asked for it, or is about to be
  launched,  // the engine has it; it has not joined
  joined,    // it is a node of the cluster
  leaving,   // takes nothing new; what is there goes elsewhere or ends
  ending,    // the engine is told to end it
  gone
};
inline constexpr int kInstancePhases = 6;
const char* to_string(InstancePhase phase);

struct Instance {
  std::uint64_t number = 0;  // each is given once
  std::string type, engine;
  std::string name;  // of its node, and at its engine
  InstancePhase phase = InstancePhase::wanted;
  Time since = 0;   // it is in that phase
  std::string why;  // it is wanted, or had to go
  bool operator==(const Instance&) const = default;
};

enum class InstanceTrigger : std::uint8_t {
  taken,     // the engine has it
  refused,   // the engine will not start it
  vanished,  // the engine does not know it
  joined,    // its node is in the cluster
  failed,    // it has ended before it joined, or is late
  lost,      // its node has left the cluster
  unneeded,
  needed,  // again
  emptied  // nobody and nothing is left there
};

// What is to be done about it, besides writing it down.
enum class InstanceDuty : std::uint8_t { none, launch, close, reopen, remove, end };

struct InstanceStep {
  InstancePhase to;
  InstanceDuty duty = InstanceDuty::none;
};

// None: the trigger is stale, and changes nothing.
std::optional<InstanceStep> step(InstancePhase phase, InstanceTrigger trigger);

// A machine as its engine shows it.
struct Machine {
  enum class State : std::uint8_t { queued, running, ended };
  std::string name;
  State state = State::running;
  std::string note;  // why it waits or has ended; what the engine calls it
};

}  // namespace troupe::gcs
