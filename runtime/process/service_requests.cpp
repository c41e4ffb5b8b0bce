// ControlPlane's requests about upgrades and undelivered messages.
#include <fmt/core.h>

#include <deque>

#include "core/base/log.h"
#include "core/control/recovery_wire.h"
#include "runtime/process/control_plane.h"
#include "runtime/process/wire_types.h"

namespace troupe {

// The head upgrades an actor's followers by itself. Asking for each of them waits for it, and reveals a
// failure.
struct ControlPlane::TakeOvers {
  TakeOverRequest request;
  Answer<bool> answer;
  std::deque<ActorId> left;
  Result<bool> outcome = true;
};

void ControlPlane::take_over(const TakeOverRequest& request, const Answer<bool>& answer) {
  if (request.replaces_arguments && !asked_for_.contains(request.actor)) {
    return answer(
        Error(ErrorKind::invalid_argument,
              "replace_arguments() requires that this program has passed the new arguments to spawn(), "
              "with detached() and get_or_create()"));
  }
  continue_take_over(std::make_shared<TakeOvers>(TakeOvers{request, answer, {request.actor}}));
}

void ControlPlane::continue_take_over(const std::shared_ptr<TakeOvers>& all) {
  if (all->left.empty()) return all->answer(all->outcome);
  ActorId actor = all->left.front();
  all->left.pop_front();
  auto found = asked_for_.find(actor);
  std::shared_ptr<const SpawnRequest> asked = found != asked_for_.end() ? found->second : nullptr;
  auto answered = [this, all, actor, asked](capnp::Response<wire::Session::TakeOverResults> result) {
    // Calls made from now on go to the new incarnation.
    if (result.getOver() > 0) hooks_.incarnation_over(actor, result.getOver(), nullptr, false);
    if (asked && result.getKeepsOtherArguments()) {
      log(Level::warning,
          fmt::format(
              "{} keeps the constructor arguments that it was spawned with, which differ from this "
              "program's in their values or types; TakeOverOptions::replace_arguments() replaces them",
              asked->name));
    }
    for (std::uint64_t follower : result.getFollowers()) all->left.push_back({follower});
    continue_take_over(all);
  };
  auto send = [all, actor, asked, answered](wire::Session::Client& session) {
    auto call = session.takeOverRequest();
    call.setActor(actor.value);
    write_consent(call.initConsent(), all->request.consent);
    call.setTimeoutMs(all->request.timeout.count());
    if (asked) write_spec(call.initAsked(), *asked);
    call.setReplacesArguments(all->request.replaces_arguments);
    return call.send().then(decltype(answered)(answered));
  };
  session_.request(send, [this, all, actor](Error why) {
    bool is_follower = actor != all->request.actor;
    if (is_follower)
      why.message = "the upgrade is incomplete, and can be repeated or rolled back: " + why.message;
    bool has_exited = is_follower && why.kind == ErrorKind::not_found;
    if (all->outcome && !has_exited) all->outcome = std::move(why);
    continue_take_over(all);
  });
}

void ControlPlane::report_kept_messages(ActorId actor, std::uint32_t incarnation, std::uint64_t count,
                                        const std::string& why) {
  KJ_IF_MAYBE (session, session_.current()) {
    auto request = session->keptMessagesRequest();
    request.initOf().setActor(actor.value);
    request.getOf().setIncarnation(incarnation);
    request.setCount(count);
    request.setWhy(why.c_str());
    tasks_->add(request.send().ignoreResult().catch_([](kj::Exception&&) {}));  // The actor repeats it.
  }
}

void ControlPlane::report_lost_messages(const ActorFailure& loss) {
  std::string why =
      fmt::format("{} to actor {}: {}", loss.lost_messages, to_string(loss.actor), loss.error.message);
  auto forget = [this, actor = loss.actor] { unreported_losses_.erase(actor); };
  unreported_losses_.insert(loss.actor);
  auto send = [why, forget](wire::Session::Client& session) {
    auto request = session.lostMessagesRequest();
    request.setWhy(why.c_str());
    return request.send().ignoreResult().then([forget] { forget(); });
  };
  session_.request(send, [forget](const Error&) { forget(); });
}

void ControlPlane::ask_for_messages_of_workers(const std::function<void(PendingMessages)>& answer) {
  KJ_IF_MAYBE (session, session_.current()) {
    auto answered = [answer](capnp::Response<wire::Session::PendingMessagesResults> response) {
      PendingMessages pending = read_pending_messages(response.getPending());
      pending.loss = response.getLoss().cStr();
      answer(std::move(pending));
    };
    return tasks_->add(session->pendingMessagesRequest().send().then(
        kj::mv(answered), [answer](kj::Exception&&) { answer({}); }));
  }
  answer({});
}

void ControlPlane::ask_if_ending(ActorId actor, const std::function<void(bool)>& answer) {
  KJ_IF_MAYBE (session, session_.current()) {
    auto request = session->endsWithJobRequest();
    request.setActor(actor.value);
    return tasks_->add(request.send().then([answer](auto&& response) { answer(response.getEnds()); },
                                           [answer](kj::Exception&&) { answer(false); }));
  }
  answer(false);
}

}  // namespace troupe
