// Converts gangs between wire types and the control store's types. Identical bundles are sent only once.
#include <algorithm>

#include "core/control/kj_error.h"
#include "gcs/head/wire.h"
#include "gcs/queue/bundle_bytes.h"

namespace troupe::gcs {
namespace {

static_assert(static_cast<int>(wire::Strategy::STRICT_SPREAD) == static_cast<int>(Strategy::strict_spread));
static_assert(static_cast<int>(wire::GangPhase::LEAVING) == static_cast<int>(GangPhase::leaving));

constexpr std::size_t kMaxBundles = 100'000;  // Reading stops here, and larger gangs are rejected later.

std::shared_ptr<const NodeSet> read_node_set(wire::Queue::Reader queue) {
  if (!queue.hasNodeNames() && !queue.hasNodeLabels()) return nullptr;
  auto nodes =
      std::make_shared<NodeSet>(NodeSet{read_texts(queue.getNodeNames()), read_texts(queue.getNodeLabels())});
  std::ranges::sort(nodes->names);
  return nodes;
}

}  // namespace

std::shared_ptr<GangSpec> read(wire::Gang::Reader from) {
  auto spec = std::make_shared<GangSpec>();
  Demand& demand = spec->demand;
  demand.id = {from.getGang()};
  std::size_t bytes = 0;
  for (auto alike : from.getBundles()) {
    std::size_t count = std::min<std::size_t>(alike.getCount(), kMaxBundles - demand.bundles.size());
    Resources bundle = read(alike.getResources());
    bytes += bundle_bytes(bundle, count);
    if (bytes > kMaxBundleBytes) kj::throwFatalException(kj_exception(too_many_bundle_bytes(bytes)));
    demand.bundles.insert(demand.bundles.end(), count, bundle);
  }
  demand.strategy = static_cast<Strategy>(from.getStrategy());
  if (from.getQueue().size() != 0) demand.queue = text(from.getQueue());
  demand.priority = from.getPriority();
  demand.estimate = from.getEstimateMs();
  demand.preemptible = from.getPreemptible();
  demand.notice = from.getNoticeMs();
  demand.user = text(from.getUser());
  spec->name = text(from.getName());
  spec->owner = {from.getOwner()};
  spec->detached = from.getDetached();
  spec->get_or_create = from.getGetOrCreate();
  spec->ends_with_actors = from.getEndsWithActors();
  demand.topology = read_topology(from.getTopology());
  for (auto name : from.getExcludedNodes()) spec->excluded_nodes.push_back(text(name));
  return spec;
}

void write(wire::Gang::Builder to, const GangSpec& from) {
  const Demand& demand = from.demand;
  to.setGang(demand.id.value);
  std::vector<std::pair<const Resources*, std::uint32_t>> alike;
  for (const Resources& bundle : demand.bundles) {
    if (alike.empty() || *alike.back().first != bundle) alike.emplace_back(&bundle, 0);
    ++alike.back().second;
  }
  auto bundles = to.initBundles(static_cast<unsigned>(alike.size()));
  for (unsigned i = 0; i < bundles.size(); ++i) {
    write_amounts([&](unsigned n) { return bundles[i].initResources(n); }, *alike[i].first);
    bundles[i].setCount(alike[i].second);
  }
  to.setStrategy(static_cast<wire::Strategy>(demand.strategy));
  to.setQueue(text(demand.queue));
  to.setPriority(demand.priority);
  to.setEstimateMs(demand.estimate);
  to.setPreemptible(demand.preemptible);
  to.setNoticeMs(demand.notice);
  if (!demand.user.empty()) to.setUser(text(demand.user));
  to.setName(text(from.name));
  to.setOwner(from.owner.value);
  to.setDetached(from.detached);
  to.setGetOrCreate(from.get_or_create);
  to.setEndsWithActors(from.ends_with_actors);
  if (!demand.topology.empty()) write_topology(to.initTopology(), demand.topology);
  write_texts(to.initExcludedNodes(from.excluded_nodes.size()), from.excluded_nodes);
}

QueueTree read_queues(capnp::List<wire::Queue>::Reader from, Time half_life) {
  QueueTree tree;
  tree.half_life = half_life;
  for (auto queue : from) {
    tree.queues.push_back({text(queue.getName()),
                           text(queue.getParent()),
                           queue.getWeight(),
                           read(queue.getQuota()),
                           read(queue.getLimit()),
                           queue.getBorrows(),
                           {},
                           queue.getDefaultTimeLimitMs(),
                           queue.getMaxTimeLimitMs()});
    for (auto name : queue.getForbidden()) tree.queues.back().forbidden.push_back(text(name));
    tree.queues.back().max_priority = queue.getMaxPriority();
    tree.queues.back().max_grace_period = queue.getMaxGracePeriodMs();
    tree.queues.back().default_memory_per_cpu = queue.getDefaultMemoryPerCpu();
    tree.queues.back().nodes = read_node_set(queue);
    tree.queues.back().user_limit = read(queue.getUserLimit());
    tree.queues.back().user_jobs = queue.getUserJobs();
    tree.queues.back().reclaims_all = queue.getReclaimsAll();
    if (!queue.hasMembers()) continue;
    std::vector<std::string>& members = tree.queues.back().members.emplace();
    for (auto name : queue.getMembers()) members.push_back(text(name));
  }
  return tree;
}

void write(wire::Queue::Builder to, const Queue& from) {
  to.setName(text(from.name));
  to.setParent(text(from.parent));
  to.setWeight(from.weight);
  write_amounts([&](unsigned n) { return to.initQuota(n); }, from.quota);
  write_amounts([&](unsigned n) { return to.initLimit(n); }, from.limit);
  to.setBorrows(from.borrows);
  write_texts(to.initForbidden(from.forbidden.size()), from.forbidden);
  to.setDefaultTimeLimitMs(from.default_time_limit);
  to.setMaxTimeLimitMs(from.max_time_limit);
  to.setMaxPriority(from.max_priority);
  to.setMaxGracePeriodMs(from.max_grace_period);
  to.setDefaultMemoryPerCpu(from.default_memory_per_cpu);
  if (from.members) write_texts(to.initMembers(from.members->size()), *from.members);
  write_amounts([&](unsigned n) { return to.initUserLimit(n); }, from.user_limit);
  to.setUserJobs(from.user_jobs);
  to.setReclaimsAll(from.reclaims_all);
  if (!from.nodes) return;
  write_texts(to.initNodeNames(from.nodes->names.size()), from.nodes->names);
  write_texts(to.initNodeLabels(from.nodes->labels.size()), from.nodes->labels);
}

void write(wire::GangState::Builder to, const GangState& from) {
  to.setGang(from.gang.value);
  to.setPhase(static_cast<wire::GangPhase>(from.phase));
  to.setEpoch(from.epoch);
  to.setKnowsTopology(true);
  auto nodes = to.initNodes(static_cast<unsigned>(from.nodes.size()));
  for (unsigned i = 0; i < nodes.size(); ++i) nodes.set(i, text(from.nodes[i]));
  to.setWaiting(text(from.waiting));
  if (from.failure) write_failure(to.initFailure(), *from.failure);
}

}  // namespace troupe::gcs
