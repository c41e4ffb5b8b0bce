// Gives a new incarnation of a durable actor its state, from the journal or from an exported state.
#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>

#include "core/base/log.h"
#include "core/base/throws_error.h"
#include "core/codec/conversion.h"
#include "core/telemetry/spans.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/invocation.h"
#include "runtime/durable/durable_actor.h"
#include "runtime/durable/state_file.h"
#include "runtime/durable/unnamed_calls.h"

namespace troupe {

// Runs the journal's calls again, and checks that this changes nothing that was acknowledged.
class DurableActor::Replay {
 public:
  Replay(DurableActor& actor, const JournalContents& contents, const std::optional<Recovery>& recovery)
      : actor_(actor),
        cell_(*actor.cell_),
        methods_(cell_.table().face->interface->get()),
        contents_(contents),
        recovery_(recovery.value_or(Recovery())),
        can_ask_(recovery.has_value()) {
    if (cell_.table().is_cluster_service) recovery_.consent.replays = true;
    if (auto at = contents.accepted.find(actor.build_); at != contents.accepted.end()) accepted_ = at->second;
  }

  Result<void> run() {
    if (auto checked = check_unnamed_calls(); !checked) return checked;
    if (auto checked = check_builds(); !checked) return checked;
    if (!load_outbox()) return Error(ErrorKind::internal, "its outgoing calls are inconsistent");
    for (const Call& call : contents_.calls) {
      if (auto replayed = replay(call); !replayed) return replayed;
    }
    return {};
  }

  // These follow when the journal can be written.
  void finish() {
    bool is_set_aside = set_aside_suspect();
    if (needs_acceptance_) {
      actor_.journal({.floor = actor_.build_, .method = kAccepted, .args = {}});
      actor_.request_snapshot();
    }
    if (!unfinished_ || is_set_aside) return;
    const Call& call = contents_.calls.back();
    actor_.outbox_.expect(sends_of(call), UINT64_MAX);
    actor_.values_.expect(values_of(call));
    actor_.unfinished_ = unfinished_.release();
    actor_.unfinished_->once->number.resends = kResendsBeforeSuspicion;
    cell_.accept_timer(actor_.unfinished_);  // No timer overtakes another.
  }

 private:
  using Call = JournalContents::Call;
  // A kill, such as for lack of memory, is blamed on a call only if that happens repeatedly.
  static constexpr int kMaxAttempts = 4;

  Result<void> check_unnamed_calls() {
    std::vector<CallRecord> calls;
    for (const Call& call : contents_.calls) {
      if (call.build == nullptr && !call.set_aside) calls.push_back(call.record);
    }
    if (calls.empty()) return {};
    const char* setting = std::getenv(unnamed_calls::kOrderVariable);
    if (auto old = unnamed_calls::stated_order(setting != nullptr ? setting : "", methods_))
      maps_.try_emplace(nullptr, *old, methods_,
                        MethodMap::Names{unnamed_calls::kOrderVariable, "this build"});
    else if (auto checked = unnamed_calls::check(calls, cell_.table()); !checked)
      return checked;
    actor_.request_snapshot();  // No later build has to interpret these calls.
    return {};
  }

  Result<void> check_builds() {
    std::size_t foreign = 0;
    std::size_t unknown = 0;
    for (const Call& call : contents_.calls) {
      if (call.set_aside || call.position < accepted_) continue;
      if (!call.has_results())
        ++unknown;
      else if (call.build->fingerprint != actor_.build_)
        ++foreign;
    }
    if (foreign > 0 && can_ask_ && !recovery_.consent.replays) {
      return Error(
          ErrorKind::mismatch,
          fmt::format("another build has run its last {} calls and has taken no snapshot after them, and "
                      "this build might give other results; take the actor over with that build, or use "
                      "TakeOverOptions::replay_journal()",
                      foreign));
    }
    needs_acceptance_ = foreign > 0;
    if (foreign + unknown == 0 || recovery_.consent.replays) return {};
    log(Level::warning,
        fmt::format("{} replays {} calls of an earlier build, because a release before 0.4 could "
                    "not take a snapshot after them; check its state if its methods have changed",
                    actor_.name_, foreign + unknown));
    actor_.request_snapshot();
    return {};
  }

  bool load_outbox() {
    for (auto record : contents_.sends) {
      auto sequence = actor_.outbox_.load_call(record);
      if (!sequence) return false;
      sequences_.push_back(*sequence);
    }
    return std::ranges::all_of(contents_.replies, [this](const auto& entry) {
      return actor_.outbox_.load_reply(entry.first, entry.second);
    });
  }

