// Measures the gang scheduler alone, in simulated time and without starting processes.
#include <algorithm>
#include <ctime>
#include <deque>
#include <map>
#include <random>
#include <stdexcept>

#include "core/base/labels.h"
#include "gcs/jobs/usage_ledger.h"
#include "gcs/queue/scheduler.h"
#include "tools/bench/harness.h"

namespace troupe::bench {
namespace {

using gcs::BundlePlace;
using gcs::Demand;

constexpr std::uint32_t kJobs = 15'000, kQueues = 30, kNodes = 1'000;

Resources amounts(double cpus, double gpus) {
  Resources all;
  (void)all.set("cpu", cpus);
  (void)all.set("gpu", gpus);
  return all;
}

// Returns the CPU time of this thread, which excludes other work on the machine.
double cpu_seconds() {
  timespec time{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) * 1e-9;
}

class Cluster {
 public:
  // With racks, a rack has 18 nodes, a block has 16 racks, and a zone has 8 blocks.
  explicit Cluster(std::uint32_t nodes, bool has_racks = false) {
    if (has_racks) scheduler.set_levels(gcs::default_topology_levels());
    for (std::uint64_t i = 0; i < nodes; ++i) {
      Resources total = amounts(96, 8);
      for (auto [level, size] : {std::pair("rack=", 18), {"block=", 18 * 16}, {"zone=", 18 * 16 * 8}}) {
        if (has_racks) total = with_label(total, level + std::to_string(i / size));
      }
      hosts_.push_back({{i + 1}, &slots_.emplace_back(total), 0});
    }
  }

  void submit(Demand demand) {
    bundles_[demand.id] = demand.bundles;
    scheduler.submit(std::move(demand), now);
  }
  std::size_t decide() {
    gcs::Decisions decisions;
    scheduler.decide(hosts_, now, decisions);
    for (const gcs::Start& start : decisions.start) {
      const auto& bundles = bundles_[start.gang];
      std::vector<BundlePlace> places;
      for (std::size_t i = 0; i < bundles.size(); ++i)
        places.push_back({start.nodes[i], slots_[start.nodes[i].value - 1].take(bundles[i])});
      running_.emplace_back(start.gang, places);
      scheduler.started(start.gang, std::move(places), now);
    }
    return decisions.start.size();
  }
  void end(std::size_t which) {
    std::swap(running_[which], running_.back());
    auto [gang, places] = std::move(running_.back());
    running_.pop_back();
    const auto& bundles = bundles_[gang];
    for (std::size_t i = 0; i < places.size(); ++i)
      slots_[places[i].node.value - 1].give_back(bundles[i], places[i].gpus);
    scheduler.ended(gang, now);
  }
  std::size_t running() const { return running_.size(); }

  gcs::Scheduler scheduler;
  gcs::Time now = 1;

