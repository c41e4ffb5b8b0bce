#include "gcs/control_store/node_health.h"

#include <fmt/core.h>

#include <algorithm>

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxFaultReasonBytes = 500, kMaxFaults = 256;

bool is_same_fault(const NodeFault& one, const NodeFault& other) {
  return one.gpu == other.gpu && one.cause == other.cause;
}

}  // namespace

bool NodeHealth::add(NodeFault fault, std::int32_t gpu_count, Time now) {
  bool is_known =
      std::ranges::any_of(faults_, [&](const NodeFault& known) { return is_same_fault(known, fault); });
  bool is_valid = fault.gpu >= NodeFault::kWholeNode && fault.gpu < gpu_count;
  if (is_known || !is_valid || faults_.size() >= kMaxFaults) return false;
  fault.reason.resize(std::min(fault.reason.size(), kMaxFaultReasonBytes));
  fault.since = now;
  faults_.push_back(std::move(fault));
  return true;
}

bool NodeHealth::end(const NodeFault& fault) {
  return std::erase_if(faults_, [&](const NodeFault& known) { return is_same_fault(known, fault); }) > 0;
}

bool NodeHealth::has_cause(const std::string& cause) const {
  return std::ranges::count(faults_, cause, &NodeFault::cause) > 0;
}

bool NodeHealth::is_in_service(std::int32_t gpu) const {
  return std::ranges::count(faults_, gpu, &NodeFault::gpu) == 0;
}

// The autoscaler replaces a node of its own as a whole, so one bad GPU closes it.
bool NodeHealth::closes_node(bool is_autoscaled) const {
  return is_autoscaled ? has_faults() : !is_in_service(NodeFault::kWholeNode);
}

const NodeFault* NodeHealth::evicting_fault() const {
  auto found = std::ranges::find_if(faults_, [](const NodeFault& fault) {
    return fault.gpu == NodeFault::kWholeNode && fault.evicts_work();
  });
  return found == faults_.end() ? nullptr : &*found;
}

std::string NodeHealth::why_work_leaves(const std::string& node_name) const {
  const NodeFault* fault = is_evicting() ? evicting_fault() : nullptr;
  return fault != nullptr ? fault->describe(node_name) : fmt::format("node {} is being drained", node_name);
}

}  // namespace troupe::gcs
