// Ends workers that use too much memory (memory_policy.h says which), four times a second.
// While the policy allows it to rest, it looks only once a second.
//
// Owner: AgentState. Thread: the control thread. Without a probe (the simulator) it does nothing.
#pragma once

#include <functional>
#include <memory>
#include <unordered_map>

#include "core/control/executor.h"
#include "runtime/agent/memory_policy.h"
#include "runtime/agent/worker_process.h"

namespace troupe {

// Where readings come from; this machine's are in memory_use.h.
struct MemoryProbe {
  std::function<MemoryReading::Machine()> machine;
  std::function<std::uint64_t(pid_t)> process;
};

class MemoryMonitor {
 public:
  using Workers = std::unordered_map<std::uint64_t, std::shared_ptr<WorkerProcess>>;
  static constexpr auto kPeriod = 250 * kj::MILLISECONDS, kRestPeriod = 1 * kj::SECONDS;

  MemoryMonitor(Executor& loop, MemoryProbe probe, const Workers& workers)
      : loop_(loop), probe_(std::move(probe)), workers_(workers) {}

  void start();     // once
  void end_rest();  // Call it when the actors of a worker change, which may give it a limit.

 private:
  void look_after(kj::Duration period);
  bool look();  // Returns whether the monitor may rest.
  MemoryReading read() const;

  Executor& loop_;
  MemoryProbe probe_;
  const Workers& workers_;
  MemoryPolicy policy_;
  bool is_resting_ = false;
  std::uint64_t timers_ = 0;                              // Only the latest timer counts.
  std::shared_ptr<int> alive_ = std::make_shared<int>();  // expires with this, for tasks on the loop
};

}  // namespace troupe
