// The policies `shortest` and `attained`. Each round ranks all gangs, including running ones, and assigns
// resources in that order. A gang that does not fit is skipped, and a displaced gang is preempted.
#include <cmath>

#include "gcs/queue/scheduler_state.h"

namespace troupe::gcs {
namespace {

using queue::Capacity;
using queue::Gang;
using queue::kNever;

struct Candidate {
  bool may_leave;  // Gangs that cannot be preempted sort first.
  double work;
  queue::Rank rank;
  Gang* gang;
  bool operator<(const Candidate& other) const {
    return std::tie(may_leave, work, rank) < std::tie(other.may_leave, other.work, other.rank);
  }
};

// Returns GPU-seconds.
double work_of(const Gang& gang, Time time) {
  return static_cast<double>(time) / 1000 * std::max(gang.shape->width, 1e-3);
}

std::vector<NodeId> nodes_of(const Gang& gang) {
  std::vector<NodeId> nodes;
  for (const BundlePlace& place : gang.places) nodes.push_back(place.node);
  return nodes;
}

}  // namespace

void Scheduler::State::decide_by_work(const std::vector<Host>& hosts, Time now, Decisions& out) {
  const std::vector<double>& levels = shares.tree().levels;
  auto key = [&](const Gang& gang) {
    if (policy == Policy::shortest) {
      if (gang.demand.estimate <= 0) return HUGE_VAL;
      return work_of(gang, std::max<Time>(0, gang.demand.estimate - gang.ran_by(now)));
    }
    double work = work_of(gang, gang.ran_by(now));
    auto level = std::upper_bound(levels.begin(), levels.end(), work + 1e-6);
    if (level != levels.end() && gang.state == Gang::State::running) {
      Time next =
          now + std::max<Time>(1, std::llround(std::ceil((*level - work) * 1000 / gang.shape->width)));
      wake_at = std::min(wake_at.value_or(kNever), next);
    }
    return static_cast<double>(level - levels.begin());
  };

  Capacity free(hosts);  // The currently free resources, minus those held for waiting gangs.
  std::vector<Candidate> order;
  Capacity all(hosts);  // Also includes the resources of all running gangs.
  for (auto& [id, gang] : gangs) {
    if (gang.state != Gang::State::waiting) all.give_back(*gang.shape, gang.places);
    if (gang.state == Gang::State::leaving) continue;
    bool stays = gang.state == Gang::State::running && !gang.demand.preemptible;
    order.push_back({!stays, key(gang), gang.rank, &gang});
  }
  std::sort(order.begin(), order.end());
  std::vector<Gang*> victims;
  GangId asks;
  for (const Candidate& candidate : order) {
    Gang& gang = *candidate.gang;
    if (gang.state == Gang::State::running) {
      if (!all.take_if_free(*gang.shape, nodes_of(gang))) victims.push_back(&gang);
      continue;
    }
    auto nodes = free.plan(*gang.shape);
    if (nodes && all.take_if_free(*gang.shape, *nodes)) {
      free.take(*gang.shape, *nodes);
      out.start.push_back({gang.demand.id, std::move(*nodes)});
      continue;
    }
    nodes = all.plan(*gang.shape);
    gang.why_round = round;
    begin_topology_wait(gang);
    gang.why = nodes ? queue::Why::leaving : queue::Why::turn;
    if (!nodes) {
      impossible(*gang.shape, hosts);
      gang.shape->full = round;
      continue;
    }
    all.take(*gang.shape, *nodes);
    for (const Held& wanted : sum_by_node(*gang.shape, *nodes)) {
      free.hold(wanted.node, wanted.wanted);
      held.push_back(wanted);
    }
    if (!asks) asks = gang.demand.id;
  }
  for (Gang* victim : victims) preempt(*victim, asks, now, out);
}

}  // namespace troupe::gcs
