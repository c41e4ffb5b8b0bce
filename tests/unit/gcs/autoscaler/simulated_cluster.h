// A simulated cluster for the autoscaler, with machines that join after a delay or fail, and work that
// reserves resources on them. The test advances the time, and the randomness is seeded.
#pragma once

#include <algorithm>
#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "gcs/autoscaler/autoscaler.h"
#include "tests/unit/gcs/amounts.h"

namespace troupe::gcs {

inline NodeType type_of(const std::string& name, Resources each, std::uint32_t max, double cost = 1) {
  NodeType type;
  type.name = name;
  type.engine = "imagined";
  type.resources = std::move(each);
  type.max = max;
  type.cost = cost;
  return type;
}

class SimulatedCluster {
 public:
  struct FaultRates {
    double refused = 0, slow = 0, ends = 0, dies = 0;  // Probabilities per launch.
  };

  SimulatedCluster(std::vector<NodeType> types, FleetRules rules)
      : scaler(types, rules), types_(std::move(types)) {}

  void submit(Resources wanted, std::uint64_t count, Time lasts) {
    if (count > 0) waiting.push_back({std::move(wanted), count, lasts});
  }

  // Advances the time by `passed` milliseconds and runs the autoscaler once.
  void turn(Time passed) {
    now += passed;
    for (auto& [name, machine] : machines) advance(machine);
    std::erase_if(machines, [](const auto& one) { return one.second.is_gone; });
    place();
    Orders out;
    std::vector<Machine> list;
    for (const auto& [name, machine] : machines) list.push_back({name, Machine::State::running, ""});
    scaler.listed("imagined", list, now, out);
    carry_out(out);
    FleetSnapshot snapshot;
    for (auto& [name, machine] : machines) {
      if (!machine.has_joined) continue;
      bool works = !machine.work.empty();
      snapshot.nodes.push_back({name, &machine.slots, machine.is_open, works, !works, 0});
    }
    for (const Work& one : waiting)
      snapshot.wishes.push_back({{one.wanted}, Strategy::pack, one.count, "work"});
    Orders more;
    scaler.decide(snapshot, now, more);
    carry_out(more);
  }

  std::size_t joined() const {
    return static_cast<std::size_t>(std::count_if(machines.begin(), machines.end(),
                                                  [](const auto& one) { return one.second.has_joined; }));
  }

  struct Work {
    Resources wanted;
    std::uint64_t count;
    Time lasts;
  };
  struct Node {
    NodeSlots slots;
    Time joins, dies;
    bool has_joined = false, is_open = true, is_gone = false;
    std::multimap<Time, std::pair<Resources, GpuSlots>> work = {};  // by finish time
  };

  Autoscaler scaler;
  Time now = 1'000'000;
  Time delay = 60'000;  // until a machine joins
  FaultRates fault_rates;
  std::mt19937 random{1};
  std::vector<Work> waiting;
  std::map<std::string, Node> machines;
  std::map<std::string, int> launched;  // by type
  std::set<std::string> names;          // All names that were ever used.
  std::vector<std::string> faults;      // The autoscaler's mistakes.

 private:
  bool happens(double chance) { return std::uniform_real_distribution<>()(random) < chance; }

  void advance(Node& node) {
    if (!node.has_joined && now >= node.joins) node.has_joined = true;
    if (now >= node.dies) {
      for (const auto& [end, one] : node.work) submit(one.first, 1, std::max<Time>(1, end - now));
      node.is_gone = true;
      return;
    }
    while (!node.work.empty() && node.work.begin()->first <= now) {
      node.slots.give_back(node.work.begin()->second.first, node.work.begin()->second.second);
      node.work.erase(node.work.begin());
    }
  }

  // Chooses nodes round-robin, so that the work is spread.
  Node* next_with_capacity(const Resources& wanted) {
    auto at = machines.upper_bound(last_);
    for (std::size_t seen = 0; seen < machines.size(); ++seen, ++at) {
      if (at == machines.end()) at = machines.begin();
      Node& node = at->second;
      if (!node.has_joined || !node.is_open || !node.slots.fits(wanted)) continue;
      last_ = at->first;
      return &node;
    }
    return nullptr;
  }

  void place() {
    for (Work& one : waiting) {
      while (one.count > 0) {
        Node* node = next_with_capacity(one.wanted);
        if (node == nullptr) break;
        node->work.emplace(now + one.lasts, std::pair(one.wanted, node->slots.take(one.wanted)));
        --one.count;
      }
    }
    std::erase_if(waiting, [](const Work& one) { return one.count == 0; });
  }

  void carry_out(const Orders& orders) {
    for (std::uint64_t number : orders.launch) launch(number);
    for (const auto& close : orders.close) machines.at(close.node).is_open = false;
    for (const auto& name : orders.reopen) machines.at(name).is_open = true;
    for (const auto& name : orders.remove) {
      if (!machines.at(name).work.empty()) faults.push_back(name + " was removed in use");
      machines.erase(name);
    }
    for (const auto& end : orders.end) {
      auto at = machines.find(end.name);
      if (at == machines.end()) continue;
      if (!at->second.work.empty()) faults.push_back(end.name + " was ended in use");
      machines.erase(at);
    }
  }

  void launch(std::uint64_t number) {
    const Instance& instance = *scaler.instance(number);
    if (!names.insert(instance.name).second) faults.push_back(instance.name + " was launched twice");
    ++launched[instance.type];
    Orders out;
    if (happens(fault_rates.refused)) {
      scaler.refused(number, "there is no such machine now", now, out);
      return carry_out(out);
    }
    const NodeType& type = *scaler.type(instance.type);
    constexpr Time kNever = Time{1} << 60;
    Time joins = now + delay * (happens(fault_rates.slow) ? 10 : 1), dies = kNever;
    if (happens(fault_rates.ends)) dies = now + delay / 2;
    if (happens(fault_rates.dies)) dies = joins + delay / 2;
    machines.emplace(instance.name, Node{NodeSlots(type.resources), joins, dies});
    scaler.launched(number, now, out);
    carry_out(out);
  }

  std::vector<NodeType> types_;
  std::string last_;  // The last node that was given work.
};

}  // namespace troupe::gcs
