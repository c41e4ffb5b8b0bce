#include "actors/api/internal/journaled_calls.h"

#include <fmt/core.h>

#include <future>
#include <thread>

#include "core/base/log.h"
#include "core/cluster/child_key.h"
#include "runtime/call/invocation.h"
#include "runtime/durable/durable_actor.h"
#include "runtime/lane/lane.h"
#include "runtime/lane/user_code_scope.h"
#include "troupe/errors.h"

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

// Whether such calls deadlock depends on the partitions of their keys, so tests would rarely show it.
void refuse_call_within_service(const ActorIdentity& caller, ActorId target) {
  if (!caller.partitioning.includes(caller.id, target)) return;
  throw_failure(
      Error(ErrorKind::invalid_argument,
            fmt::format("a key of {} cannot wait for another key of that service, because keys share "
                        "threads; use tell(), and let the receiver tell its result",
                        caller.partitioning.service)));
}

}  // namespace

bool submit_journaled(ActorId target, const CallRequest& request, const CallState* state,
                      const std::function<std::unique_ptr<QueuedCall>()>& encode) {
  Inside inside;
  const Current& now = current();
  DurableActor& durable = *now.cell->durable();
  if (state != nullptr) refuse_call_within_service(now.cell->identity(), target);
  if (!durable.journals_calls_of(now.call) || now.result != nullptr) return false;
  if (!now.call->once && state != nullptr) return false;  // A timer cannot be replayed to receive a reply.
  Outbox& outbox = durable.outbox();
  std::optional<Outbox::Method> method = outbox.method_of(request);
  if (!method) return false;
  if (!durable.replaying()) {
    std::optional<bool> is_durable = outbox.is_durable(target);
    if (!is_durable) {
      is_durable = ask_head_if_durable(now.cell->lane(), target);
      outbox.note(target, *is_durable);
    }
    if (!*is_durable) return false;
  }
  std::unique_ptr<QueuedCall> call = encode();
  return !call->attachments && outbox.add(target, *method, call, durable.replaying());
}

ActorId spawn_journaled(SpawnRequest request, const std::function<ActorId(SpawnRequest)>& spawn) {
  DurableActor& parent = *current().cell->durable();
  bool is_bound_to_gang =
      request.seat.gang && !request.seat.elsewhere;  // The gang ends with this incarnation.
  if (is_bound_to_gang) return spawn(std::move(request));
  request.follows_owner = !request.detached && request.owner == current().cell->identity().id;
  if (request.follows_owner && parent.is_constructing() && !parent.key().empty()) {
    throw_failure(
        Error(ErrorKind::invalid_argument,
              "the constructor of a key cannot spawn a durable child, because it also runs for keys that "
              "do not exist; spawn the child in a method"));
  }
  if (auto key = parent.key_for_child(describe_child(request.class_name, request.name, request.args)))
    request.durability->key = *key;
  // A failure is recorded as its kind, which is below all IDs.
  if (std::optional<std::uint64_t> outcome = parent.recall_spawn()) {
    if (spawner_of(ActorId{*outcome})) return {*outcome};
    throw_failure(Error(static_cast<ErrorKind>(*outcome), "this spawn failed when the call first ran"));
  }
  try {
    ActorId child = spawn(std::move(request));
    parent.record_spawn(child.value);
    return child;
  } catch (const Failure& failure) {
    // The head is ending this incarnation, so the next one must run the call.
    if (failure.error().kind == ErrorKind::cancelled) {
      Inside inside;
      parent.stop_serving();
    }
    parent.record_spawn(static_cast<std::uint64_t>(failure.error().kind));
    throw;
  }
}

}  // namespace troupe::detail