  std::span<const std::uint64_t> sends_of(const Call& call) const {
    return std::span(sequences_).subspan(call.first_send, call.send_count);
  }

  std::span<const CallValue> values_of(const Call& call) const {
    return std::span(contents_.values).subspan(call.first_value, call.value_count);
  }

  Result<MethodMatch> method_of(const Call& call) {
    if (call.build != nullptr)
      maps_.try_emplace(call.build, call.build->methods, methods_,
                        MethodMap::Names{"the build that wrote it", "this one"});
    if (auto map = maps_.find(call.build); map != maps_.end()) return map->second.match(call.record.method);
    if (call.record.method < methods_.methods.size()) return MethodMatch{call.record.method};
    return Error(ErrorKind::internal, "its method number is invalid");
  }

  Result<std::unique_ptr<Invocation>> decode(const Call& call) {
    const CallRecord& record = call.record;
    auto method = method_of(call);
    Result<Bytes> args =
        !method ? method.error()
        : method->arguments != nullptr
            ? method->arguments->convert(record.args, recovery_.consent.discards || call.position < accepted_)
            : Result<Bytes>(Bytes(record.args.begin(), record.args.end()));
    if (!args) {
      return Error(args.error().kind,
                   fmt::format("call {} cannot run in this build: {}", call.position, args.error().message));
    }
    std::unique_ptr<Invocation> decoded;
    try {
      Reader reader(*args);
      decoded.reset(cell_.table().methods[method->number].decode(reader));
    } catch (...) {
      return Error(ErrorKind::internal,
                   fmt::format("call {} could not be decoded: {}", call.position, exception_text()));
    }
    decoded->once = std::make_unique<OnceCall>(CallNumber{record.caller, record.sequence, record.floor},
                                               std::span<const std::byte>());
    decoded->once->args = std::move(*args);  // They may end with a key.
    decoded->once->position = call.position;
    decoded->method = method->number;
    decoded->one_way = record.one_way;
    decoded->target = cell_.identity().id;
    decoded->incarnation = cell_.identity().incarnation;
    return decoded;
  }

  Result<void> replay(const Call& call) {
    actor_.core_.replayed(call.record, call.position);
    if (call.set_aside) {
      actor_.remember_set_aside({call.record.caller, call.record.sequence},
                                ImageReader(*call.set_aside).answer());
      return {};
    }
    auto decoded = decode(call);
    if (!decoded) return decoded.error();
    if (call.is_unfinished()) {
      unfinished_ = std::move(*decoded);
      return {};
    }
    std::uint16_t method = (*decoded)->method;
    actor_.outbox_.expect(sends_of(call), call.end);
    actor_.values_.expect(values_of(call));
    actor_.running_ = decoded->release();
    cell_.replay(actor_.running_);
    if (call.end == 0 || call.position < accepted_ || actor_.replayed_checksum_ == call.checksum) return {};
    std::string problem = fmt::format("call {}, to {}, gives another result than it gave its caller",
                                      call.position, methods_.methods[method].name);
    if (!recovery_.consent.replays) {
      return Error(ErrorKind::mismatch,
                   problem +
                       "; a method must depend only on its arguments and on the state that save() writes, "
                       "and not on the order of an unordered container. To accept the new results, take the "
                       "actor over with TakeOverOptions::replay_journal()");
    }
    if (!std::exchange(has_diverged_, true))
      log(Level::warning, fmt::format("{}: {}", actor_.name_, problem));
    needs_acceptance_ = true;
    return {};
  }

  // Returns whether that was the unfinished call.
  bool set_aside_suspect() {
    if (!contents_.suspect) return false;
    const auto& [attempt, count] = *contents_.suspect;
    const Error* end =
        attempt.floor + 1 == cell_.identity().incarnation ? recovery_.previous_end.get() : nullptr;
    // An eviction or the loss of a node is never the call's fault.
    bool was_killed = end != nullptr ? end->wait_status >= 0 : !can_ask_;
    if (!(end != nullptr && is_crash(*end)) && !(was_killed && count >= kMaxAttempts)) return false;
    const Call* open = unfinished_ ? &contents_.calls.back() : nullptr;
    if (open != nullptr &&
        (open->record.caller != attempt.caller || open->record.sequence != attempt.sequence ||
         actor_.outbox_.awaits_any(sends_of(*open))))
      return false;
    Error why(ErrorKind::actor_error,
              fmt::format("the call was set aside without changing {}{}, because it ends the actor's process "
                          "whenever it runs{}",
                          actor_.name_,
                          open != nullptr ? " (its calls to other durable actors remain in effect)" : "",
                          end != nullptr ? ": " + end->message : ""));
    why.actor = cell_.identity().id;
    if (end != nullptr) why.backtrace = end->backtrace;
    actor_.set_aside({attempt.caller, attempt.sequence}, std::move(why));
    return open != nullptr;
  }

