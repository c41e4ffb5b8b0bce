// Maintains the instance records, and applies the providers' responses.
#include "gcs/autoscaler/autoscaler.h"

#include <algorithm>

namespace troupe::gcs {
Autoscaler::Autoscaler(std::vector<NodeType> types, FleetRules rules)
    : types_(std::move(types)), rules_(rules) {}

void Autoscaler::restore(std::vector<Instance> known) {
  for (Instance& one : known) known_[one.number].record = std::move(one);
}

bool Autoscaler::advance(Known& one, InstanceTrigger trigger, Time now, Orders& out, std::string why) {
  Instance& record = one.record;
  std::optional<InstanceStep> next = step(record.phase, trigger);
  if (!next) return false;
  if (next->to != record.phase) {
    record.phase = next->to;
    record.since = now;
    one.is_listed = false;
    one.machine.reset();
    one.idle_since = 0;
  }
  if (!why.empty()) record.why = std::move(why);
  one.ordered_at = now;
  out.write.insert(record.number);
  switch (next->duty) {
    case InstanceDuty::none:
      break;
    case InstanceDuty::launch:
      one.is_launching = true;
      out.launch.push_back(record.number);
      break;
    case InstanceDuty::close:
      out.close.push_back({record.name});
      break;
    case InstanceDuty::reopen:
      out.reopen.push_back(record.name);
      break;
    case InstanceDuty::remove:
      out.remove.push_back(record.name);
      break;
    case InstanceDuty::end:
      out.end.push_back({record.engine, record.name});
      break;
  }
  return true;
}

// The filter admits the type, but may exclude some of the names that its nodes could get. A permanent node
// with such a name would be mistaken for the new one.
void Autoscaler::launch(const FleetSnapshot& snapshot, const NodeType& type, const NodeFilter& filter,
                        std::string why, Time now, Orders& out) {
  std::uint64_t number = known_.empty() ? 1 : known_.rbegin()->first + 1;
  auto name = [&] { return type.name + "-" + std::to_string(number); };
  while (snapshot.names.contains(name()) || std::ranges::binary_search(filter.excluded_names, name()))
    ++number;
  Known& one = known_[number];
  one.record = {number, type.name, type.engine, name(), InstancePhase::wanted, now, std::move(why)};
  one.is_launching = true;
  out.write.insert(number);
  out.launch.push_back(number);
}

void Autoscaler::launched(std::uint64_t number, Time now, Orders& out) {
  auto at = known_.find(number);
  if (at == known_.end()) return;
  at->second.is_launching = false;
  advance(at->second, InstanceTrigger::taken, now, out);
}

void Autoscaler::refused(std::uint64_t number, const std::string& why, Time now, Orders& out) {
  auto at = known_.find(number);
  if (at == known_.end()) return;
  at->second.is_launching = false;
  if (advance(at->second, InstanceTrigger::refused, now, out, why)) back_off(at->second, why, now);
}

void Autoscaler::unsure(std::uint64_t number) {
  if (auto at = known_.find(number); at != known_.end()) at->second.is_launching = false;
}

void Autoscaler::listed(const std::string& engine, const std::vector<Machine>& machines, Time asked,
                        Orders& out) {
  std::map<std::string, const Machine*> by_name;
  for (const Machine& machine : machines) by_name[machine.name] = &machine;
  for (auto& [number, one] : known_) {
    if (one.record.engine != engine || one.record.phase == InstancePhase::gone) continue;
    auto found = by_name.find(one.record.name);
    bool is_there = found != by_name.end();
    if (!one.is_launching && asked > one.record.since) {
      one.is_listed = true;
      one.machine = is_there ? std::optional(*found->second) : std::nullopt;
    }
    if (is_there) by_name.erase(found);
  }
  // These machines belong to abandoned launches, or their records were lost with the store.
  for (const auto& [name, machine] : by_name) out.end.push_back({engine, name});
}

void Autoscaler::decide(const FleetSnapshot& snapshot, Time now, Orders& out) {
  if (began_ == 0) began_ = now;
  Nodes nodes;
  for (const SeenNode& node : snapshot.nodes) nodes[node.name] = &node;
  for (auto& [number, one] : known_) {
    auto node = nodes.find(one.record.name);
    // Ending the machine of an agent that has merely stalled would kill its jobs.
    bool has_ended = one.is_listed && (!one.machine || one.machine->state == Machine::State::ended);
    if (node == nodes.end() && snapshot.missing.contains(one.record.name) && !has_ended) continue;
    follow(one, node == nodes.end() ? nullptr : node->second, now, out);
  }
  if (!ends_) {
    grow(snapshot, nodes, now, out);
    shrink(nodes, now, out);
  }
  // The newest record is retained, because numbering continues from it.
  std::size_t gone = 0;
  for (const auto& [number, one] : known_) gone += one.record.phase == InstancePhase::gone;
  for (auto at = known_.begin(); gone > rules_.gone;) {
    if (at->second.record.phase != InstancePhase::gone) {
      ++at;
      continue;
    }
    out.write.insert(at->first);
    at = known_.erase(at);
    --gone;
  }
}

bool Autoscaler::has_ended() const {
  return std::all_of(known_.begin(), known_.end(),
                     [](const auto& one) { return one.second.record.phase == InstancePhase::gone; });
}

const Instance* Autoscaler::instance(std::uint64_t number) const {
  auto at = known_.find(number);
  return at == known_.end() ? nullptr : &at->second.record;
}

const NodeType* Autoscaler::type(const std::string& name) const {
  auto at = std::find_if(types_.begin(), types_.end(), [&](const NodeType& one) { return one.name == name; });
  return at == types_.end() ? nullptr : &*at;
}

std::vector<const Instance*> Autoscaler::instances() const {
  std::vector<const Instance*> all;
  for (const auto& [number, one] : known_) all.push_back(&one.record);
  return all;
}

}  // namespace troupe::gcs
