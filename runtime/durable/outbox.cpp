#include "runtime/durable/outbox.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/base/clock.h"
#include "core/base/log.h"
#include "runtime/call/class_table.h"
#include "runtime/lane/lane.h"

namespace troupe {

struct Outbox::Call : Pooled {
  static constexpr std::uint64_t kNever = UINT64_MAX;

  void write(ImageWriter& to) const {
    for (std::uint64_t field : {target.value, caller, sequence, key, std::uint64_t{is_tell}})
      to.number(field);
    to.bytes(args);
  }
  std::size_t size() const { return 128 + args.size(); }
  void deliver() {
    Ref<CallState> state = std::exchange(future, nullptr);
    if (!state) return;
    Reader reader(reply->value);
    if (reply->error)
      state->fail(*reply->error);
    else
      state->finish_from(reader);
  }

  ActorId target;
  std::uint64_t caller = 0, sequence = 0, key = 0;
  bool is_tell = false;
  Bytes args;
  // The following are not stored.
  CallRequest request;
  HopList chain;
  std::uint8_t resends = 0;
  bool is_reported = false;
  std::uint64_t position = kNever, reply_position = kNever;
  Ref<CallState> future;
  Ref<EncodedCall> carrier;
  RememberedPtr reply;
};

Outbox::Outbox(Lane& lane, ActorId self, std::uint64_t caller, std::string name, Journal journal)
    : lane_(lane), self_(self), caller_(caller), name_(std::move(name)), journal_(std::move(journal)) {
  note(self, true);
}

Outbox::~Outbox() = default;

bool Outbox::is_temporary(const Error& why) {
  constexpr ErrorKind kKinds[] = {ErrorKind::actor_died, ErrorKind::infeasible, ErrorKind::overloaded,
                                  ErrorKind::resource_exhausted, ErrorKind::unavailable};
  return std::ranges::count(kKinds, why.kind) > 0;
}

std::optional<std::uint64_t> Outbox::key_of(const CallRequest& request) {
  if (request.key != 0) return request.key;
  if (request.method == kPing) return 0;
  if (request.of == nullptr || request.credit != 0) return std::nullopt;
  auto [at, is_new] = keys_.try_emplace({request.of, request.method});
  if (!is_new) return at->second;
  const ClassFace& face = *request.of;
  const ClassInterface* methods =
      face.interface != nullptr ? &face.interface->get() : find_interface(face.name);
  if (methods != nullptr) at->second = methods->methods.at(request.method).key();
  return at->second;
}

std::optional<bool> Outbox::is_durable(ActorId target) const {
  if (auto at = targets_.find(target); at != targets_.end()) return at->second.is_durable;
  const Route* route = lane_.routes().find(target);
  if (route == nullptr || (route->state != Route::open && route->state != Route::local)) return std::nullopt;
  return route->durable;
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
  if (!std::exchange(target.is_active, true)) active_.push_back(call->target);
  bytes_ += call->size();
  last_sequence_ = std::max(last_sequence_, call->sequence);
  return *target.calls.emplace_back(std::move(call));
}

// ---- the running method ----

bool Outbox::add(ActorId target, std::uint64_t key, std::unique_ptr<QueuedCall>& call, bool is_replaying) {
  if (!*is_open_) {
    if (call->state) call->state->fail(Error(ErrorKind::cancelled, "the actor was terminated"));
    return true;
  }
  // A method that skips calls while it is replayed makes only some of them again.
  auto same = std::ranges::find_if(expected_, [&](const Call* one) {
    return one->target == target && one->key == key && one->is_tell == !call->state;
  });
  Call* added = nullptr;
  if (same != expected_.end()) {
    added = *same;
    expected_.erase(expected_.begin(), same + 1);
  } else if (is_replaying) {
    return false;
  } else {
    auto made = std::make_unique<Call>();
    made->target = target;
    made->caller = caller_;
    made->sequence = last_sequence_ + 1;
    made->key = key;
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
    retire(*target.calls.front());
    target.calls.pop_front();
    target.sent -= target.sent > 0 ? 1 : 0;
  }
  for (; !target.pause && target.sent < std::min(target.calls.size(), kWindow); ++target.sent) {
    Call& call = *target.calls[target.sent];
    if (call.position > durable_) break;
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
  queued->state = Ref<CallState>::share(call.carrier.get());
  queued->given_number = {call.caller, call.sequence, target.calls.front()->sequence, call.resends,
                          call.is_tell};
  lane_.routes().submit_encoded(*target.route, std::move(queued));
}

void Outbox::ended(Call& call, EncodedCall& carrier) {
  auto reply = std::make_shared<Remembered>();
  reply->value = std::move(carrier.value);
  call.carrier = nullptr;
  if (carrier.status() == CallState::kFailed) {
    const Error& why = carrier.error();
    Target& target = targets_.at(call.target);
    if (lane_.stopping()) return;
    if (target.route->state != Route::dead && is_temporary(why)) return pause(call.target, target, why);
    reply->error = std::make_unique<const Error>(why);
  }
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
  std::int64_t now = steady_ns();
  if (target.warned_at == 0 || now - target.warned_at >= kWarningIntervalNs) {
    target.warned_at = now;
    log(Level::warning, fmt::format("{} keeps {} calls for actor {} until it can serve them: {}", name_,
                                    target.calls.size(), to_string(id), why.message));
  }
  target.pause = EncodedCall::make(lane_, [this, id, &target, is_open = is_open_](EncodedCall&) {
    if (!*is_open || lane_.stopping()) return;
    target.pause = nullptr;
    advance(id, target);
  });
  lane_.set_deadline(*target.pause, now + kPauseNs);
}

// A loss is reported only now, because the report may end the incarnation.
void Outbox::retire(const Call& call) {
  bytes_ -= call.size();
  std::erase(awaited_, &call);
  const Error* why = call.reply->error.get();
  // A call is cancelled as stale if it has taken effect before the sender's state was restored.
  if (!call.is_tell || call.is_reported || why == nullptr || why->kind == ErrorKind::cancelled) return;
  log(Level::error, fmt::format("a one-way message from {} to actor {} has failed: {}", name_,
                                to_string(call.target), why->message));
  if (why->kind != ErrorKind::actor_died && why->kind != ErrorKind::actor_error)
    lane_.directory().lost(self_, call.target, 1, *why);
}

void Outbox::close() {
  if (!std::exchange(*is_open_, false)) return;
  Error why(ErrorKind::cancelled, "the actor was terminated");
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
                  "is {}",
                  name_, bytes_, kMaxBytes));
}

