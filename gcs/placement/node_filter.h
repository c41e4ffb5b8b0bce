// Decides which nodes a request may use, whatever is free on them. Placement, the queue scheduler and the
// autoscaler all ask it, the last one also about nodes that do not exist yet.
//
// Plain data with pure functions, for any thread. A node is given by its resources, which include its labels
// and its name (core/base/labels.h). A node that has not been launched has no name.
#pragma once

#include <compare>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "core/base/ids.h"
#include "core/base/resources.h"
#include "gcs/placement/gang_plan.h"

namespace troupe::gcs {

// The nodes that have one of the names, and those that have all of the labels, if there are any.
struct NodeSet {
  std::vector<std::string> names;  // Sorted.
  std::vector<std::string> labels;

  bool contains(const Resources& node) const;
};

struct NodeFilter {
  std::string queue = {};                                 // It is empty unless that queue is bound to nodes.
  std::vector<std::shared_ptr<const NodeSet>> sets = {};  // Those of the queue and its ancestors.
  std::vector<std::string> allowed_names = {};            // Sorted. If it is empty, every name is allowed.
  std::vector<std::string> excluded_names = {};           // Sorted.
  std::int64_t max_cpu_units = 0;                         // With 0, a node may have any number of CPUs.
  // These cannot run the work for now, for example because they have failed it or are about to expire.
  std::vector<NodeId> excluded_ids = {};

  bool admits_all() const;
  bool admits(const Resources& node, NodeId id = {}) const;
  bool admits(const Host& host) const { return admits(host.slots->total(), host.id); }
  std::vector<Host> admitted(const std::vector<Host>& hosts) const;
  // Returns text to append to a request, such as " on the nodes of queue cpu", or an empty string.
  std::string describe() const;
  auto operator<=>(const NodeFilter&) const = default;
};

}  // namespace troupe::gcs
