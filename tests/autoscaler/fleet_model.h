// The generated clusters and requests of fleet_simulation_test.cpp, and its reference for what fits where.
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "core/base/labels.h"
#include "gcs/autoscaler/instance.h"
#include "gcs/queue/bounds.h"

namespace troupe::gcs::fleet_tests {

inline constexpr Time kLifetime = 36'000'000;
inline constexpr double kGiB = 1 << 30;

class Random {
 public:
  explicit Random(unsigned seed) : engine_(seed) {}
  std::size_t below(std::size_t count) { return engine_() % count; }
  bool one_in(std::size_t count) { return below(count) == 0; }
  template <class T>
  T pick(std::initializer_list<T> all) {
    return all.begin()[below(all.size())];
  }

 private:
  std::mt19937 engine_;
};

// What becomes of every launch of a type. Kubernetes reports a pending pod as running.
enum class Startup : std::uint8_t { joins, stays_queued, runs_without_joining, is_refused, gets_no_answer };

// A permanent node, or the room for one node of a type.
struct Site {
  std::string name;  // It is empty for the latter.
  Resources total;
  Time lifetime = 0;
  bool starts = true;
};
enum class Sites : std::uint8_t { all, starting };

struct Need {
  std::vector<Resources> bundles = {};
  Strategy strategy = Strategy::pack;
  std::string queue;
  std::vector<std::string> excluded = {}, allowed = {};
  bool is_in_one_rack = false;
  bool is_exclusive = false;
  Time duration = 0;

  std::string describe() const {
    std::string text;
    for (const Resources& bundle : bundles) text += "{" + bundle.describe() + "} ";
    return text +
           fmt::format("strategy {}, queue {}, excluded [{}], allowed [{}], one rack {}, exclusive {}, {} s",
                       static_cast<int>(strategy), queue, fmt::join(excluded, " "), fmt::join(allowed, " "),
                       is_in_one_rack, is_exclusive, duration / 1000);
  }
};

struct Script {
  unsigned tasks = 1, cpus_per_task = 1, gib_per_cpu = 0;
  std::string gpu_model;  // Unless it is empty, each node needs one such GPU.
  bool is_exclusive = false;

  std::string directives() const {
    return fmt::format("--ntasks={} --cpus-per-task={}{}{}{}", tasks, cpus_per_task,
                       gib_per_cpu > 0 ? fmt::format(" --mem-per-cpu={}G", gib_per_cpu) : "",
                       gpu_model.empty() ? "" : " --gres=gpu:" + gpu_model + ":1",
                       is_exclusive ? " --exclusive" : "");
  }
};

class World {
 public:
  // Returns whether the site could hold that bundle alone.
  bool permits(const Need& need, std::size_t bundle, const Site& site) const {
    for (const Queue* queue = find_queue(queues, need.queue); queue != nullptr;
         queue = find_queue(queues, queue->parent)) {
      if (!queue->nodes) continue;
      bool has_label = !queue->nodes->labels.empty() && site.total.units(queue->nodes->labels.front()) > 0;
      if (!has_label && std::ranges::count(queue->nodes->names, site.name) == 0) return false;
    }
    return site.total.covers(need.bundles[bundle]) && std::ranges::count(need.excluded, site.name) == 0 &&
           (need.allowed.empty() || std::ranges::count(need.allowed, site.name) > 0) &&
           (!need.is_exclusive || site.total.units("cpu") == need.bundles[bundle].units("cpu")) &&
           (!need.is_in_one_rack || !rack_of(site).empty()) &&
           (site.lifetime == 0 || need.duration < site.lifetime);
  }

  bool fits(const Need& need, Sites which) const {
    std::vector<const Site*> chosen;
    return completes(need, which, chosen);
  }

  // Tries every number and size of nodes. `need` has the script's queue and duration.
  bool fits(const Script& script, Need need) const {
    need.is_exclusive = script.is_exclusive;
    for (unsigned nodes = 1; nodes <= script.tasks; ++nodes) {
      unsigned min_cpus = (script.tasks + nodes - 1) / nodes * script.cpus_per_task;
      for (unsigned cpus = min_cpus; cpus <= (script.is_exclusive ? 8 : min_cpus); ++cpus) {
        Resources bundle;
        (void)bundle.set("cpu", cpus);
        (void)bundle.set("memory", script.gib_per_cpu * kGiB * cpus);
        if (!script.gpu_model.empty()) {
          (void)bundle.set("gpu", 1);
          (void)bundle.set("gpu_model=" + script.gpu_model, 1);
        }
        need.bundles.assign(nodes, bundle);
        if (fits(need, Sites::all)) return true;
      }
    }
    return false;
  }

  std::size_t max_jobs(const std::string& name) const {
    const Queue* queue = find_queue(queues, name);
    return queue != nullptr && queue->user_jobs > 0 ? queue->user_jobs : SIZE_MAX;
  }

  std::string describe() const {
    std::string text = "the cluster has:";
    for (const NodeType& type : types)
      text += fmt::format("\n  type {}: {}; max {}, cost {}, lifetime {}, startup {}", type.name,
                          type.resources.describe(), type.max, type.cost, type.lifetime,
                          static_cast<int>(startups.at(type.name)));
    for (const Site& site : sites)
      if (!site.name.empty()) text += fmt::format("\n  node {}: {}", site.name, site.total.describe());
    for (const Queue& queue : queues.queues) {
      NodeSet nodes = queue.nodes ? *queue.nodes : NodeSet();
      text += fmt::format("\n  queue {}: parent [{}], nodes [{}], labels [{}], jobs for each user {}",
                          queue.name, queue.parent, fmt::join(nodes.names, " "), fmt::join(nodes.labels, " "),
                          queue.user_jobs);
    }
    return text;
  }

