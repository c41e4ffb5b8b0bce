// The clock, the random numbers and the spawns of a durable actor, which give the same results in a replay.
#include <random>

#include "core/cluster/child_key.h"
#include "core/telemetry/spans.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/invocation.h"
#include "runtime/durable/durable_actor.h"

namespace troupe {

std::uint64_t fresh_random() {
  thread_local std::random_device device;
  return std::uint64_t{device()} << 32U | device();
}

bool DurableActor::is_journaled_call() const {
  const Current& now = current();
  return journals_calls_of(now.call) && now.call->once && now.result == nullptr;
}

std::uint64_t DurableActor::recall_or_record(CallValue::Kind kind, std::uint64_t (*make)()) {
  if (std::optional<std::uint64_t> recorded = values_.recall(kind)) return *recorded;
  std::uint64_t value = make();
  values_.record({kind, value});
  return value;
}

std::int64_t DurableActor::now() {
  if (!is_journaled_call()) {
    if (construction_) construction_->is_variable = true;
    return telemetry::unix_ns();
  }
  if (!values_.time)
    values_.time = recall_or_record(CallValue::Kind::time,
                                    [] { return static_cast<std::uint64_t>(telemetry::unix_ns()); });
  return static_cast<std::int64_t>(*values_.time);
}

// SplitMix64, so that one recorded seed gives all numbers of a call.
std::uint64_t DurableActor::random() {
  if (!is_journaled_call()) {
    if (construction_) construction_->is_variable = true;
    return fresh_random();
  }
  if (!values_.random_state) values_.random_state = recall_or_record(CallValue::Kind::seed, &fresh_random);
  std::uint64_t bits = *values_.random_state += 0x9e3779b97f4a7c15U;
  bits = (bits ^ bits >> 30U) * 0xbf58476d1ce4e5b9U;
  bits = (bits ^ bits >> 27U) * 0x94d049bb133111ebU;
  return bits ^ bits >> 31U;
}

std::optional<std::uint64_t> DurableActor::key_for_child(const std::string& description) {
  if (!construction_ && !is_journaled_call()) return std::nullopt;
  const ChildOrigin origin{core_.plan().key, cell_->identity().id, description};
  if (construction_) return origin.key_in_constructor(key(), construction_->spawns[{key(), description}]++);
  return origin.key_in_call(running_->once->number.caller, running_->once->number.sequence, values_.spawns++);
}

std::optional<std::uint64_t> DurableActor::recall_spawn() {
  return is_journaled_call() ? values_.recall(CallValue::Kind::spawn) : std::nullopt;
}

void DurableActor::record_spawn(std::uint64_t outcome) {
  if (is_journaled_call()) values_.record({CallValue::Kind::spawn, outcome});
}

}  // namespace troupe
