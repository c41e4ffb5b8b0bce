// In random histories, the invariants hold, every decision can be applied, and every gang eventually runs.
#include <random>

#include "tests/unit/gcs/queue/cluster.h"

namespace troupe::gcs {
namespace {

class HistoryTest : public ::testing::TestWithParam<Policy> {
 protected:
  explicit HistoryTest() : cluster_(GetParam()) {}

  std::uint32_t pick(std::uint32_t below) { return static_cast<std::uint32_t>(random_() % below); }

  Demand draw() {
    static const char* const kQueues[] = {"a", "b", "c", "default"};
    bool fractions = pick(8) == 0;
    Resources bundle = amounts(pick(3), fractions ? 0.25 * (1 + pick(3)) : 1 + pick(4));
    std::vector<Resources> bundles(1 + pick(3), bundle);
    if (pick(4) == 0) bundles.push_back(amounts(1, 0));
    Demand asked = cluster_.demand(std::move(bundles), kQueues[pick(4)]);
    asked.strategy = static_cast<Strategy>(pick(4));
    asked.priority = static_cast<std::int32_t>(pick(3));
    asked.estimate = pick(3) == 0 ? 0 : Time{1000} * (1 + pick(30));
    asked.preemptible = pick(2) == 0;
    asked.notice = Time{1000} * pick(4);
    return asked;
  }

  void step(bool more) {
    if (more && pick(3) == 0) {
      Demand asked = draw();
      if (cluster_.scheduler.check_demand(asked)) waiting_.insert(cluster_.submit(std::move(asked)));
    }
    if (more && !waiting_.empty() && pick(20) == 0) {  // withdrawn
      cluster_.scheduler.ended(*waiting_.begin(), cluster_.now);
      waiting_.erase(waiting_.begin());
    }
    auto decisions = cluster_.decide();
    started_ += decisions.start.size();
    for (const Start& start : decisions.start) waiting_.erase(start.gang);
    for (const Preempt& preempt : decisions.preempt) {
      EXPECT_TRUE(leaving_.emplace(preempt.victim, preempt.leave_by).second) << "told twice";
    }
    if (!waiting_.empty()) {
      EXPECT_NE(cluster_.scheduler.reason(*waiting_.rbegin()), "");
    }
    cluster_.now += 1000;
    std::vector<GangId> running;
    for (const auto& [id, places] : cluster_.running) running.push_back(id);
    for (GangId id : running) {
      auto deadline = leaving_.find(id);
      if (pick(10) == 0) {
        cluster_.end(id);
      } else if (deadline != leaving_.end() && deadline->second <= cluster_.now) {
        cluster_.yield(id);
        waiting_.insert(id);
      } else {
        continue;
      }
      leaving_.erase(id);
    }
  }

  std::mt19937 random_{3};
  std::size_t started_ = 0;
  Cluster cluster_;
  std::set<GangId> waiting_;
  std::map<GangId, Time> leaving_;
};

TEST_P(HistoryTest, EveryGangEventuallyRuns) {
  for (int i = 0; i < 3; ++i) cluster_.add(amounts(8, 4));
  cluster_.add(amounts(16, 8));
  cluster_.scheduler.configure({{{.name = "a", .weight = 2, .quota = amounts(0, 6)},
                                 {.name = "b", .limit = amounts(0, 9)},
                                 {.name = "c", .quota = amounts(0, 4), .borrows = false}}},
                               cluster_.now);
  for (int i = 0; i < 1000; ++i) step(true);
  EXPECT_GT(started_, 200u);
  for (int i = 0; i < 5000 && !waiting_.empty(); ++i) step(false);
  for (GangId gang : waiting_) {
    std::string reason = cluster_.scheduler.reason(gang);
    EXPECT_NE(reason.find("cannot fit"), std::string::npos) << to_string(gang) << ": " << reason;
  }
}

INSTANTIATE_TEST_SUITE_P(Policies, HistoryTest,
                         ::testing::Values(Policy::fifo, Policy::backfill, Policy::fair, Policy::shortest,
                                           Policy::attained));

}  // namespace
}  // namespace troupe::gcs
