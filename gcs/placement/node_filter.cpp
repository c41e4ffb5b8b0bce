#include "gcs/placement/node_filter.h"

#include <algorithm>
#include <iterator>

#include "gcs/placement/topology.h"

namespace troupe::gcs {
namespace {

bool is_named_in(const Resources& node, const std::vector<std::string>& names) {
  return !names.empty() && std::binary_search(names.begin(), names.end(), label_value(node, "node"));
}

}  // namespace

bool NodeSet::contains(const Resources& node) const {
  auto has_label = [&](const std::string& label) { return node.units(label) > 0; };
  return is_named_in(node, names) || (!labels.empty() && std::ranges::all_of(labels, has_label));
}

bool NodeFilter::admits_all() const {
  return sets.empty() && allowed_names.empty() && excluded_names.empty() && max_cpu_units == 0 &&
         excluded_ids.empty();
}

bool NodeFilter::admits(const Resources& node, NodeId id) const {
  return std::ranges::all_of(sets, [&](const auto& set) { return set->contains(node); }) &&
         (allowed_names.empty() || is_named_in(node, allowed_names)) && !is_named_in(node, excluded_names) &&
         (max_cpu_units == 0 || node.units("cpu") <= max_cpu_units) &&
         std::ranges::count(excluded_ids, id) == 0;
}

std::vector<Host> NodeFilter::admitted(const std::vector<Host>& hosts) const {
  std::vector<Host> found;
  std::ranges::copy_if(hosts, std::back_inserter(found), [this](const Host& host) { return admits(host); });
  return found;
}

std::string NodeFilter::describe() const {
  std::string text = max_cpu_units > 0 ? " as a whole node" : "";
  if (!allowed_names.empty()) text += " within its node list";
  if (!excluded_names.empty()) text += " outside of its excluded nodes";
  return queue.empty() ? text : text + " on the nodes of queue " + queue;
}

}  // namespace troupe::gcs
