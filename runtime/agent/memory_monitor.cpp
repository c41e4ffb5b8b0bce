#include "runtime/agent/memory_monitor.h"

#include <algorithm>

#include "core/base/log.h"
#include "core/control/periods.h"

namespace troupe {

void MemoryMonitor::start() {
  if (probe_.machine) look_after(kPeriod);
}

void MemoryMonitor::end_rest() {
  if (is_resting_) look_after(kPeriod);
}

void MemoryMonitor::look_after(kj::Duration period) {
  is_resting_ = period != kPeriod;
  std::weak_ptr<int> alive = alive_;
  loop_.spawn("watching memory", after_period(loop_.timer(), period).then([this, alive, timer = ++timers_] {
    if (alive.expired() || timer != timers_) return;
    bool may_rest = look();
    look_after(may_rest ? kRestPeriod : kPeriod);
  }));
}

MemoryReading MemoryMonitor::read() const {
  MemoryReading out;
  out.machine = probe_.machine();
  bool scarce = out.machine.available < 2 * MemoryPolicy::reserve(out.machine.total);
  for (const auto& [process, worker] : workers_) {
    if (worker->pid() <= 0 || worker->dying() || worker->over() || worker->actors.empty()) continue;
    MemoryReading::Worker one{process, 0, 0, worker->limits_memory};
    for (const auto& [actor, hosted] : worker->actors) {
      one.asked += hosted.memory;
      one.limited &= hosted.memory > 0;
    }
    if (!one.limited && !scarce) continue;  // nobody will ask: not read
    one.used = probe_.process(worker->pid());
    out.workers.push_back(one);
  }
  return out;
}

bool MemoryMonitor::look() {
  if (workers_.empty()) return true;
  MemoryReading reading = read();
  for (auto& verdict : policy_.judge(reading)) {
    auto at = workers_.find(verdict.process);
    if (at == workers_.end()) continue;
    log(Level::warning, verdict.why.message);
    auto worker = at->second;  // kill() may take it out of the map
    worker->kill(std::move(verdict.why));
  }
  bool has_starting_worker =
      std::ranges::any_of(workers_, [](const auto& one) { return one.second->pid() <= 0; });
  return !has_starting_worker && MemoryPolicy::may_rest(reading);
}

}  // namespace troupe
