// The messages that an outbox cannot deliver. Those that may still arrive stay in their queue. Those that
// their receiver has rejected for good are parked, until an operator sends them again or discards them.
#include <fmt/core.h>

#include <algorithm>

#include "core/base/clock.h"
#include "core/base/log.h"
#include "runtime/durable/outbox.h"
#include "runtime/durable/outbox_call.h"
#include "runtime/lane/lane.h"

namespace troupe {

bool Outbox::must_park(const Call& call) {
  const Error* why = call.reply ? call.reply->error.get() : nullptr;
  // A call is cancelled as stale if it has taken effect before the sender's state was restored.
  if (!call.is_tell || why == nullptr || why->kind == ErrorKind::cancelled) return false;
  // A receiver of an earlier release replies with the method's exception, although the message has arrived.
  if (why->kind == ErrorKind::actor_error && !why->type.empty()) return false;
  bool is_callback = call.signature != nullptr && call.signature->name.empty();
  return !(is_callback && why->kind == ErrorKind::actor_died);  // A subscriber may leave without notice.
}

void Outbox::park(std::unique_ptr<Call> call) {
  if (!call->is_reported) {
    log(Level::error, fmt::format("{} keeps a one-way message that actor {} did not take: {}", name_,
                                  to_string(call->target), call->reply->error->message));
  }
  parked_.push_back(std::move(call));
  if (is_started_) report_soon();
}

void Outbox::park(const MethodSignature& method, Bytes args, const std::string& why) {
  auto reply = std::make_shared<Remembered>();
  reply->error = std::make_unique<const Error>(ErrorKind::actor_error, why);
  auto call = std::make_unique<Call>();
  call->target = self_;
  call->caller = caller_;
  call->key = call->request.key = method.key();
  call->signature = call->request.signature = &method;
  call->is_tell = call->is_reported = true;
  call->args = std::move(args);
  call->reply = std::move(reply);
  bytes_ += call->size();
  park(std::move(call));
}

std::vector<const Outbox::Call*> Outbox::parked_calls() const {
  std::vector<const Call*> all;
  for (const auto& call : parked_) all.push_back(call.get());
  for (ActorId id : active_) {
    for (const auto& call : targets_.at(id).calls)
      if (must_park(*call)) all.push_back(call.get());
  }
  return all;
}

std::vector<ActorId> Outbox::blocked_receivers() const {
  std::vector<ActorId> blocked = active_;
  std::erase_if(blocked, [this](ActorId id) { return targets_.at(id).obstacle.empty(); });
  return blocked;
}

bool Outbox::may_keep_messages() const {
  auto may_need_conversion = [](const Call* call) { return call->is_tell && call->signature != nullptr; };
  return !parked_calls().empty() || !blocked_receivers().empty() ||
         std::ranges::any_of(open_calls(), may_need_conversion);
}

// The report is repeated, because the head does not store it.
void Outbox::report_soon() {
  constexpr std::int64_t kReportIntervalNs = 1'000'000'000;
  if (report_ || !*is_open_) return;
  report_ = EncodedCall::make(lane_, [this, is_open = is_open_](EncodedCall&) {
    if (!*is_open || lane_.stopping()) return;
    report_ = nullptr;
    std::uint64_t count = parked_.size();
    std::string why;
    if (count > 0)
      why = fmt::format("actor {} did not take one: {}", to_string(parked_[0]->target),
                        parked_[0]->reply->error->message);
    for (ActorId id : blocked_receivers()) {
      count += targets_.at(id).calls.size();
      why = fmt::format("actor {} cannot take one yet: {}", to_string(id), targets_.at(id).obstacle);
    }
    lane_.directory().keeps_messages(self_, incarnation_, count, why);
    if (count > 0) report_soon();
  });
  lane_.set_deadline(*report_, steady_ns() + kReportIntervalNs);
}

void Outbox::retry_parked() {
  for (std::unique_ptr<Call>& call : std::exchange(parked_, {})) {
    bytes_ -= call->size();
    call->caller = caller_;
    call->sequence = last_sequence_ + 1;
    call->reply = nullptr;
    call->is_reported = false;
    call->position = call->reply_position = Call::kNever;
    staged_.push_back(&enqueue(std::move(call)));
  }
}

void Outbox::discard_undeliverable() {
  if (!parked_.empty())
    log(Level::warning, fmt::format("{} discards {} messages on request", name_, parked_.size()));
  for (const std::unique_ptr<Call>& call : std::exchange(parked_, {})) bytes_ -= call->size();
  discards_up_to_ = last_sequence_;
}

void Outbox::allow_dropping_fields() {
  for (auto& [sequence, call] : loaded_) call->request.may_drop_fields = true;
  for (auto& call : parked_) call->request.may_drop_fields = true;
}

}  // namespace troupe