 private:
  std::deque<gcs::NodeSlots> slots_;
  std::vector<gcs::Host> hosts_;
  std::map<GangId, std::vector<Resources>> bundles_;
  std::vector<std::pair<GangId, std::vector<BundlePlace>>> running_;
};

// All gangs are queued at first. Between two decisions, 1% of the running ones finish.
double admit_rate() {
  constexpr double kWidths[] = {1, 1, 1, 2, 2, 4, 8};
  std::mt19937 random(1);
  Cluster cluster(kNodes);
  gcs::QueueTree tree;
  for (std::uint32_t i = 0; i < kQueues; ++i)
    tree.queues.push_back({.name = "queue" + std::to_string(i), .weight = 1.0 + i % 3});
  cluster.scheduler.configure(tree, cluster.now);
  for (std::uint64_t i = 1; i <= kJobs; ++i) {
    Demand demand{{i}, {amounts(4, kWidths[random() % std::size(kWidths)])}};
    demand.queue = "queue" + std::to_string(random() % kQueues);
    demand.priority = static_cast<std::int32_t>(random() % 3);
    demand.estimate = 60'000 + random() % 3'600'000;
    cluster.submit(std::move(demand));
  }
  double begin = cpu_seconds();
  for (std::size_t admitted = 0; admitted < kJobs; cluster.now += 1000) {
    admitted += cluster.decide();
    for (std::size_t i = cluster.running() / 100 + 1; i > 0 && cluster.running() > 0; --i)
      cluster.end(random() % cluster.running());
  }
  return kJobs / (cpu_seconds() - begin);
}

// Only reserves and releases bundles.
double take_rate() {
  gcs::NodeSlots slots(amounts(96, 8));
  Resources wanted = amounts(4, 2);
  double begin = cpu_seconds();
  for (std::uint32_t i = 0; i < kJobs; ++i) slots.give_back(wanted, slots.take(wanted));
  return kJobs / (cpu_seconds() - begin);
}

// Returns the 99th percentile of the time from submission to placement, on a cluster that is 70% full.
double gang_ms(bool requires_block) {
  std::mt19937 random(1);
  Cluster cluster(10'000, requires_block);
  std::uint64_t last = 0;
  for (int i = 0; i < 7'000; ++i) cluster.submit({{++last}, {amounts(64, 8)}});
  for (int i = 0; i < 400; ++i) cluster.submit({{++last}, {amounts(4, 1.0 + random() % 4)}});
  cluster.decide();
  std::vector<double> times;
  for (int i = 0; i < 100; ++i) {
    Demand gang{{++last}, std::vector(i % 2 == 0 ? 1024 : 128, amounts(4, i % 2 == 0 ? 1 : 8))};
    if (requires_block) gang.topology.required = "block";
    double begin = cpu_seconds();
    cluster.submit(std::move(gang));
    std::size_t started = cluster.decide();
    times.push_back((cpu_seconds() - begin) * 1e3);
    if (started != 1) return 0;
    cluster.end(cluster.running() - 1);
  }
  std::sort(times.begin(), times.end());
  return times[98];
}

// The jobs of 200 users in 5 queues end evenly over 35 days, and the report cuts through those at both ends.
double usage_report_ms() {
  constexpr std::int64_t kFinished = 1'000'000, kDayMs = 86'400'000, kRunMs = 3'600'000;
  gcs::UsageLedger ledger;
  for (std::int64_t i = 0; i < kFinished; ++i) {
    gcs::Time start = i * 35 * kDayMs / kFinished;
    gcs::JobUsage usage{
        "user" + std::to_string(i % 200), "queue" + std::to_string(i / 200 % 5), 1, 3600, 3600, 1};
    ledger.add({start, start + kRunMs, std::move(usage)});
  }
  double begin = cpu_seconds();
  gcs::UsageReport report = ledger.report({2 * kDayMs, 33 * kDayMs}, {});
  double seconds = cpu_seconds() - begin;
  if (report.rows.size() != 1000) throw std::runtime_error("the report lacks rows");
  return seconds * 1000;
}

}  // namespace

std::vector<Case> scheduling_cases() {
  return {{.name = "schedule_admit",
           .unit = "1/s",
           .what = "schedule 15,000 jobs from 30 queues on 1,000 hosts; floor: resource accounting only",
           .value = admit_rate,
           .floor = take_rate,
           .cluster = false},
          {.name = "schedule_gang",
           .unit = "ms",
           .what = "p99 time to schedule a gang of 1,024 GPUs on 10,000 hosts",
           .value = [] { return gang_ms(false); },
           .cluster = false},
          {.name = "schedule_gang_topology",
           .unit = "ms",
           .what = "the same within one block of 16 racks",
           .value = [] { return gang_ms(true); },
           .cluster = false},
          {.name = "job_usage",
           .unit = "ms",
           .what = "the head's time for a month's usage report over 1,000,000 finished jobs",
           .value = usage_report_ms,
           .cluster = false}};
}

}  // namespace troupe::bench
