#include <algorithm>
#include <chrono>
#include <deque>
#include <utility>

#include "actors/data/run/block_queue.h"
#include "actors/data/run/outcome.h"
#include "troupe/detail/function_workers.h"
#include "troupe/function.h"
#include "troupe/nodes.h"
#include "troupe/runtime.h"

namespace troupe::data {
namespace {

using namespace std::chrono_literals;

class TaskQueue final : public BlockQueue {
 public:
  TaskQueue(Plan plan, double cpus, ReportBuilder& report_builder)
      : plan_(std::move(plan)), cpus_(cpus), report_builder_(report_builder) {
    reserved_.cpus(cpus).retries(kMaxRetries);
    unreserved_.cpus(0).retries(kMaxRetries);
  }
  ~TaskQueue() override {
    for (Task& task : tasks_)
      if (task.result.valid()) task.result.cancel();
  }

  std::size_t workers() override {
    if (Clock::now() - counted_ > 1s) {
      double total = 0;
      for (const NodeDescription& node : nodes())
        if (node.alive) total += node.total.amount("cpu");
      workers_ = std::max<std::size_t>(1, static_cast<std::size_t>(total / std::max(cpus_, 0.25)));
      counted_ = Clock::now();
    }
    return workers_;
  }

  void push(Piece piece) override {
    Future<Worked> result = submit<&work>(reserved_, plan_, piece);
    tasks_.push_back({std::move(piece), std::move(result)});
  }

  Block pop(const std::string& location) override {
    await_oldest();
    Task task = std::move(tasks_.front());
    tasks_.pop_front();
    Worked worked = outcome_of(task.result, location);
    if (!worked.is_too_large) return std::move(worked.block);
    auto stored = submit<&work_large>(task.is_reserved ? reserved_ : unreserved_, plan_, task.piece);
    return *outcome_of(stored, location).get();
  }

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr auto kMaxStall = 3s;
  static constexpr std::size_t kMaxUnreserved = 2;

  struct Task {
    Piece piece;
    Future<Worked> result;
    bool is_reserved = true;
  };

  void await_oldest() {
    Clock::time_point stalled_since = Clock::now();
    for (auto limit = 0ms; !tasks_.front().result.wait_for(limit); limit = 100ms) {
      report_builder_.tick();
      if (!troupe::detail::waits_for_function_workers(reserved_))
        stalled_since = Clock::now();
      else if ((has_stalled_ || Clock::now() - stalled_since > kMaxStall) && are_all_cpus_held())
        run_unreserved();
    }
  }

  bool are_all_cpus_held() const {
    bool could_fit = false;
    for (const NodeDescription& node : schedulable_nodes()) {
      if (node.free.amount("cpu") >= cpus_) return false;
      could_fit |= node.total.amount("cpu") >= cpus_;
    }
    return could_fit;
  }

  // The CPUs may be held by actors that wait for this pipeline. The remaining tasks keep their requests, so
  // that they use CPUs that become free and the autoscaler sees the demand.
  void run_unreserved() {
    if (!std::exchange(has_stalled_, true))
      report_builder_.warn(
          "data: actors or other jobs hold all CPUs; until one is free, two blocks at a time run without "
          "reserving a CPU");
    for (std::size_t i = 0; i < std::min(tasks_.size(), kMaxUnreserved); ++i) {
      Task& task = tasks_[i];
      if (!task.is_reserved || task.result.ready()) continue;
      task.result.cancel();
      task.result = submit<&work>(unreserved_, plan_, task.piece);
      task.is_reserved = false;
    }
  }

  Plan plan_;
  double cpus_;
  ReportBuilder& report_builder_;
  FunctionOptions reserved_;
  FunctionOptions unreserved_;
  std::deque<Task> tasks_;
  std::size_t workers_ = 1;
  Clock::time_point counted_{};
  bool has_stalled_ = false;
};

}  // namespace

std::unique_ptr<BlockQueue> make_task_queue(Plan plan, double cpus, ReportBuilder& report_builder) {
  return std::make_unique<TaskQueue>(std::move(plan), cpus, report_builder);
}

}  // namespace troupe::data
