// DurableActor as a partition of a keyed service: it leads each call to the object of its key.
#include <fmt/core.h>

#include "core/base/clock.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/invocation.h"
#include "runtime/call/keyed_arguments.h"
#include "runtime/durable/durable_actor.h"
#include "runtime/lane/lane.h"
#include "runtime/lane/user_code_scope.h"

namespace troupe {

// The first call of a key creates it, so its constructor is a part of that call. Later activations happen at
// times that a replay does not repeat, so they must leave no trace in the journal.
void* DurableActor::object_of_key(Invocation& call) {
  auto fail_unjournaled = [&](Error why) -> void* {
    if (!replaying_ && &call != unfinished_) running_ = nullptr;
    // A tick has no caller that could repeat it, and must not hold up the timers of other keys.
    if (&call == tick_ && running_ == nullptr) set_aside({kTimerCaller, call.once->number.sequence}, why);
    call.failed(std::move(why));
    return nullptr;
  };
  const std::string& service = cell_->identity().partitioning.service;
  std::optional<std::string_view> key = call.once ? key_in(call.once->args) : std::nullopt;
  if (!key) {
    return fail_unjournaled(Error(
        ErrorKind::invalid_argument,
        fmt::format("{} has one actor for each key, so a call needs a key; pass one to find()", service)));
  }
  keyed_call_ = &call;
  KeyTable::Presence presence = keys_->select(*key);
  if (presence == KeyTable::Presence::active) return keys_->activate(writes(call));
  bool creates = presence == KeyTable::Presence::absent && writes(call);
  Current before = std::exchange(current(), Current{cell_, creates ? &call : nullptr});
  construction_ = Construction();
  void* object = nullptr;
  Error why;
  try {
    Outside outside;
    object = keys_->activate(writes(call));
  } catch (...) {
    why = current_error();
    why.message =
        fmt::format("the key {} of {} could not be activated: {}", keys_->key(), service, why.message);
  }
  construction_.reset();
  current() = before;
  if (object != nullptr) {
    unload_idle_keys_after(static_cast<std::int64_t>(cell_->identity().partitioning.unload_ms));
    return object;
  }
  if (!creates) return fail_unjournaled(Error(ErrorKind::internal, std::move(why.message)));
  timers_.cancel_all(keys_->key());
  call.failed(std::move(why));
  return nullptr;
}

void DurableActor::end_keyed_call() {
  keyed_call_ = nullptr;
  Current before = std::exchange(current(), Current{cell_, nullptr});
  keys_->drop_temporary();
  if (std::exchange(deletes_key_, false)) {
    timers_.cancel_all(keys_->key());
    keys_->erase();
  }
  current() = before;
}

void DurableActor::unload_idle_keys_after(std::int64_t milliseconds) {
  if (unload_timer_ || ended_) return;
  auto unload = [this](const Result<void>& is_idle) {
    if (!is_idle) return;
    unload_timer_ = nullptr;
    Current before = std::exchange(current(), Current{cell_, nullptr});
    bool is_round_over = keys_->unload_idle_keys();
    current() = before;
    if (keys_->has_active_keys())
      unload_idle_keys_after(
          is_round_over ? static_cast<std::int64_t>(cell_->identity().partitioning.unload_ms) : 1);
  };
  unload_timer_ = after(std::chrono::milliseconds(milliseconds), [this, unload] { when_idle(unload); });
}

Result<void> DurableActor::delete_key() {
  if (keys_ == nullptr || !is_journaled_call())
    return Error(ErrorKind::invalid_argument,
                 "delete_key() can be called only in a non-const method of a keyed actor");
  deletes_key_ = true;
  return {};
}

}  // namespace troupe
