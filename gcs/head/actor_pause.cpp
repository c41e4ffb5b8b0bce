#include "gcs/head/actor_pause.h"

#include <fmt/core.h>

#include <algorithm>
#include <climits>

#include "gcs/head/head_state.h"

namespace troupe::gcs {
namespace {

constexpr auto kChangeTimeout = 30 * kj::SECONDS;
constexpr auto kPauseTimeout = 5 * kj::MINUTES;
// A worker that does not keep the pause serves again after 10 s.
constexpr auto kHandOverTime = 9 * kj::SECONDS;

class PauseServer final : public wire::Pause::Server {
 public:
  explicit PauseServer(kj::Promise<void> end) : end_(end.fork()) {}
  kj::Promise<void> ended(EndedContext) override { return end_.addBranch(); }

 private:
  kj::ForkedPromise<void> end_;
};

[[noreturn]] void fail_for_actor(const HeadState& head, ActorId actor, ErrorKind kind,
                                 const std::string& why) {
  const ActorRecord* record = head.core().actor(actor);
  std::string name = record != nullptr ? describe_actor(*record->spec) : "actor " + to_string(actor);
  kj::throwFatalException(kj_exception(Error(kind, fmt::format("{} {}", name, why))));
}

wire::JobClient::Client find_worker(HeadState& head, ActorId actor) {
  const ActorRecord* record = head.core().actor(actor);
  if (record == nullptr || record->is_deleted())
    fail_for_actor(head, actor, ErrorKind::unavailable, "was deleted");
  if (record->is_stopped)
    fail_for_actor(head, actor, ErrorKind::infeasible, "is stopped; run `troupe durable resume` first");
  if (ClientOutbox* worker = record->phase == ActorPhase::alive ? head.client(record->process) : nullptr)
    return worker->client();
  std::string reason = head.core().waiting_reason(*record);
  fail_for_actor(head, actor, record->infeasible ? ErrorKind::infeasible : ErrorKind::unavailable,
                 "is not running: " + (reason.empty() ? "it is starting" : reason));
}

std::uint64_t connection_of(HeadState& head, ActorId actor) {
  const ActorRecord* record = head.core().actor(actor);
  const ClientOutbox* worker = record != nullptr ? head.client(record->process) : nullptr;
  return worker != nullptr ? worker->generation() : UINT64_MAX;
}

kj::Promise<void> repeat_until(HeadState& head, const std::function<kj::Promise<void>()>& attempt,
                               kj::TimePoint deadline) {
  return kj::evalNow(attempt).catch_(
      [&head, attempt, deadline](kj::Exception&& failure) -> kj::Promise<void> {
        ErrorKind kind = error_of(failure).kind;
        bool may_pass = kind == ErrorKind::unavailable || kind == ErrorKind::actor_died;
        if (!may_pass || head.timer().now() >= deadline) return kj::mv(failure);
        return head.timer().afterDelay(100 * kj::MILLISECONDS).then([&head, attempt, deadline] {
          return repeat_until(head, attempt, deadline);
        });
      });
}

}  // namespace

std::string describe_actor(const ActorSpec& spec) {
  if (spec.partitioning.count > 0)
    return fmt::format("partition {} of {}", spec.partitioning.index, spec.partitioning.service);
  return "actor " + (spec.name.empty() ? to_string(spec.actor) : spec.full_name());
}

kj::Promise<wire::JobClient::Client> wait_for_worker(HeadState& head, ActorId actor) {
  auto started = head.ask([actor](RequestId request) { return Resolve{request, {}, actor}; }).ignoreResult();
  return started.exclusiveJoin(head.timer().afterDelay(kChangeTimeout)).then([&head, actor] {
    return find_worker(head, actor);
  });
}

kj::Promise<wire::StateSource::Client> export_actor(HeadState& head, ActorId actor) {
  auto request = find_worker(head, actor).exportStateRequest();
  request.initOf().setActor(actor.value);
  request.getOf().setIncarnation(head.core().actor(actor)->incarnation);
  return request.send().then([](auto&& response) { return response.getSource(); },
                             [&head, actor](kj::Exception&& failure) -> wire::StateSource::Client {
                               Error why = error_of(failure);
                               fail_for_actor(head, actor, why.kind, "cannot save its state: " + why.message);
                             });
}

kj::Promise<void> repeat_while_changing(HeadState& head, const std::function<kj::Promise<void>()>& attempt) {
  return repeat_until(head, attempt, head.timer().now() + kChangeTimeout);
}

struct ActorPause::Hold {
  kj::Own<kj::PromiseFulfiller<void>> end;  // Its destruction ends the pause.
  std::uint32_t incarnation = 0;
  std::uint64_t connection = 0;  // The pause also ends with the worker's connection.
  bool is_reached = false;
  std::optional<kj::TimePoint> expires;
  kj::ForkedPromise<void> reached = nullptr;
};

ActorPause::ActorPause(HeadState& head, ListActors list)
    : head_(head), list_(std::move(list)), deadline_(head.timer().now() + kPauseTimeout) {}

kj::Promise<void> ActorPause::pause(ActorId actor, Hold& hold) {
  return wait_for_worker(head_, actor).then([this, actor, &hold](wire::JobClient::Client&& worker) {
    auto [ended, end] = kj::newPromiseAndFulfiller<void>();
    hold.end = kj::mv(end);
    const ActorRecord* record = head_.core().actor(actor);
    hold.incarnation = record != nullptr ? record->incarnation : 0;
    hold.connection = connection_of(head_, actor);
    auto request = worker.handOverRequest();
    request.initOf().setActor(actor.value);
    request.getOf().setIncarnation(hold.incarnation);
    request.setPause(kj::heap<PauseServer>(kj::mv(ended)));
    return request.send().then([this, &hold](auto&& response) {
      hold.is_reached = true;
      if (!response.getKeepsPause()) hold.expires = head_.timer().now() + kHandOverTime;
    });
  });
}

kj::Promise<void> ActorPause::reach() {
  std::vector<ActorId> group;  // The actors of the lowest rank that are not paused yet.
  int lowest = INT_MAX;
  for (ActorId actor : list_()) {
    const ActorSpec& spec = *head_.core().actor(actor)->spec;
    auto owner = ranks_.find(spec.owner);
    int usual =
        owner == ranks_.end() ? 0 : std::max(owner->second, 0) + (spec.partitioning.index == 0 ? 1 : 0);
    int rank = ranks_.try_emplace(actor, usual).first->second;
    if (auto hold = holds_.find(actor); rank > lowest || (hold != holds_.end() && hold->second->is_reached))
      continue;
    if (std::exchange(lowest, rank) != rank) group.clear();
    group.push_back(actor);
  }
  if (group.empty()) return kj::READY_NOW;
  if (head_.timer().now() >= deadline_)
    fail_for_actor(head_, group.front(), ErrorKind::deadline_exceeded,
                   "has not finished its method within 5 min");
  auto pauses = kj::heapArrayBuilder<kj::Promise<void>>(group.size());
  for (ActorId actor : group) {
    std::shared_ptr<Hold>& hold = holds_[actor];
    if (!hold) {
      hold = std::make_shared<Hold>();
      hold->reached = pause(actor, *hold).fork();
    }
    pauses.add(hold->reached.addBranch());
  }
  auto is_late = head_.timer().afterDelay(timeout_).then([] { return true; });
  return kj::joinPromises(pauses.finish())
      .then([] { return false; })
      .exclusiveJoin(kj::mv(is_late))
      .then([this, group](bool was_late) {
        if (was_late) put_first(group);
        return reach();
      });
}

void ActorPause::put_first(const std::vector<ActorId>& group) {
  --first_rank_;
  for (ActorId actor : group)
    if (!holds_.at(actor)->is_reached) ranks_[actor] = first_rank_;
  if (std::erase_if(holds_, [this](const auto& entry) { return ranks_.at(entry.first) != first_rank_; }) > 0)
    timeout_ = 2 * timeout_;
}

void ActorPause::require_intact() const {
  for (const auto& [actor, hold] : holds_) {
    const ActorRecord* record = head_.core().actor(actor);
    if (record == nullptr || record->incarnation != hold->incarnation || record->phase != ActorPhase::alive ||
        connection_of(head_, actor) != hold->connection)
      fail_for_actor(head_, actor, ErrorKind::unavailable,
                     "has restarted or reconnected while its state was saved");
    if (hold->expires && head_.timer().now() >= *hold->expires) {
      fail_for_actor(head_, actor, ErrorKind::deadline_exceeded,
                     "runs a build that cannot pause for more than 10 s; upgrade it with take_over()");
    }
  }
}

}  // namespace troupe::gcs
