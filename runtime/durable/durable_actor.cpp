#include "runtime/durable/durable_actor.h"

#include <fmt/core.h>

#include <cstdlib>

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/throws_error.h"
#include "core/os/cpu.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/invocation.h"
#include "runtime/call/peer.h"
#include "runtime/durable/unnamed_calls.h"
#include "runtime/lane/lane.h"

namespace troupe {
namespace {

std::int64_t now_ms() { return steady_ns() / 1'000'000; }

}  // namespace

DurableActor::DurableActor(ActorCell& cell, Lane& lane, Durability plan, std::shared_ptr<Journal> journal,
                           Lost lost)
    : cell_(&cell),
      lane_(lane),
      core_(std::move(plan)),
      journal_(std::move(journal)),
      lost_(std::move(lost)),
      name_("actor " + to_string(cell.identity().id) + " (" + cell.table().name + ")") {}

// ---- calls ----

void DurableActor::before_run() {
  constexpr std::uint64_t kTicks = 200'000;  // some 80 µs
  if (core_.last() > core_.durable() && cpu_ticks() - opened_ > kTicks) pump();
}

bool DurableActor::begin(Invocation* call) {
  if (ended_) {
    cell_->done(call);
    return false;
  }
  // What is built in changes nothing and may be asked twice, and so may methods that only read.
  bool writes = call->method < cell_->table().method_count && cell_->table().methods[call->method].writes;
  OnceCall* once = call->once.get();
  // A stalled journal refuses those that read as well: they would tell of what may be lost.
  if (core_.is_stalled()) {
    call->failed(*core_.refusal(0));
    return false;
  }
  if (!writes) return true;
  if (once == nullptr) {
    call->failed(Error(ErrorKind::mismatch, "a call to a durable actor has no sequence number"));
    return false;
  }
  const CallNumber& number = once->number;
  auto admission = core_.admit(number.caller, number.sequence, number.floor);
  if (admission.verdict == DurableCore::Admission::stale) {
    call->failed(Error(ErrorKind::cancelled, "the caller abandoned this call"));
    return false;
  }
  if (admission.verdict == DurableCore::Admission::repeat) {
    once->answer = std::move(admission.answer);
    cell_->done(call);
    return false;
  }
  // Not before: one that comes again has run, and a caller that has its answers makes room for more.
  if (auto why = core_.refusal(once->args.size())) {
    call->failed(std::move(*why));
    return false;
  }
  if (core_.open_is_empty()) opened_ = cpu_ticks();
  if (names_due_) journal_names();
  once->position =
      core_.journal({number.caller, number.sequence, number.floor, call->method, call->one_way, once->args});
  once->args = Bytes();
  return true;
}

// Before the first call of an incarnation, which may be of another build than the one before, and of a
// journal that a snapshot has begun.
void DurableActor::journal_names() {
  names_due_ = false;
  const ClassFace* face = cell_->table().face;
  const InterfaceEntry* interface = face != nullptr ? face->interface : nullptr;
  if (interface == nullptr) return;
  std::string names = encode_interfaces({interface->get()});
  core_.journal({0, 0, 0, kNames, true, std::as_bytes(std::span(names))});
}

Result<std::uint16_t> DurableActor::method_of(const CallRecord& record) const {
  if (written_by_) return (*written_by_)(record.method);
  if (record.method < cell_->table().method_count) return record.method;
  return Error(ErrorKind::internal, "its method number is invalid");
}

RememberedPtr DurableActor::outcome_of(Invocation& call) {
  auto out = std::make_shared<Remembered>();
  if (call.error_) {
    out->error = std::make_unique<const Error>(*call.error_);
    return out;
  }
  static thread_local Writer scratch;
  scratch.clear();
  try {
    call.encode_result(scratch);
    if (scratch.has_attachments())
      throw DecodeError(
          "results of durable actors cannot contain object references or GPU tensors (use to_cpu)");
    out->value.assign(scratch.bytes().begin(), scratch.bytes().end());
  } catch (...) {
    out->error = std::make_unique<const Error>(
        ErrorKind::internal, std::string("the result could not be encoded: ") + exception_text());
  }
  scratch.trim();
  return out;
}

void DurableActor::finished(Invocation* call) {
  OnceCall* once = call->once.get();
  Held held{core_.last(), call, nullptr};
  if (once != nullptr && once->answer) {
    held.answer = once->answer;
  } else if (once != nullptr && once->position != 0 && !call->one_way) {
    held.answer = outcome_of(*call);
    core_.remember(once->number.caller, once->number.sequence, held.answer);
  }
  if (replaying_) {
    delete call;
    return;
  }
  if (ended_) {
    call->not_here();
    return;
  }
  bool at_once = held_.empty() && held.position <= core_.durable();
  // Later calls may change what it shares with the actor.
  if (!at_once && !held.answer && !call->error_) call->part();
  if (at_once)
    send(std::move(held));
  else
    held_.push_back(std::move(held));
  snapshot_if_due();
}

void DurableActor::send(Held held) {
  Invocation* call = held.call;
  if (is_late(*call)) held.answer = nullptr;  // it stays remembered
  if (call->peer != nullptr && held.answer) {
    if (held.answer->error)
      call->peer->reply(*call, FrameKind::failure, *held.answer->error);
    else
      call->peer->reply(*call, held.answer->value);
    delete call;
  } else if (call->state && held.answer && call->once->answer) {
    // Of this process, and it ran before: what it carries is not the outcome.
    Lane& there = call->state->lane();
    auto deliver = [state = std::move(call->state), answer = held.answer] {
      if (answer->error) {
        state->fail(*answer->error);
      } else {
        Reader reader(answer->value);
        state->finish_from(reader);
      }
    };
    delete call;
    if (&there == &lane_)
      deliver();
    else
      there.post_function(std::move(deliver));
  } else {
    call->reply();
  }
}

void DurableActor::release() {
  while (!held_.empty() && held_.front().position <= core_.durable()) {
    Held held = std::move(held_.front());
    held_.pop_front();
    send(std::move(held));
  }
}

void DurableActor::fail_held(const Error& why) {
  auto held = std::move(held_);
  held_.clear();
  for (Held& one : held) {
    one.call->error_ = std::make_unique<Error>(why);
    one.call->reply();
  }
}

// ---- the journal ----

void DurableActor::snapshot_if_due() {
  if (cell_ == nullptr || cell_->busy() || !core_.snapshot_due(now_ms())) return;
  Writer state;
  try {
    cell_->table().save(cell_->object(), state);
  } catch (...) {
    core_.snapshotted(false);
    log(Level::warning,
        fmt::format("{} could not be saved, so its journal keeps growing: {}", name_, exception_text()));
    return;
  }
  core_.snapshot(state.bytes(), now_ms());
  names_due_ = true;
}

void DurableActor::persist(Bytes state, std::function<void()> done) {
  unpersisted_ = std::move(state);
  on_persisted_ = std::move(done);
  start_persisting();
}

void DurableActor::start_persisting() {
  if (!unpersisted_ || core_.is_snapshotting()) return;
  core_.snapshot(*unpersisted_, now_ms());
  unpersisted_.reset();
  names_due_ = true;
  pump();
}

void DurableActor::pump() {
  if (ended_) return;
  auto next = core_.next();
  if (!next) return;
  auto self = shared_from_this();
  if (auto* append = std::get_if<DurableCore::Append>(&*next))
    journal_->append(std::move(append->block), append->last, std::move(self));
  else if (auto* snapshot = std::get_if<DurableCore::Snapshot>(&*next))
    journal_->snapshot(std::move(snapshot->image), snapshot->at, std::move(self));
}

void DurableActor::after_runs() { pump(); }

template <class F>
void DurableActor::on_lane(F f) {
  lane_.post_function([self = shared_from_this(), f = std::move(f)]() mutable { f(*self); });
}

void DurableActor::on_appended(std::uint64_t last) {
  on_lane([last](DurableActor& self) {
    if (self.ended_) return;
    self.core_.appended(last);
    // First the next write, then the answers: the disk is not kept waiting.
    self.pump();
    self.release();
  });
}

void DurableActor::on_stalled(Error why) {
  on_lane([why = std::move(why)](DurableActor& self) {
    if (self.ended_) return;
    Error told = why;
    told.message =
        fmt::format("the journal of {} cannot be written, so this call may or may not take effect: {}",
                    self.name_, why.message);
    Error later = why;
    later.message = "the journal of " + self.name_ + " cannot be written: " + why.message;
    self.core_.stalled(std::move(later));
    self.fail_held(told);
  });
}

void DurableActor::on_snapshot(Result<void> outcome) {
  bool good = static_cast<bool>(outcome);
  if (!good) log(Level::warning, fmt::format("{}: snapshot failed: {}", name_, outcome.error().message));
  on_lane([good, why = good ? Error() : outcome.error()](DurableActor& self) {
    if (self.ended_) return;
    self.core_.snapshotted(good);
    if (self.on_persisted_ && !self.unpersisted_) {
      if (!good) return self.on_lost(why);
      std::exchange(self.on_persisted_, nullptr)();
    }
    self.start_persisting();
    self.pump();
  });
}

void DurableActor::on_lost(Error why) {
  on_lane([why = std::move(why)](DurableActor& self) {
    if (self.ended_ || !self.lost_) return;
    auto lost = std::move(self.lost_);
    self.lost_ = nullptr;
    self.end();
    lost(why);
  });
}

// ---- the ends ----

void DurableActor::end() {
  ended_ = true;
  auto held = std::move(held_);
  held_.clear();
  for (Held& one : held) one.call->not_here();
  if (journal_) journal_->close();
  journal_ = nullptr;
}

void DurableActor::detach() {
  if (!ended_) end();
  cell_ = nullptr;
}

Result<void> DurableActor::check_unnamed_calls(const Recovered& from) {
  const ClassTable& table = cell_->table();
  std::vector<CallRecord> calls = unnamed_calls::find(from);
  if (calls.empty() || table.face == nullptr || table.face->interface == nullptr) return {};
  const ClassInterface& current = table.face->interface->get();
  const char* setting = std::getenv(unnamed_calls::kOrderVariable);
  if (auto old = unnamed_calls::stated_order(setting != nullptr ? setting : "", current)) {
    written_by_.emplace(*old, current, MethodMap::Names{unnamed_calls::kOrderVariable, "this build"});
  } else if (auto checked = unnamed_calls::check(calls, table); !checked) {
    return Error(checked.error().kind,
                 fmt::format("the journal of {} cannot be replayed: {}", name_, checked.error().message));
  }
  core_.request_snapshot();  // so that no later build has to interpret these calls
  return {};
}

Result<void> DurableActor::recover(const Recovered& from) {
  if (auto checked = check_unnamed_calls(from); !checked) return checked;
  if (from.snapshot_at != 0 || !from.snapshot.empty()) {
    auto state = core_.restore(from.snapshot, from.snapshot_at);
    if (!state) return state.error();
    try {
      Reader reader(*state);
      cell_->table().load(cell_->object(), reader);
      if (reader.remaining() > 0) {
        log(Level::warning, fmt::format("{}: load left {} bytes of the snapshot unread; data that a newer "
                                        "build saved there will be lost at the next snapshot",
                                        name_, reader.remaining()));
      }
    } catch (...) {
      return Error(ErrorKind::actor_error, name_ + " could not load its snapshot: " + exception_text());
    }
  }
  replaying_ = true;
  Result<void> good;
  std::size_t bytes = 0;
  for (const BlockView& block : from.blocks) {
    bytes += block.size;
    if (good) good = replay(block, from.snapshot_at);
  }
  replaying_ = false;
  if (!good) return good;
  core_.recovered(from.last, bytes);
  return {};
}

Result<void> DurableActor::replay(const BlockView& block, std::uint64_t after) {
  auto rest = block.records;
  CallRecord record;
  for (std::uint64_t position = block.first; position < block.first + block.count; ++position) {
    auto what = [&] { return "call " + std::to_string(position) + " in the journal of " + name_; };
    if (!next_record(rest, record)) return Error(ErrorKind::internal, fmt::format("{} is corrupt", what()));
    if (record.method == kNames) {
      auto theirs = decode_interfaces(record.args);
      const ClassFace* face = cell_->table().face;
      if (!theirs || theirs->size() != 1 || face == nullptr || face->interface == nullptr)
        return Error(ErrorKind::internal, fmt::format("{} is corrupt", what()));
      written_by_.emplace(theirs->front(), face->interface->get(),
                          MethodMap::Names{"the build that wrote it", "this one"});
      if (position > after) core_.replayed(record, position);
      continue;
    }
    if (position <= after) continue;
    auto method = method_of(record);
    if (!method)
      return Error(method.error().kind, what() + " cannot run in this build: " + method.error().message);
    core_.replayed(record, position);
    Invocation* call;
    try {
      Reader reader(record.args);
      call = cell_->table().methods[*method].decode(reader);
    } catch (...) {
      return Error(ErrorKind::internal, what() + " could not be decoded: " + exception_text());
    }
    CallNumber number{record.caller, record.sequence, record.floor};
    call->once = std::make_unique<OnceCall>(number, std::span<const std::byte>());
    call->once->position = position;
    call->method = *method;
    call->one_way = record.one_way;
    call->target = cell_->identity().id;
    call->incarnation = cell_->identity().incarnation;
    cell_->replay(call);
  }
  return {};
}

}  // namespace troupe