// ---- recovery ----

void Outbox::save(ImageWriter& to) const {
  std::vector<const Call*> open;
  for (ActorId id : active_) {
    for (const auto& call : targets_.at(id).calls) {
      if (!call->reply) open.push_back(call.get());
    }
  }
  to.number(last_sequence_);
  to.number(open.size());
  for (const Call* call : open) call->write(to);
}

Outbox::Call* Outbox::read_call(ImageReader& from) {
  auto call = std::make_unique<Call>();
  for (std::uint64_t* field : {&call->target.value, &call->caller, &call->sequence, &call->key})
    *field = from.number();
  call->is_tell = from.number() != 0;
  auto args = from.bytes();
  if (!from.good() || (call->caller & kDurableCaller) == 0 || loaded_.contains(call->sequence))
    return nullptr;
  call->args.assign(args.begin(), args.end());
  call->position = 0;
  call->request.key = call->key;
  call->request.method = call->key == 0 ? kPing : 0;
  // A call to itself may have ended the last incarnation, and no route has counted that.
  call->resends = call->target == self_ ? kResendsBeforeSuspicion : 0;
  Call& added = enqueue(std::move(call));
  return loaded_[added.sequence] = &added;
}

bool Outbox::load(ImageReader& from) {
  last_sequence_ = from.number();
  for (std::uint64_t count = from.number(); count > 0; --count) {
    if (read_call(from) == nullptr) return false;
  }
  return from.good();
}

std::optional<std::uint64_t> Outbox::load_call(std::span<const std::byte> record) {
  ImageReader from(record);
  const Call* call = read_call(from);
  return call != nullptr ? std::optional(call->sequence) : std::nullopt;
}

bool Outbox::load_reply(std::uint64_t sequence, const JournalContents::Reply& reply) {
  auto at = loaded_.find(sequence);
  if (at == loaded_.end()) return false;
  ImageReader from(reply.bytes);
  at->second->reply = from.answer();
  at->second->reply_position = reply.position;
  return from.good();
}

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
  on_durable(durable);
}

}  // namespace troupe
