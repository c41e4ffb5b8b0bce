// The file of `troupe durable export`. Format 1 is the state of one actor: a snapshot's image with its class,
// its origin and a checksum. Format 2 has such a state, and the actor's options, for each actor of a service.
//
// Pure; any thread.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "runtime/durable/block.h"

namespace troupe {

struct StateFile {
  std::string_view class_name;
  std::uint64_t origin = 0;  // Identifies the actor that exported it.
  std::span<const std::byte> image;
};

Bytes encode_state_file(const StateFile& state);
// The result points into `bytes`. Fails with invalid_argument, and a message that continues the file's name.
Result<StateFile> decode_state_file(std::span<const std::byte> bytes);

struct ServiceFile {
  struct Actor {
    std::span<const std::byte> spec;   // A wire::ActorSpec as a flat array. It is empty in format 1.
    std::span<const std::byte> state;  // It has format 1.
  };
  std::string_view cluster;  // The ID of the cluster, or empty in format 1.
  std::vector<Actor> actors;
};

Bytes encode_service_file(const ServiceFile& service);
// Reads both formats, and checks each state. It is otherwise like decode_state_file().
Result<ServiceFile> decode_service_file(std::span<const std::byte> bytes);

}  // namespace troupe
