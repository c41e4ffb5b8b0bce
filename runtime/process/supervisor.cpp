#include "runtime/process/supervisor.h"

#include <fmt/core.h>

#include <algorithm>

namespace troupe {

void Supervisor::own(ActorId actor, ActorId owner, FailureHandler handler, std::shared_ptr<const void> kept) {
  owned_[actor] = {owner, std::move(handler), true, std::move(kept)};
}

void Supervisor::set_handler(ActorId owner, FailureHandler handler) {
  if (handler)
    handlers_[owner] = std::move(handler);
  else
    handlers_.erase(owner);
}

void Supervisor::died(ActorFailure failure, std::uint32_t incarnation) {
  ActorId owner;
  FailureHandler handler;
  if (auto at = owned_.find(failure.actor); at != owned_.end()) {
    bool ours = at->second.ours;
    owner = at->second.owner;
    handler = std::move(at->second.handler);
    owned_.erase(at);
    if (!ours) return;
  }
  if (failure.error.kind == ErrorKind::cancelled) return;  // it was told to end
  if (!handler) {
    auto at = handlers_.find(owner);
    if (at != handlers_.end()) handler = at->second;
  }
  if (handler) return run(owner, std::move(handler), failure);
  std::weak_ptr<int> alive = alive_;
  // An end before the last tells nobody of the actor's death: the head's word of what lay between may have
  // come as one.
  auto early = early_.extract(failure.actor);
  open_.emplace(failure.actor, Open{incarnation, !early.empty() && early.mapped() >= incarnation});
  loop_.spawn("waiting for a failure to be handled",
              loop_.timer().afterDelay(kGrace).then([this, alive, owner, failure] {
                if (alive.expired()) return;
                auto at = open_.find(failure.actor);
                if (at == open_.end()) return;
                bool observed = at->second.observed;
                open_.erase(at);
                if (!observed) escalate(owner, failure, nullptr);
              }));
}

FailureHandler Supervisor::handler_of_losses(ActorId sender, ActorId target) const {
  if (auto at = owned_.find(target); at != owned_.end() && at->second.owner == sender && at->second.handler)
    return at->second.handler;
  auto at = handlers_.find(sender);
  return at != handlers_.end() ? at->second : nullptr;
}

void Supervisor::lost(ActorId sender, ActorFailure failure) {
  if (FailureHandler handler = handler_of_losses(sender, failure.actor))
    return run(sender, std::move(handler), failure);
  escalate(sender, failure, nullptr);
}

void Supervisor::run(ActorId owner, FailureHandler handler, const ActorFailure& failure) {
  std::weak_ptr<int> alive = alive_;
  hooks_.run(owner, std::move(handler), failure, [this, alive, owner, failure](std::shared_ptr<Error> threw) {
    if (!alive.expired() && threw) escalate(owner, failure, threw.get());
  });
}

void Supervisor::observed(ActorId actor, std::uint32_t incarnation) {
  if (incarnation == 0) incarnation = kForGood;
  auto at = open_.find(actor);
  if (at != open_.end()) {
    if (incarnation >= at->second.incarnation) at->second.observed = true;
    return;
  }
  if (early_.size() >= kMostEarly) early_.clear();
  std::uint32_t& latest = early_[actor];
  latest = std::max(latest, incarnation);
}

void Supervisor::lives_on(ActorId actor, std::uint32_t incarnation) {
  auto at = early_.find(actor);
  if (at != early_.end() && at->second <= incarnation) early_.erase(at);
}

void Supervisor::owner_ended(ActorId owner) {
  handlers_.erase(owner);
  std::erase_if(owned_, [owner](const auto& entry) { return entry.second.owner == owner; });
}

void Supervisor::escalate(ActorId owner, const ActorFailure& failure, const Error* handler_threw) {
  std::string what = "its actor " + failure.class_name + " " + to_string(failure.actor) + " failed";
  if (failure.lost_messages > 0) {
    what = std::to_string(failure.lost_messages) + " one-way message" +
           (failure.lost_messages == 1 ? "" : "s") + " to actor " + to_string(failure.actor) + " may be lost";
  }
  Error error(ErrorKind::actor_died,
              handler_threw == nullptr
                  ? fmt::format("{}, and the failure was not handled", what)
                  : fmt::format("{}, and the failure handler threw: {}", what, handler_threw->message));
  error.actor = owner;
  error.because(failure.error);
  hooks_.fail(owner, std::move(error));
}

}  // namespace troupe
