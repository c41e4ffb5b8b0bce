// The scheduler's input: the demand of a gang, and the tree of queues. Any thread may use this plain data.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/error.h"
#include "core/base/ids.h"
#include "core/base/resources.h"
#include "gcs/placement/gang_plan.h"
#include "gcs/placement/node_filter.h"
#include "gcs/placement/topology.h"

namespace troupe::gcs {

using Time = std::int64_t;  // Unix milliseconds, which never decrease.

// Gangs without a queue, or with a removed one, wait here. It is implicit unless the tree defines it.
inline constexpr const char* kDefaultQueue = "default";

struct Demand {
  GangId id;
  std::vector<Resources> bundles;
  Strategy strategy = Strategy::pack;
  std::string queue = kDefaultQueue;
  std::int32_t priority = 0;  // Within its queue, a higher priority starts first.
  Time submitted = 0;
  Time estimate = 0;  // The total run time, or 0 if unknown.
  bool preemptible = false;
  Time notice = 0;  // The grace period that it needs to save its work.
  // If it is backfilled and exceeds its estimate, the work that it overtook may preempt it.
  bool gives_way = false;
  TopologyRequest topology = {};
  std::string user = {};  // Its owner. The users of a queue share it fairly.
  // It replaces `user` in a queue that limits its users, and also tells apart those who share a token.
  std::string login = {};
  bool is_job = false;  // It counts toward its user's limit of running jobs.
};

struct Queue {
  std::string name;                         // It is unique in the tree.
  std::string parent;                       // It is empty for a top-level queue.
  double weight = 1;                        // Relative to its siblings.
  Resources quota;                          // Has precedence over borrowers, and is reclaimed from them.
  Resources limit;                          // Includes the descendants. Omitted resources are unlimited.
  bool borrows = true;                      // It may exceed its quota while resources are free.
  std::vector<std::string> forbidden = {};  // The resources whose limit is 0.
  // With 0, the parent's value applies.
  Time default_time_limit = 0;
  Time max_time_limit = 0;
  // These apply to users who are not administrators (gcs/access/queue_access.h).
  std::optional<std::vector<std::string>> members = {};
  std::int32_t max_priority = 0;
  // With 0, the parent's value applies.
  Time max_grace_period = 0;
  double default_memory_per_cpu = 0;
  std::shared_ptr<const NodeSet> nodes = {};  // It also binds the descendants. Null allows all nodes.
  // For each user, in this queue and its descendants together. Omitted resources and 0 jobs are unlimited.
  Resources user_limit = {};
  std::uint32_t user_jobs = 0;
  bool reclaims_all = false;  // It also reclaims its quota from work that is not preemptible.

  bool limits_users() const { return !user_limit.empty() || user_jobs > 0; }
};

struct QueueTree {
  std::vector<Queue> queues;
  Time half_life = 24LL * 3'600'000;  // The half-life of past usage. With 0, past usage is ignored.
  // For the policy "attained": the thresholds of received GPU-seconds at which a gang is demoted.
  std::vector<double> levels = {3'250, 7'200, 18'000};
};

// Rejects missing or duplicate names, cycles, and weights that are not positive.
Result<void> check_queues(const QueueTree& tree);

}  // namespace troupe::gcs
