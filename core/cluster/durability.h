// How an actor was asked to be durable; plain values that travel with its spawn.
#pragma once

#include <cstdint>
#include <string>

#include "core/base/ids.h"

namespace troupe {

struct Durability {
  // Numbers are on the wire.
  enum class Place : std::uint8_t {
    node = 0,    // files in the folder of the node agent: survives the worker, not the node
    shared = 1,  // files in a folder that all nodes see
    store = 2,   // the head's Redis, with blobs for large values
  };

  Place place = Place::node;
  std::string path;                  // shared: the folder
  std::uint64_t key = 0;             // random, so that a journal is never taken for another actor's
  std::uint64_t snapshot_calls = 0;  // 0: not by count
  std::uint64_t snapshot_ms = 0;     // 0: not by time
  std::uint64_t snapshot_bytes = 64 << 20;
  std::uint64_t journal_limit = 1 << 30;
  bool is_place_default = false;  // The program has not chosen it, so an existing journal stays where it is.

  // Takes the identity and the location of an existing journal.
  void continue_in(const Durability& kept) {
    place = kept.place;
    path = kept.path;
    key = kept.key;
  }

  bool operator==(const Durability&) const = default;
};

// A keyed service consists of `count` durable actors with consecutive IDs, each of which holds a share of the
// keys. The first has the service's name, and owns the others.
struct KeyPartitioning {
  std::string service;
  std::uint16_t count = 0;  // With 0, the actor has no keys.
  std::uint16_t index = 0;
  std::uint64_t unload_ms = 60'000;

  // `self` is the partition that has this index.
  ActorId first(ActorId self) const { return {self.value - index}; }
  bool includes(ActorId self, ActorId other) const { return other.value - first(self).value < count; }
  bool operator==(const KeyPartitioning&) const = default;
};
inline constexpr int kMaxKeyPartitions = 1024;

}  // namespace troupe
