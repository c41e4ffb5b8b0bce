#include "runtime/agent/worker_watch.h"

#include <fmt/core.h>

#include <vector>

#include "core/base/log.h"
#include "core/control/periods.h"
#include "core/os/process.h"

namespace troupe {

void WorkerWatch::start() {
  std::weak_ptr<int> alive = alive_;
  loop_.spawn("watching workers", after_period(loop_.timer(), round_).then([this, alive] {
    if (alive.expired()) return;
    look();
    start();
  }));
}

void WorkerWatch::look() {
  std::vector<std::shared_ptr<WorkerProcess>> lost;  // kill() may take one out of the map
  for (const auto& [process, worker] : workers_) {
    if (worker->stage() != WorkerProcess::Stage::registered || worker->dying()) continue;
    int silent = worker->ask_for_life();
    if (silent < kRounds || is_traced(worker->pid())) continue;
    if (silent >= kRoundsOfDump || !is_dumping_core(worker->pid())) lost.push_back(worker);
  }
  for (const auto& worker : lost) {
    Error why(ErrorKind::actor_died,
              fmt::format("worker process {} (pid {}) was killed: it did not respond to its agent for {} s; "
                          "it was stopped, or its control thread is hung (threads: {})",
                          worker->process, worker->pid(), kRounds * round_ / kj::SECONDS,
                          describe_threads(worker->pid())));
    log(Level::warning, why.message);
    worker->kill(std::move(why));
  }
}

}  // namespace troupe