  std::vector<NodeType> types;
  std::map<std::string, Startup> startups;  // By type.
  std::vector<Site> sites;
  QueueTree queues;

 private:
  static std::string rack_of(const Site& site) {
    for (const char* rack : {"rack=1", "rack=2"})
      if (site.total.units(rack) > 0) return rack;
    return {};
  }

  // Returns whether the remaining bundles have sites, after the first ones have taken those in `chosen`.
  bool completes(const Need& need, Sites which, std::vector<const Site*>& chosen) const {
    std::size_t next = chosen.size();
    if (next == need.bundles.size()) return true;
    for (const Site& site : sites) {
      if ((which == Sites::starting && !site.starts) || !permits(need, next, site)) continue;
      Resources sum = need.bundles[next];
      bool is_valid = true;
      for (std::size_t i = 0; i < next; ++i) {
        if (chosen[i] == &site) sum.add(need.bundles[i]);
        Strategy forbidding = chosen[i] == &site ? Strategy::strict_spread : Strategy::strict_pack;
        if (need.strategy == forbidding || (need.is_in_one_rack && rack_of(*chosen[i]) != rack_of(site)))
          is_valid = false;
      }
      // Equal bundles on separate sites take them in order, which keeps the search short.
      bool is_permutation = next > 0 && need.bundles[next] == need.bundles[next - 1] && &site < chosen.back();
      if (!is_valid || is_permutation || !site.total.covers(sum)) continue;
      chosen.push_back(&site);
      if (completes(need, which, chosen)) return true;
      chosen.pop_back();
    }
    return false;
  }
};

inline Resources generate_node(Random& random) {
  Resources total;
  (void)total.set("cpu", random.pick({2, 4, 8}));
  (void)total.set("memory", random.pick({0, 8, 32}) * kGiB);
  if (random.one_in(2)) {
    (void)total.set("gpu", 2);
    total = with_label(total, random.pick({"gpu_model=A100", "gpu_model=H100"}));
  }
  if (!random.one_in(4)) total = with_label(total, random.pick({"pool=a", "pool=b"}));
  return random.one_in(3) ? total : with_label(total, random.pick({"rack=1", "rack=2"}));
}

inline std::shared_ptr<const NodeSet> generate_binding(Random& random) {
  NodeSet nodes;
  if (random.one_in(2)) nodes.labels = {random.pick({"pool=a", "pool=b"})};
  if (random.one_in(4)) nodes.names = {random.pick({"fixed0", "fixed1"})};
  return nodes.labels.empty() && nodes.names.empty() ? nullptr : std::make_shared<NodeSet>(nodes);
}

inline World generate_world(Random& random) {
  World world;
  for (std::size_t i = random.pick({0, 0, 1, 2}); i > 0; --i)
    world.sites.push_back({fmt::format("fixed{}", i - 1), generate_node(random)});
  for (std::size_t i = 1 + random.below(4); i > 0; --i) {
    NodeType type{fmt::format("t{}", i), "simulated", generate_node(random)};
    type.cost = static_cast<double>(1 + random.below(9));
    type.max = static_cast<std::uint32_t>(1 + random.below(3));
    type.join = random.pick({30'000, 400'000});
    type.lifetime = random.one_in(4) ? kLifetime : 0;
    Startup startup = !random.one_in(3) ? Startup::joins
                                        : random.pick({Startup::stays_queued, Startup::runs_without_joining,
                                                       Startup::is_refused, Startup::gets_no_answer});
    world.sites.insert(world.sites.end(), type.max,
                       {"", type.resources, type.lifetime, startup == Startup::joins});
    world.startups[type.name] = startup;
    world.types.push_back(std::move(type));
  }
  world.queues.queues = {{.name = "lab"}, {.name = "one"}, {.name = "two", .parent = "lab"}};
  for (Queue& queue : world.queues.queues) queue.nodes = generate_binding(random);
  world.queues.queues[1].user_jobs = random.pick({0, 1});
  return world;
}

// The scheduler may miss a tight fit of different bundles that share nodes, so these get a strict strategy.
inline Need generate_need(Random& random, const World& world) {
  auto generate_bundle = [&] {
    Resources bundle;
    (void)bundle.set("cpu", random.pick({1, 1, 2, 4}));
    (void)bundle.set("gpu", random.pick({0, 0, 0, 1}));
    (void)bundle.set("memory", random.pick({0, 0, 0, 4, 16}) * kGiB);
    if (random.one_in(4)) (void)bundle.set(random.pick({"pool=a", "gpu_model=A100", "rack=2"}), 1);
    return bundle;
  };
  Need need{.queue = random.pick({kDefaultQueue, "one", "one", "two"})};
  need.strategy =
      random.pick({Strategy::pack, Strategy::spread, Strategy::strict_pack, Strategy::strict_spread});
  need.bundles.assign(1 + random.below(3), generate_bundle());
  if (need.strategy >= Strategy::strict_pack && random.one_in(2)) need.bundles.back() = generate_bundle();
  need.is_in_one_rack = random.one_in(5);
  if (random.one_in(4))
    need.excluded = {"fixed0", world.types.front().name + "-1", world.types.back().name + "-2"};
  return need;
}

inline Script generate_script(Random& random) {
  return {random.pick({1U, 2U, 4U, 6U}), random.pick({1U, 1U, 2U}), random.pick({0U, 0U, 2U}),
          random.pick({"", "", "A100"}), random.one_in(3)};
}

}  // namespace troupe::gcs::fleet_tests
