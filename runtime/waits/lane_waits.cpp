#include "runtime/waits/lane_waits.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <unordered_map>

#include "core/base/clock.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/invocation.h"
#include "runtime/lane/lane.h"
#include "runtime/waits/future_needs.h"
#include "runtime/waits/thread_waits.h"

namespace troupe {
namespace {

// An inspection holds up the lane, so a larger one only reports that it is active.
constexpr std::size_t kMaxInspectedActors = 20'000;
// A wait that times out sooner is not worth a warning.
constexpr std::chrono::seconds kLongTimeout{30};
// Some waits without a timeout are implemented with a very long one.
constexpr std::chrono::years kEndlessTimeout{10};

std::uint64_t key_of(std::initializer_list<std::uint64_t> identity, const std::vector<WaitTarget>& targets) {
  std::uint64_t key = 0;
  auto add = [&](std::uint64_t value) { key = std::hash<ActorId>()({key + value + 1}); };
  std::ranges::for_each(identity, add);
  for (const WaitTarget& target : targets) {
    add(target.id);
    add(target.call);
  }
  return key;
}

class LaneInspection {
 public:
  explicit LaneInspection(Lane& lane) : lane_(lane), needs_(lane) {
    // Either this is the lane's own thread, which is then idle, or it is the lane monitor.
    waits.known_threads.push_back(::gettid());
    waits.has_other_threads = lane.drivable() || lane.is_outside();
    if (lane.actors().size() <= kMaxInspectedActors) {
      add_dependencies();
      add_threads();
      add_actors();
    }
    if (lane.actors().size() > kMaxInspectedActors || is_too_large()) waits.report = WaitReport::active();
  }

  LaneWaits waits;
  std::unordered_map<std::uint64_t, std::vector<Ref<CallState>>> futures_by_key;

 private:
  bool is_too_large() const {
    return waits.report.waits.size() > WaitReport::kMaxWaits || target_count_ > WaitReport::kMaxTargets;
  }

  // The two numbers tell this wait from earlier and later ones.
  void add_request(Wait& wait, NeededRequest request, std::uint64_t owner, std::uint64_t serial) {
    std::uint64_t key = key_of({owner, serial, request.items}, request.targets);
    for (CallState* future : request.futures) futures_by_key[key].push_back(Ref<CallState>::share(future));
    target_count_ += request.targets.size();
    wait.requests.push_back({key, std::move(request.targets)});
  }

  void add_requests(Wait& wait, const BlockedThread& thread) {
    if (thread.limit != 0 && thread.limit < deadline_after(kLongTimeout)) return;
    wait.has_long_timeout = thread.limit != 0 && thread.limit < deadline_after(kEndlessTimeout);
    for (NeededRequest& request : needs_.all_of(*thread.state))
      add_request(wait, std::move(request), static_cast<std::uint64_t>(thread.thread), thread.serial);
  }

  void add_threads() {
    for (BlockedThread& thread : blocked_threads(&lane_)) {
      if (thread.method == nullptr && std::ranges::count(polling_threads_, thread.thread) > 0) continue;
      waits.known_threads.push_back(thread.thread);
      if (thread.method != nullptr) {
        const Invocation* method = thread.method;
        blocked_methods_.emplace(method, std::move(thread));
        continue;
      }
      Wait wait;
      wait.actor = thread.actor;
      add_requests(wait, thread);
      waits.report.waits.push_back(std::move(wait));
    }
  }

  void add_actors() {
    std::vector<std::size_t> unexplained;
    for (const auto& [id, cell] : lane_.actors()) {
      // A busy actor is described by its running calls. Waiting function workers also exchange messages.
      if (!cell->busy()) waits.started_calls += cell->turns();
      if (cell->mailbox_size() > 0) waits.report.backlogged.push_back(id);
      for (const Invocation* call : cell->started()) {
        if (!call->running) continue;  // It is a stream that waits for its reader.
        if (is_too_large()) return;
        if (call->awaits == nullptr) unexplained.push_back(waits.report.waits.size());
        waits.report.waits.push_back(describe_method(id, *call));
      }
    }
    // That method is in the program's own code, where it may be joining a thread.
    if (lane_.is_outside() && unexplained.size() == 1)
      waits.report.waits[unexplained.front()].requests.push_back({0, {{WaitTarget::Kind::threads}}});
  }

  Wait describe_method(ActorId actor, const Invocation& call) {
    Wait wait{Wait::Role::method, actor, {}, call.call_number, {}};
    if (!call.chain.empty()) {
      const Hop& last = *(call.chain.end() - 1);
      wait.caller = last.actor;
      wait.call = last.call;
    }
    if (auto blocked = blocked_methods_.find(&call); blocked != blocked_methods_.end()) {
      add_requests(wait, blocked->second);
    } else if (call.awaits != nullptr) {
      for (NeededRequest& request : needs_.all_of(*call.awaits))
        add_request(wait, std::move(request), actor.value, call.turn);
    }
    return wait;
  }

  void add_dependencies() {
    for (const DeclaredDependency& declared : declared_dependencies(lane_)) {
      std::vector<CallState*> futures;
      for (const Ref<CallState>& future : declared.futures) futures.push_back(future.get());
      std::optional<NeededRequest> request = needs_.any_of(std::move(futures));
      if (!request) continue;
      polling_threads_.push_back(declared.thread);
      waits.known_threads.push_back(declared.thread);
      Wait& wait = waits.report.waits.emplace_back();
      wait.role = Wait::Role::dependency;
      add_request(wait, std::move(*request), 0, 0);
    }
  }

  Lane& lane_;
  FutureNeeds needs_;
  std::unordered_map<const Invocation*, BlockedThread> blocked_methods_;
  std::vector<pid_t> polling_threads_;  // Their dependencies stand for their current waits.
  std::size_t target_count_ = 0;
};

}  // namespace

LaneWaits inspect_waits(Lane& lane) { return LaneInspection(lane).waits; }

void fail_awaited_request(Lane& lane, const RequestFailure& failure) {
  LaneInspection inspection(lane);
  for (const Ref<CallState>& future : inspection.futures_by_key[failure.key]) future->cancel(failure.error);
}

LaneWaits inspect_job_waits() {
  LaneWaits waits;
  for (const BlockedThread& thread : blocked_threads(nullptr)) {
    waits.known_threads.push_back(thread.thread);
    waits.has_other_threads = true;
    Wait& wait = waits.report.waits.emplace_back();
    for (std::size_t i = 0; i < std::min(thread.jobs.size(), WaitReport::kMaxWaits); ++i) {
      std::vector<WaitTarget> targets{{WaitTarget::Kind::job, thread.jobs[i]}};
      wait.requests.push_back({key_of({thread.serial}, targets), std::move(targets)});
    }
  }
  return waits;
}

}  // namespace troupe
