#include "actors/api/internal/journaled_calls.h"

#include <fmt/core.h>

#include <future>
#include <thread>

#include "core/base/log.h"
#include "runtime/call/invocation.h"
#include "runtime/durable/durable_actor.h"
#include "runtime/lane/lane.h"
#include "runtime/lane/user_code_scope.h"

namespace troupe::detail {
namespace {

// It blocks the thread instead of driving the lane, because callers do not expect other code to run in a
// call. A failure cannot become the method's exception, which its replay would not repeat.
bool ask_head_if_durable(Lane& lane, ActorId target) {
  constexpr auto kPollInterval = std::chrono::milliseconds(100);
  Outside outside;
  while (!lane.stopping()) {
    auto promise = std::make_shared<std::promise<Result<bool>>>();
    auto answer = promise->get_future();
    lane.directory().ask_if_durable(
        target, [promise](Result<bool> result) { promise->set_value(std::move(result)); });
    while (answer.wait_for(kPollInterval) != std::future_status::ready) {
      if (lane.stopping()) return true;
    }
    Result<bool> is_durable = answer.get();
    if (is_durable) return *is_durable;
    log(Level::warning,
        fmt::format("a durable actor is waiting for the head before its first call to actor {}: {}",
                    to_string(target), is_durable.error().message));
    std::this_thread::sleep_for(50 * kPollInterval);
  }
  return true;
}

}  // namespace

bool submit_journaled(ActorId target, const CallRequest& request, const CallState* state,
                      const std::function<std::unique_ptr<QueuedCall>()>& encode) {
  Inside inside;
  const Current& now = current();
  DurableActor& durable = *now.cell->durable();
  if (!durable.journals_calls_of(now.call) || now.result != nullptr) return false;
  if (!now.call->once && state != nullptr) return false;  // A timer cannot be replayed to receive a reply.
  Outbox& outbox = durable.outbox();
  std::optional<std::uint64_t> key = outbox.key_of(request);
  if (!key) return false;
  if (!durable.replaying()) {
    std::optional<bool> is_durable = outbox.is_durable(target);
    if (!is_durable) {
      is_durable = ask_head_if_durable(now.cell->lane(), target);
      outbox.note(target, *is_durable);
    }
    if (!*is_durable) return false;
  }
  std::unique_ptr<QueuedCall> call = encode();
  return !call->attachments && outbox.add(target, *key, call, durable.replaying());
}

}  // namespace troupe::detail