  DurableActor& actor_;
  ActorCell& cell_;
  const ClassInterface& methods_;
  const JournalContents& contents_;
  Recovery recovery_;
  bool can_ask_;
  std::uint64_t accepted_ = 0;  // The calls before this position are not checked.
  std::map<const JournalContents::Build*, MethodMap> maps_;
  std::vector<std::uint64_t> sequences_;  // Of JournalContents::sends.
  std::unique_ptr<Invocation> unfinished_;
  bool needs_acceptance_ = false, has_diverged_ = false;
};

void DurableActor::begin_recovery(bool is_trial) {
  is_trial_ = is_trial;
  if (cell_->identity().partitioning.count > 0) keys_ = static_cast<KeyTable*>(cell_->object());
}

Result<void> DurableActor::recover(const Recovered& from, const std::optional<Recovery>& recovery,
                                   std::shared_ptr<Journal> next_journal) {
  auto refusal = [this](const Error& why) {
    return Error(why.kind, fmt::format("the journal of {} cannot be replayed: {}", name_, why.message));
  };
  begin_recovery(recovery && recovery->is_trial);
  auto contents = read_records(from);
  if (!contents) return refusal(contents.error());
  bool has_consent = is_trial_ && recovery->consent.discards;
  Losses allowed{!is_trial_ || has_consent, has_consent || contents->dropping_builds.contains(build_)};
  bool has_snapshot = from.snapshot_at != 0 || !from.snapshot.empty();
  if (auto loaded = has_snapshot ? load(from.snapshot, from.snapshot_at, allowed) : Result<void>(); !loaded)
    return loaded;
  // The next incarnation's constructor would get other values.
  bool needs_first_snapshot = !has_snapshot && construction_->is_variable;
  end_construction();
  Replay replay(*this, *contents, recovery);
  replaying_ = true;
  Result<void> replayed = replay.run();
  replaying_ = false;
  if (!replayed) return refusal(replayed.error());
  if (allowed.fields) outbox_.allow_dropping_fields();
  core_.recovered(from.last, contents->bytes);
  replay.finish();
  if (has_consent) {  // It holds until a snapshot without the dropped data exists.
    journal({.sequence = kAcceptsDropping, .floor = build_, .method = kAccepted, .args = {}});
    request_snapshot();
  }
  if (recovery && recovery->previous_end && recovery->previous_end->wait_status >= 0)
    crashed_before_ = telemetry::unix_ns();
  if (next_journal) {
    if (unfinished_ != nullptr)
      return Error(ErrorKind::mismatch,
                   name_ + " cannot move its journal while one of its calls is unfinished");
    std::exchange(journal_, std::move(next_journal))->close();
    core_.drop_open_block();
    return save_snapshot();
  }
  if (needs_first_snapshot && unfinished_ == nullptr) (void)save_snapshot();
  if (!is_trial_) outbox_.start(core_.durable());
  arm_timers();
  return {};
}

Result<void> DurableActor::restore(std::span<const std::byte> state_file, const Recovery& recovery) {
  constexpr int kPositionBits =
      40;  // No incarnation writes more records, so all of the old journal is before.
  auto file = decode_state_file(state_file);
  if (!file) return Error(file.error().kind, "the exported state " + file.error().message);
  if (file->class_name != cell_->table().name) {
    return Error(ErrorKind::mismatch,
                 fmt::format("the exported state is of class {}, and the actor is of class {}",
                             file->class_name, cell_->table().name));
  }
  std::uint64_t position = std::uint64_t{cell_->identity().incarnation} << kPositionBits;
  begin_recovery(true);
  bool may_drop = recovery.consent.discards;
  if (auto loaded = load(file->image, position, {may_drop, may_drop}); !loaded) return loaded;
  end_construction();
  if (file->origin != origin() && !outbox_.empty()) {
    return Error(
        ErrorKind::mismatch,
        "the exported state has undelivered calls to other actors, so only the actor that exported it "
        "can restore it; export it again when they have been delivered");
  }
  core_.forget_processes();
  return {};
}

void DurableActor::when_recovered(Done done) {
  if (core_.is_snapshotting())
    on_snapshot_ = std::move(done);
  else
    when_durable(std::move(done));
}

}  // namespace troupe
