// The actor records that the head and other processes share. They are plain values, which wire.h serializes.
#pragma once

#include <cstdint>
#include <string>

#include "core/base/ids.h"

namespace troupe {

// The numeric values are part of the wire and store formats.
enum class ActorPhase : std::uint8_t { pending, starting, alive, restarting, dead };
const char* to_string(ActorPhase phase);

// The lane of a process to which calls for its actors are sent.
struct Endpoint {
  ProcessId process;
  NodeId node;
  std::string host_id;
  std::string unix_path;
  std::string tcp_host;
  std::uint16_t tcp_port = 0;
  std::uint16_t lane = 0;   // The index within the process.
  std::int32_t pid = 0;     // On `host`.
  std::string key = {};     // As in wire::Endpoint.
  bool is_foreign = false;  // As in wire::Endpoint.
  bool operator==(const Endpoint&) const = default;
};

// The member that holds a rank in one generation of a group.
struct GroupRank {
  ActorId actor;
  std::uint32_t incarnation = 0;
  ProcessId process;
  NodeId node;

  bool operator==(const GroupRank&) const = default;
};

}  // namespace troupe
