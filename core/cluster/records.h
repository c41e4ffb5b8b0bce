// What the head and the processes both know of actors: plain values. wire.h turns them into messages.
#pragma once

#include <cstdint>
#include <string>

#include "core/base/ids.h"

namespace troupe {

// Numbers are on the wire and in the store.
enum class ActorPhase : std::uint8_t { pending, starting, alive, restarting, dead };
const char* to_string(ActorPhase phase);

// A lane of some process, where calls for the actors on it go.
struct Endpoint {
  ProcessId process;
  NodeId node;
  std::string host_id;
  std::string unix_path;
  std::string tcp_host;
  std::uint16_t tcp_port = 0;
  std::uint16_t lane = 0;   // of the process
  std::int32_t pid = 0;     // on its host
  std::string key = {};     // As in wire::Endpoint.
  bool is_foreign = false;  // As in wire::Endpoint.
  bool operator==(const Endpoint&) const = default;
};

// Who holds a rank in one generation of a group.
struct GroupRank {
  ActorId actor;
  std::uint32_t incarnation = 0;
  ProcessId process;
  NodeId node;

  bool operator==(const GroupRank&) const = default;
};

}  // namespace troupe
