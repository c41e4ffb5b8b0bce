// Troupe's own detached actors, such as the serving controller and its gateways. They outlive upgrades, so a
// node runs them with its installed `troupe`, whichever program has spawned them. Pure and thread-safe.
#pragma once

#include <string_view>

namespace troupe {

// The name decides, because the stored specs of every release have it.
constexpr bool is_cluster_service(std::string_view class_name) {
  return class_name.starts_with("troupe::serve::");
}

}  // namespace troupe
