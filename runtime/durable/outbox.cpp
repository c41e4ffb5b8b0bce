#include "runtime/durable/outbox.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/codec/conversion.h"
#include "runtime/call/class_table.h"
#include "runtime/durable/outbox_call.h"
#include "runtime/lane/lane.h"

namespace troupe {

Outbox::Outbox(Lane& lane, ActorId self, std::uint32_t incarnation, std::uint64_t caller, std::string name,
               Journal journal)
    : lane_(lane),
      self_(self),
      incarnation_(incarnation),
      caller_(caller),
      name_(std::move(name)),
      journal_(std::move(journal)) {
  note(self, true);
}

Outbox::~Outbox() = default;

bool Outbox::is_temporary(const Error& why) {
  constexpr ErrorKind kKinds[] = {ErrorKind::actor_died, ErrorKind::infeasible, ErrorKind::overloaded,
                                  ErrorKind::resource_exhausted, ErrorKind::unavailable};
  return std::ranges::count(kKinds, why.kind) > 0;
}

std::optional<Outbox::Method> Outbox::method_of(const CallRequest& request) {
  if (request.key != 0) return Method{request.key, request.signature};
  if (request.method == kPing) return Method();
  if (request.of == nullptr || request.credit != 0) return std::nullopt;
  auto [at, is_new] = methods_.try_emplace({request.of, request.method});
  if (!is_new) return at->second;
  const ClassFace& face = *request.of;
  const ClassInterface* methods =
      face.interface != nullptr ? &face.interface->get() : find_interface(face.name);
  if (methods == nullptr) return std::nullopt;
  const MethodSignature& signature = methods->methods.at(request.method);
  return at->second = Method{signature.key(), signature.can_evolve() ? &signature : nullptr};
}

// An upgrade can make an actor durable, so an open route knows better than an earlier answer.
std::optional<bool> Outbox::is_durable(ActorId target) const {
  auto known = targets_.find(target);
  if (known != targets_.end() && known->second.is_durable) return true;
  const Route* route = lane_.routes().find(target);
  if (route != nullptr && (route->state == Route::open || route->state == Route::local))
    return route->durable;
  return known != targets_.end() ? std::optional(false) : std::nullopt;
}

void Outbox::note(ActorId target, bool is_durable) {
  forget_idle_targets();
  targets_[target].is_durable = is_durable;
}

void Outbox::forget_idle_targets() {
  if (targets_.size() < sweep_at_) return;
  std::erase_if(targets_, [this](const auto& entry) {
    const auto& [id, target] = entry;
    bool is_idle = !target.is_active && !target.pause && id != self_;
    if (is_idle && target.route != nullptr) lane_.routes().drop_handle(id);
    return is_idle;
  });
  sweep_at_ = std::max(sweep_at_, 2 * targets_.size());
}

Outbox::Call& Outbox::enqueue(std::unique_ptr<Call> call) {
  forget_idle_targets();
  Target& target = targets_[call->target];
  target.is_durable = true;
  if (!std::exchange(target.is_active, true)) active_.push_back(call->target);
  bytes_ += call->size();
  last_sequence_ = std::max(last_sequence_, call->sequence);
  return *target.calls.emplace_back(std::move(call));
}

// ---- the running method ----

void Outbox::Call::deliver() {
  Ref<CallState> state = std::exchange(future, nullptr);
  if (!state) return;
  if (reply->error) return state->fail(*reply->error);
  auto match = wanted != nullptr ? match_method(*wanted, {"", {*signature}}, {"this build", "the journal"})
                                 : MethodMatch();
  if (!match) return state->fail(match.error());
  Result<Bytes> converted = match->result != nullptr ? match->result->convert(reply->value, true) : Bytes();
  if (!converted) return state->fail(converted.error());
  Reader reader(match->result != nullptr ? *converted : reply->value);
  state->finish_from(reader);
}

bool Outbox::add(ActorId target, Method method, std::unique_ptr<QueuedCall>& call, bool is_replaying) {
  if (!*is_open_) {
    if (call->state) call->state->fail(Error(ErrorKind::cancelled, "the actor was terminated"));
    return true;
  }
  // A method that skips calls while it is replayed makes only some of them again.
  auto same = std::ranges::find_if(expected_, [&](const Call* one) {
    bool has_same_name = one->signature != nullptr && method.signature != nullptr &&
                         !method.signature->name.empty() && one->signature->name == method.signature->name;
    return one->target == target && (one->key == method.key || has_same_name) && one->is_tell == !call->state;
  });
  Call* added = nullptr;
  if (same != expected_.end()) {
    added = *same;
    expected_.erase(expected_.begin(), same + 1);
    if (added->key != method.key && !added->is_tell) added->wanted = method.signature;
  } else if (is_replaying) {
    return false;
  } else {
    auto made = std::make_unique<Call>();
    made->target = target;
    made->caller = caller_;
    made->sequence = last_sequence_ + 1;
    made->key = method.key;
    made->signature = method.signature;
    made->is_tell = !call->state;
    made->args = std::move(call->args);
    made->request = call->request;
    if (call->state) make_chain(made->chain, 0);
    added = staged_.emplace_back(&enqueue(std::move(made)));
  }
  added->future = std::move(call->state);
  if (!added->future) return true;
  awaited_.push_back(added);
  if (added->reply && added->reply_position < expected_end_) added->deliver();
  return true;
}

bool Outbox::awaits_staged() const {
  return std::ranges::any_of(staged_, [](const Call* call) { return !call->is_tell; });
}

void Outbox::commit() {
  for (Call* call : staged_) {
    ImageWriter record;
    call->write(record);
    if (call->signature != nullptr) write_types(*call, record, journaled_signatures_);
    Bytes bytes = record.take();
    call->position = journal_.add({.method = kSend, .args = bytes});
  }
  staged_.clear();
}

void Outbox::commit_unjournaled() {
  unjournaled_.insert(unjournaled_.end(), staged_.begin(), staged_.end());
  staged_.clear();
}

void Outbox::release_unjournaled() {
  for (Call* call : std::exchange(unjournaled_, {})) call->position = 0;
  on_durable(durable_);
}

void Outbox::expect(std::span<const std::uint64_t> sequences, std::uint64_t end) {
  expected_end_ = end;
  for (std::uint64_t sequence : sequences) expected_.push_back(loaded_.at(sequence));
}

void Outbox::end_method() {
  expected_.clear();
  for (Call* call : awaited_) {
    if (call->reply) call->deliver();
  }
  awaited_.clear();
}

void Outbox::add_carriers(CallState& awaited, std::vector<CallState*>& calls) const {
  std::vector<CallState*> states{&awaited};
  for (std::size_t i = 0; i < states.size() && !awaited_.empty(); ++i) states[i]->add_awaited(states);
  for (const Call* call : awaited_) {
    if (call->carrier && std::ranges::count(states, call->future.get()) > 0)
      calls.push_back(call->carrier.get());
  }
}

// ---- sending ----

void Outbox::on_durable(std::uint64_t position) {
  durable_ = position;
  if (!is_started_) return;
  std::erase_if(active_, [this](ActorId id) {
    Target& target = targets_.at(id);
    advance(id, target);
    target.is_active = !target.calls.empty();
    return !target.is_active;
  });
}

void Outbox::advance(ActorId id, Target& target) {
  // An unfinished method needs the replies to the calls that it makes again.
  auto is_finished = [this](Call* call) {
    return call->reply_position <= durable_ && std::ranges::count(expected_, call) == 0;
  };
  while (!target.calls.empty() && is_finished(target.calls.front().get())) {
    retire(std::move(target.calls.front()));
    target.calls.pop_front();
    target.sent -= target.sent > 0 ? 1 : 0;
  }
  for (; !target.pause && target.sent < std::min(target.calls.size(), kWindow); ++target.sent) {
    Call& call = *target.calls[target.sent];
    if (call.position > durable_) break;
    if (!target.barrier) target.barrier = std::make_shared<std::optional<Error>>();
    if (*target.barrier) break;
    if (target.route == nullptr) target.route = &lane_.routes().add_handle(id);
    if (!call.carrier && !call.reply) send(target, call);
  }
}

void Outbox::send(Target& target, Call& call) {
  call.carrier = EncodedCall::make(lane_, [this, &call, is_open = is_open_](EncodedCall& carrier) {
    if (*is_open) ended(call, carrier);
  });
  auto queued = std::make_unique<QueuedCall>();
  queued->request = call.request;
  queued->args = call.args;
  queued->chain = call.chain;
  if (call.sequence > discards_up_to_) queued->barrier = target.barrier;
  queued->state = Ref<CallState>::share(call.carrier.get());
  queued->given_number = {call.caller, call.sequence, target.calls.front()->sequence, call.resends,
                          call.is_tell};
  lane_.routes().submit_encoded(*target.route, std::move(queued));
}

void Outbox::ended(Call& call, EncodedCall& carrier) {
  auto reply = std::make_shared<Remembered>();
  reply->value = std::move(carrier.value);
  call.carrier = nullptr;
  Target& target = targets_.at(call.target);
  if (carrier.status() == CallState::kFailed) {
    Error why = carrier.error();
    if (lane_.stopping()) return;
    // An upgrade of the receiver may end the mismatch. A method that waits for a result gets the error
    // instead.
    bool awaits_upgrade = call.is_tell && why.kind == ErrorKind::mismatch;
    if (awaits_upgrade && call.sequence <= discards_up_to_) {
      log(Level::warning, fmt::format("{} discards a message on request: {}", name_, why.message));
      why.kind = ErrorKind::cancelled;
    } else if (target.route->state != Route::dead && (awaits_upgrade || is_temporary(why))) {
      return pause(call.target, target, why);
    }
    reply->error = std::make_unique<const Error>(std::move(why));
  }
  if (!target.pause) target.obstacle.clear();
  ImageWriter record;
  record.answer(*reply);
  Bytes bytes = record.take();
  call.reply = std::move(reply);
  call.reply_position = journal_.add({.sequence = call.sequence, .method = kReply, .args = bytes});
  call.deliver();
  journal_.write();
}

void Outbox::pause(ActorId id, Target& target, const Error& why) {
  constexpr std::int64_t kPauseNs = 200'000'000;
  constexpr std::int64_t kWarningIntervalNs = 30'000'000'000;
  target.sent = 0;
  if (target.pause) return;
  target.obstacle = why.message;
  report_soon();
  std::int64_t now = steady_ns();
  if (target.warned_at == 0 || now - target.warned_at >= kWarningIntervalNs) {
    target.warned_at = now;
    log(Level::warning, fmt::format("{} keeps {} calls for actor {} until it can serve them: {}", name_,
                                    target.calls.size(), to_string(id), why.message));
  }
  target.pause = EncodedCall::make(lane_, [this, id, &target, is_open = is_open_](EncodedCall&) {
    if (!*is_open || lane_.stopping()) return;
    target.pause = nullptr;
    target.barrier = nullptr;
    advance(id, target);
  });
  lane_.set_deadline(*target.pause, now + kPauseNs);
}

void Outbox::retire(std::unique_ptr<Call> call) {
  std::erase(awaited_, call.get());
  if (must_park(*call)) return park(std::move(call));
  bytes_ -= call->size();
}

void Outbox::close() {
  if (!std::exchange(*is_open_, false)) return;
  Error why(ErrorKind::cancelled, "the actor was terminated");
  if (report_) report_->fail(why);
  for (auto& [id, target] : targets_) {
    if (target.pause) target.pause->fail(why);
    for (const auto& call : target.calls) {
      if (call->carrier) lane_.routes().abandon(*call->carrier, why);
      if (call->future) call->future->fail(why);
    }
    if (target.route != nullptr) lane_.routes().drop_handle(id);
  }
  for (auto* list : {&staged_, &unjournaled_, &expected_, &awaited_}) list->clear();
  active_.clear();
  targets_.clear();
}

std::optional<Error> Outbox::refusal() const {
  if (bytes_ <= kMaxBytes) return std::nullopt;
  return Error(
      ErrorKind::overloaded,
      fmt::format("{} has {} bytes of calls that other durable actors have not served yet, and the limit "
                  "is {}; see `troupe durable list`",
                  name_, bytes_, kMaxBytes));
}

// ---- recovery ----

bool Outbox::awaits_any(std::span<const std::uint64_t> sequences) const {
  return std::ranges::any_of(sequences, [this](std::uint64_t sequence) {
    const Call& call = *loaded_.at(sequence);
    return !call.is_tell && !call.reply;
  });
}

void Outbox::start(std::uint64_t durable) {
  // An earlier incarnation has reported their failures.
  for (auto& [sequence, call] : std::exchange(loaded_, {})) call->is_reported = call->reply != nullptr;
  is_started_ = true;
  if (!parked_.empty()) report_soon();
  on_durable(durable);
}

}  // namespace troupe
