#include "runtime/agent/node_reports.h"

#include <capnp/message.h>

#include <ctime>

#include "core/control/periods.h"
#include "runtime/agent/agent_state.h"
#include "runtime/agent/tasks/task_host.h"
#include "runtime/objects/object_service.h"

namespace troupe {
namespace {

constexpr auto kSampleInterval = 2 * kj::SECONDS, kMaxSampleInterval = 60 * kj::SECONDS;
constexpr int kPauseForWork = 500;

kj::Duration thread_time() {
  timespec used{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  return used.tv_sec * kj::SECONDS + used.tv_nsec * kj::NANOSECONDS;
}

}  // namespace

NodeReports::NodeReports(Executor& loop, const AgentState& state, ObjectService* objects,
                         std::function<telemetry::Reporter::Head()> head)
    : loop_(loop),
      state_(state),
      objects_(objects),
      reporter_(
          loop, std::move(head),
          [this](telemetry::Report& report, bool) {
            report.uses = std::exchange(uses_, {});
            report.price = state_.options().price;
          },
          false) {
  running_ = run().eagerlyEvaluate(nullptr);
}

NodeUse::NodeSnapshot NodeReports::snapshot() const {
  NodeUse::NodeSnapshot out{state_.name(), state_.options().state};
  out.gpu_idle = state_.options().gpu_idle;
  out.holders.resize(static_cast<std::size_t>(state_.options().resources.amount("gpu")));
  if (const auto* tasks = state_.tasks()) {
    for (const auto& [slot, job] : tasks->gpu_holders())
      if (slot < out.holders.size()) out.holders[slot] = "job " + std::to_string(job);
  }
  for (const auto& [process, worker] : state_.workers()) {
    if (worker->pid() > 0) out.workers[process] = worker->pid();
    for (unsigned slot : worker->gpus)
      if (slot < out.holders.size())
        out.holders[slot] =
            "job " + std::to_string(worker->job) + " (process " + std::to_string(worker->pid()) + ")";
  }
  if (objects_ != nullptr) {
    capnp::MallocMessageBuilder message;
    auto memory = message.initRoot<wire::ObjectMemory>();
    objects_->fill(memory);
    out.objects = memory.getObjects();
    out.object_bytes = memory.getUsed();
    out.spilled_bytes = memory.getSpilled();
  }
  return out;
}

kj::Promise<void> NodeReports::run() {
  using Seen = std::pair<std::vector<telemetry::Use>, kj::Duration>;
  auto seen = background_.run<Seen>([this, known = snapshot()] {
    kj::Duration began = thread_time();
    auto uses = use_.sample(known);
    return Seen(std::move(uses), thread_time() - began);
  });
  return seen.then([this](Seen found) {
    uses_ = std::move(found.first);
    auto pause =
        std::clamp<kj::Duration>(kPauseForWork * std::min(found.second, std::exchange(took_, found.second)),
                                 kSampleInterval, kMaxSampleInterval);
    return after_period(loop_.timer(), pause).then([this] { return run(); });
  });
}

}  // namespace troupe
