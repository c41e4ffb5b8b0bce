// The actors of a stage. They start with the first task, and give way to another stage of this process that
// cannot start without their resources.
//
// Thread-safe. The destructor ends the actors.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "actors/data/steps/work.h"
#include "troupe/pool.h"

namespace troupe::data {

class BatchWorker;

class StagePool {
 public:
  StagePool(ActorOptions options, std::size_t min_size, std::size_t max_size);
  ~StagePool();

  // Adds an actor, up to the maximum.
  Future<Worked> run(const Plan& plan, const Piece& piece);
  bool awaits_first_actor();
  // Replaces the actors with the minimum number of ones that reserve no CPU. Their tasks are canceled.
  void stop_reserving_cpus();

  // Frees some of these resources in the other pools that have no task. Returns false if there are none.
  static bool free_capacity_for(const Resources& needed, const StagePool* own);

 private:
  bool give_way(const Resources& needed, bool may_end);

  std::mutex mutex_;
  ActorOptions options_;
  std::size_t min_size_, max_size_, size_ = 0, tasks_since_start_ = 0;
  std::unique_ptr<ActorPool<BatchWorker>> actors_;
  Future<void> started_;
  std::vector<Ref<CallState>> unfinished_;
};

}  // namespace troupe::data
