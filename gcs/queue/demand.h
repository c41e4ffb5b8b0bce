// What is asked of the scheduler of queued gangs: a gang's demand, and the tree of queues it is weighed by.
//
// Plain data; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/base/error.h"
#include "core/base/ids.h"
#include "core/base/resources.h"
#include "gcs/placement/gang_plan.h"
#include "gcs/placement/topology.h"

namespace troupe::gcs {

using Time = std::int64_t;  // Unix milliseconds, never going back

// Gangs that name no queue, or one that is gone, wait in this one. It is there unless the tree has its own.
inline constexpr const char* kDefaultQueue = "default";

struct Demand {
  GangId id;
  std::vector<Resources> bundles;
  Strategy strategy = Strategy::pack;
  std::string queue = kDefaultQueue;
  std::int32_t priority = 0;  // inside its queue; higher is earlier
  Time submitted = 0;
  Time estimate = 0;  // how long it will run, in all; 0: unknown
  bool preemptible = false;
  Time notice = 0;  // what it needs to save its work
  // If it is backfilled and exceeds its estimate, the work that it overtook may preempt it.
  bool gives_way = false;
  TopologyRequest topology = {};
  std::string user = {};  // Its owner. The users of a queue share it fairly.
};

struct Queue {
  std::string name;                         // unique in the tree
  std::string parent;                       // empty: at the top
  double weight = 1;                        // beside its siblings
  Resources quota;                          // its own: served before those who borrow, and got back from them
  Resources limit;                          // of all that runs in it and below it; what is not named has none
  bool borrows = true;                      // uses more than its quota while others leave it free
  std::vector<std::string> forbidden = {};  // The resources whose limit is 0.
  // These apply to batch jobs. With 0, the parent's value applies.
  Time default_time_limit = 0;
  Time max_time_limit = 0;
  // These apply to users who are not administrators (gcs/access/queue_access.h).
  std::optional<std::vector<std::string>> members = {};
  std::int32_t max_priority = 0;
};

struct QueueTree {
  std::vector<Queue> queues;
  Time half_life = 24LL * 3'600'000;  // after which past use counts half; 0: it does not count
  // Of the policy "attained": received GPU-seconds from which on a gang comes after those with fewer.
  std::vector<double> levels = {3'250, 7'200, 18'000};
};

// Names that are missing, twice there or in a circle, and weights that are not above zero.
Result<void> check_queues(const QueueTree& tree);

}  // namespace troupe::gcs
