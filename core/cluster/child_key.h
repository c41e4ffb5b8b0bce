// The journal key of a durable child, which follows from the spawn that has created it. A parent that repeats
// the spawn therefore gets the same child. The keys are stored, so the calculation must not change.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "core/base/ids.h"

namespace troupe {

// It omits the order of spawns, because another build's constructor may spawn its children in another order.
std::string describe_child(std::string_view class_name, std::string_view name,
                           std::span<const std::byte> arguments);

struct ChildOrigin {
  std::uint64_t parent_key = 0;
  ActorId parent;
  std::string_view description;

  // `earlier` counts the constructor's earlier spawns with the same description.
  std::uint64_t key_in_constructor(std::string_view service_key, std::uint64_t earlier) const;
  // `earlier` counts the call's earlier spawns.
  std::uint64_t key_in_call(std::uint64_t caller, std::uint64_t sequence, std::uint64_t earlier) const;
};

}  // namespace troupe
