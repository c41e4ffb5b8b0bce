// Nodes and a scheduler with a manual clock. Decisions are applied as the head would apply them.
#pragma once

#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <set>

#include "gcs/queue/scheduler.h"
#include "tests/unit/gcs/amounts.h"

namespace troupe::gcs {

class Cluster {
 public:
  explicit Cluster(Policy policy = Policy::fair) : scheduler(policy) {}

  void add(const Resources& total, int count = 1) {
    for (int i = 0; i < count; ++i) {
      const NodeSlots& slots = nodes_.emplace_back(total);
      hosts_.push_back({{hosts_.size() + 1}, &slots, 0});
    }
  }
  Demand demand(std::vector<Resources> bundles, std::string queue = kDefaultQueue) {
    Demand asked{{++last_}, std::move(bundles)};
    asked.queue = std::move(queue);
    asked.submitted = now;
    return asked;
  }
  GangId submit(Demand asked) {
    GangId id = asked.id;
    EXPECT_TRUE(scheduler.check_demand(asked));
    bundles_[id] = asked.bundles;
    scheduler.submit(std::move(asked), now);
    return id;
  }
  GangId submit(std::vector<Resources> bundles, std::string queue = kDefaultQueue) {
    return submit(demand(std::move(bundles), std::move(queue)));
  }

  void run_on(Demand asked, NodeId node) {
    GangId id = submit(std::move(asked));
    running[id] = {{node, at(node).take(bundles_[id][0])}};
    scheduler.started(id, running[id], now);
  }

  // Returns the scheduler's decisions, and starts the gangs that it has chosen.
  Decisions decide() {
    Decisions decisions;
    scheduler.decide(hosts_, now, decisions);
    for (const Start& start : decisions.start) {
      std::vector<BundlePlace> places;
      for (std::size_t i = 0; i < start.nodes.size(); ++i) {
        NodeSlots& node = at(start.nodes[i]);
        EXPECT_TRUE(node.fits(bundles_[start.gang][i]));
        places.push_back({start.nodes[i], node.take(bundles_[start.gang][i])});
      }
      running[start.gang] = places;
      scheduler.started(start.gang, places, now);
    }
    EXPECT_EQ(scheduler.check(), "");
    return decisions;
  }
  std::set<std::uint64_t> started() {
    std::set<std::uint64_t> gangs;
    for (const Start& start : decide().start) gangs.insert(start.gang.value);
    return gangs;
  }
  void end(GangId id) {
    give_back(id);
    scheduler.ended(id, now);
  }
  void yield(GangId id) {
    give_back(id);
    scheduler.yielded(id, now);
  }
  NodeSlots& at(NodeId id) { return nodes_[id.value - 1]; }

  Scheduler scheduler;
  Time now = 1'000'000;
  std::map<GangId, std::vector<BundlePlace>> running;

 private:
  void give_back(GangId id) {
    for (std::size_t i = 0; i < running[id].size(); ++i)
      at(running[id][i].node).give_back(bundles_[id][i], running[id][i].gpus);
    running.erase(id);
  }

  std::uint64_t last_ = 0;
  std::deque<NodeSlots> nodes_;
  std::vector<Host> hosts_;
  std::map<GangId, std::vector<Resources>> bundles_;
};

}  // namespace troupe::gcs
