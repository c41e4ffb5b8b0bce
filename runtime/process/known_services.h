// The keyed services that this process has found, so that finding a key needs no request to the head.
//
// Owner: Participant. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "core/base/ids.h"

namespace troupe {

struct FoundActor {
  ActorId id;
  std::uint16_t partitions = 0;  // It is 0 unless the actor is a keyed service.
  std::string class_name;
};

class KnownServices {
 public:
  std::optional<FoundActor> find(const std::string& name) const {
    std::lock_guard lock(mutex_);
    auto found = by_name_.find(name);
    return found != by_name_.end() ? std::optional(found->second) : std::nullopt;
  }
  void add(const std::string& name, const FoundActor& service) {
    std::lock_guard lock(mutex_);
    by_name_[name] = service;
  }
  // This partition has exited, so the name may come to mean another service.
  void forget(ActorId partition) {
    std::lock_guard lock(mutex_);
    std::erase_if(by_name_, [&](const auto& entry) {
      return partition.value - entry.second.id.value < entry.second.partitions;
    });
  }

 private:
  mutable std::mutex mutex_;
  std::map<std::string, FoundActor> by_name_;
};

}  // namespace troupe
