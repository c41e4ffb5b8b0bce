// Creates and removes gangs of two bundles, on a real head and its store.
#include "tools/bench/harness.h"
#include "troupe/gang.h"

namespace troupe::bench {
namespace {

PlacementGroup small_gang() { return {2, Bundle().cpus(0.001)}; }

// `at_once` is the number of concurrent requests.
double gang_rate(int at_once) {
  constexpr int kGangs = 4000;
  double begin = seconds_now();
  for (int made = 0; made < kGangs; made += at_once) {
    std::vector<PlacementGroup> gangs;
    std::vector<Future<std::vector<std::string>>> placed;
    for (int i = 0; i < at_once; ++i) {
      gangs.push_back(small_gang());
      placed.push_back(gangs.back().placed());
    }
    for (auto& one : placed) one.get();
  }
  return kGangs / (seconds_now() - begin);
}

}  // namespace

std::vector<Case> gang_cases() {
  return {{"placement_group",
           "1/s",
           "create, schedule and remove two-bundle placement groups, 100 at a time, persisted",
           [] { return gang_rate(100); },
           {}},
          {"placement_group_single",
           "1/s",
           "as placement_group, one at a time",
           [] { return gang_rate(1); },
           {}}};
}

}  // namespace troupe::bench
