#include "gcs/head/service_restore.h"

#include <fmt/core.h>

#include <algorithm>

#include "gcs/head/head_state.h"

namespace troupe::gcs {
namespace {

constexpr auto kRestorePoll = 5 * kj::MILLISECONDS;

// Calls `on_read` for each piece that passes.
class WatchedSource final : public wire::StateSource::Server {
 public:
  WatchedSource(wire::StateSource::Client source, std::function<void()> on_read)
      : source_(kj::mv(source)), on_read_(std::move(on_read)) {}

  kj::Promise<void> read(ReadContext context) override {
    on_read_();
    auto request = source_.readRequest();
    request.setAt(context.getParams().getAt());
    return context.tailCall(kj::mv(request));
  }

 private:
  wire::StateSource::Client source_;
  std::function<void()> on_read_;
};

}  // namespace

ServiceRestore::ServiceRestore(HeadState& head, RestorePlan plan,
                               std::vector<wire::StateSource::Client> states)
    : head_(head), plan_(std::move(plan)), progress_(head.timer().now()) {
  for (std::size_t i = 0; i < states.size(); ++i) states_.emplace(plan_.specs[i]->actor, kj::mv(states[i]));
}

kj::Promise<void> ServiceRestore::run(Consent consent) {
  auto forget = kj::defer([self = shared_from_this(), weak = head_.weak_from_this()] {
    if (!self->failure_)
      self->failure_.emplace(ErrorKind::not_found, "the command that restores it has exited");
    if (auto head = weak.lock())
      std::erase_if(head->restores(), [&](auto& entry) { return entry.second == self; });
  });
  may_commit_ = when_loaded().fork();
  auto all = kj::heapArrayBuilder<kj::Promise<void>>(plan_.specs.size());
  for (const SpecPtr& spec : plan_.specs) all.add(restore_actor(spec, consent));
  return kj::joinPromises(all.finish())
      .then([this] {
        if (!failure_) return delete_surplus();
        Error why = *failure_;
        if (restored_ > 0)
          why.message +=
              fmt::format("; {} other actors of the service were restored, so restore it again", restored_);
        kj::throwFatalException(kj_exception(why));
      })
      .attach(kj::mv(forget));
}

kj::Promise<void> ServiceRestore::restore_actor(const SpecPtr& spec, Consent consent) {
  const ActorId actor = spec->actor;
  const ActorRecord* record = head_.core().actor(actor);
  const bool is_new = record == nullptr || record->is_deleted();
  head_.restores().insert_or_assign(actor, shared_from_this());
  auto done = head_.ask([&](RequestId request) { return RestoreState{request, actor, consent, spec}; });
  return done
      .then(
          [this, actor](kj::Own<Answer>&&) {
            loaded_.insert(actor);
            ++restored_;
          },
          [this, actor, is_new](kj::Exception&& failure) {
            if (!failure_) failure_ = error_of(failure);
            if (is_new) head_.apply(Kill{0, actor, true});
          })
      .eagerlyEvaluate(nullptr);
}

wire::StateSource::Client ServiceRestore::begin_loading(ActorId actor) {
  started_.insert(actor);
  progress_ = head_.timer().now();
  return kj::heap<WatchedSource>(states_.at(actor), [weak = weak_from_this()] {
    if (auto self = weak.lock()) self->progress_ = self->head_.timer().now();
  });
}

kj::Promise<void> ServiceRestore::wait_to_commit(ActorId actor) {
  loaded_.insert(actor);
  progress_ = head_.timer().now();
  return may_commit_.addBranch().attach(shared_from_this());
}

// An actor starts only when its previous incarnation is gone, so all must have started. But a constructor may
// wait for a call to another actor, and can then finish only after that actor has committed.
kj::Promise<void> ServiceRestore::when_loaded() {
  constexpr auto kLoadTimeout = 10 * kj::SECONDS;
  if (failure_) {
    return kj_exception(Error(ErrorKind::mismatch,
                              "another actor of its service could not be restored: " + failure_->message));
  }
  bool is_stalled = !loaded_.empty() && head_.timer().now() - progress_ >= kLoadTimeout;
  if (started_.size() < states_.size() || (loaded_.size() < states_.size() && !is_stalled))
    return head_.timer().afterDelay(kRestorePoll).then([this] { return when_loaded(); });
  if (loaded_.size() < states_.size()) return kj::READY_NOW;  // The restore may still fail.
  delete_surplus();
  return when_surplus_is_gone();
}

void ServiceRestore::delete_surplus() {
  for (ActorId actor : plan_.surplus) head_.apply(Kill{0, actor, true});
}

kj::Promise<void> ServiceRestore::when_surplus_is_gone() {
  auto has_process = [this](ActorId actor) {
    const ActorRecord* record = head_.core().actor(actor);
    return record != nullptr && record->node;
  };
  if (std::ranges::none_of(plan_.surplus, has_process)) return kj::READY_NOW;
  return head_.timer().afterDelay(kRestorePoll).then([this] { return when_surplus_is_gone(); });
}

}  // namespace troupe::gcs
