// The worker pools of one submitter of remote functions: one for each combination of resources, node,
// bundle and variables.
//
// A FunctionWorker owns the pools for its nested functions, and a lane owns those of all other code that runs
// on it. All methods require the lock of that lane.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "actors/api/workers/worker_pool.h"
#include "runtime/call/current.h"
#include "troupe/function.h"

namespace troupe::detail {

class FunctionWorker;

// Returns whether a function that is submitted now consumes results. A function with future arguments is
// submitted by a continuation, and the submitter holds their values until it has run.
inline bool is_consuming_results() { return current().result != nullptr; }

class FunctionPools final : public std::enable_shared_from_this<FunctionPools> {
 public:
  // `worker` is null for the pools of a lane.
  FunctionPools(Lane& lane, FunctionWorker* worker) : lane_(lane), worker_(worker) {}
  static FunctionPools& of(Lane& lane);
  static FunctionPools* existing(Lane& lane);

  WorkerPool& pool_for(const FunctionOptions& options);
  // Releases idle workers now, and those that become idle within `nanoseconds`.
  void release_idle_workers(std::int64_t nanoseconds);
  // Sets how many nested functions may run on the owning worker's resources.
  void set_local_slots(int slots);
  void on_actor_wait(bool begins);  // For the pools of a lane.
  bool has_functions() const;
  bool has_busy_stand_in() const;
  // Returns true while a function is unfinished or a worker has not exited.
  bool is_busy() const;
  // Fails all functions and kills all workers. The owner calls this before it is destroyed.
  void close();

 private:
  struct Entry {
    Resources resources;
    std::string node;
    GangSeat seat;
    std::shared_ptr<WorkerPool> pool;
    bool fits_locally = false;
    std::vector<std::string> variables;
  };
  bool has_unmet_demand(std::int64_t now) const;

  Lane& lane_;
  FunctionWorker* worker_;
  std::deque<Entry> entries_;
  int local_slots_ = 0;
  int actor_waits_ = 0;
  std::int64_t release_until_ = 0;
};

}  // namespace troupe::detail
