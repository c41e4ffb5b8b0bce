// DurableActor's snapshots: those that shorten the journal, and those for timers, upgrades and exports.
#include <fmt/core.h>

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/throws_error.h"
#include "core/codec/layout.h"
#include "runtime/call/actor_cell.h"
#include "runtime/durable/durable_actor.h"
#include "runtime/durable/state_file.h"
#include "runtime/lane/lane.h"

namespace troupe {
namespace {

constexpr std::int64_t kHoldNs = 10'000'000'000;

}  // namespace

Result<DurableActor::State> DurableActor::save() {
  State state;
  saved_at_ = steady_ns();
  try {
    if (keys_ != nullptr)
      keys_->save(state.bytes);
    else
      state.layout =
          save_with_layout(state.bytes, [this](Writer& to) { cell_->table().save(cell_->object(), to); });
  } catch (...) {
    std::string subject = keys_ != nullptr ? " of the key " + key() : "";
    return Error(ErrorKind::actor_error, fmt::format("save(){} threw: {}", subject, exception_text()));
  }
  save_ns_ = steady_ns() - saved_at_;
  if (state.bytes.has_attachments()) {
    return Error(ErrorKind::invalid_argument,
                 "save() wrote an object reference or a GPU tensor, which would not outlive the process");
  }
  return state;
}

Result<void> DurableActor::load(std::span<const std::byte> image, std::uint64_t at, Losses allowed) {
  auto state = core_.restore(image, at);
  if (!state) return state.error();
  auto trailer = image.subspan(static_cast<std::size_t>(state->data() - image.data()) + state->size());
  auto layout = load_trailer(ImageReader(trailer), allowed.fields);
  if (!layout) return layout.error();
  Reader reader(*state);
  std::string dropped;
  Current before = std::exchange(current(), Current{cell_, nullptr});
  try {
    if (keys_ != nullptr) {
      keys_->load(*state);
      if (allowed.fields)
        keys_->drop_unknown_data();
      else if (is_trial_)
        keys_->check_layouts();
      reader.skip(reader.remaining());
    } else {
      dropped = load_with_layout(
          reader, *layout, [this](Reader& from) { cell_->table().load(cell_->object(), from); },
          allowed.fields);
    }
  } catch (...) {
    current() = before;
    std::string subject = key().empty() ? "its snapshot" : "the key " + key();
    return Error(ErrorKind::actor_error,
                 fmt::format("{} could not load {}: {}", name_, subject, exception_text()));
  }
  current() = before;
  if (!dropped.empty())
    log(Level::warning, fmt::format("{} has dropped {}, which this build lacks", name_, dropped));
  if (reader.remaining() == 0) return {};
  std::string unread =
      fmt::format("load() of {} left {} bytes of the snapshot unread", name_, reader.remaining());
  if (!allowed.unread_end) {
    return Error(ErrorKind::mismatch,
                 unread +
                     "; to discard that data, use TakeOverOptions::discard_unread_state() "
                     "or `troupe durable restore --discard-unread-state`");
  }
  log(Level::warning, unread + "; that data will be lost at the next snapshot");
  return {};
}

bool DurableActor::is_idle() const {
  return !ended_ && !cell_->busy() && unfinished_ == nullptr && !is_trial_ && !core_.is_snapshotting();
}

void DurableActor::when_idle(Done work) {
  if (ended_) return work(Error(ErrorKind::actor_died, name_ + " has exited"));
  idle_work_.push_back(std::move(work));
  run_idle_work();
}

void DurableActor::run_idle_work() {
  while (!idle_work_.empty() && is_idle()) {
    Done work = std::move(idle_work_.front());
    idle_work_.pop_front();
    work({});
  }
}

// This limits the time of a replay, and spends at most 1% of the time on save().
void DurableActor::request_snapshot_if_old() {
  constexpr std::int64_t kMinIntervalNs = 60'000'000'000, kIntervalPerSave = 100;
  if (core_.plan().snapshot_ms != 0 || !(core_.has_unsaved_calls() || has_unsaved_ticks_)) return;
  if (steady_ns() - saved_at_ >= std::max(kMinIntervalNs, kIntervalPerSave * save_ns_)) request_snapshot();
}

void DurableActor::snapshot_if_due() {
  if (core_.snapshot_due(core_.plan().snapshot_ms != 0 ? steady_ms() : 0) && is_idle()) (void)save_snapshot();
}

Result<void> DurableActor::save_snapshot() {
  auto state = save();
  if (state) {
    write_snapshot(*state);
    return {};
  }
  core_.save_failed(steady_ms());
  log(Level::warning,
      fmt::format("{} could not be saved, so its journal keeps growing: {}", name_, state.error().message));
  return state.error();
}

void DurableActor::write_snapshot(const State& state) {
  if (std::exchange(has_unsaved_ticks_, false)) {
    awaits_snapshot_ = true;
    outbox_.commit_unjournaled();
  }
  core_.snapshot(state.bytes.bytes(), steady_ms(), trailer(state));
  saved_position_ = core_.last();
  saved_checksum_ = 0;
  format_ = kJournalFormat;
  names_due_ = true;
  pump();
}

void DurableActor::snapshot_ended(const Result<void>& outcome) {
  core_.snapshotted(static_cast<bool>(outcome));
  // The journal lacks these changes, so the incarnation ends before they can be observed.
  if (awaits_snapshot_ && !outcome) return on_lost(outcome.error());
  if (std::exchange(awaits_snapshot_, false)) outbox_.release_unjournaled();
  if (on_snapshot_) std::exchange(on_snapshot_, nullptr)(outcome);
  if (has_unsaved_ticks_ && outbox_.has_staged() && is_idle()) persist_ticks();
  run_idle_work();
  pump();
  wake_if_gated();
}

void DurableActor::stop_serving() {
  is_handing_over_ = is_stopping_ = true;
  cancel(hold_timer_);
  if (!ended_ && cell_->busy()) end();
}

void DurableActor::prepare_to_stop(const std::function<void()>& on_saving, Done done) {
  if (is_trial_ || core_.is_stalled()) return done({});
  if (core_.is_snapshotting() && !cell_->busy()) on_saving();
  when_idle([this, on_saving, done = std::move(done)](const Result<void>& is_idle) {
    if (!is_idle || !(core_.has_unsaved_calls() || has_unsaved_ticks_)) return done(is_idle);
    on_saving();
    save_snapshot_then(done);
  });
}

void DurableActor::save_snapshot_then(const Done& done) {
  if (Result<void> begun = save_snapshot())
    on_snapshot_ = done;
  else
    done(begun);
}

void DurableActor::settle_kept_messages(bool discards, Done done) {
  when_idle([this, discards, done = std::move(done)](const Result<void>& is_idle) {
    auto state = is_idle ? save() : is_idle.error();
    if (!state) return done(state.error());
    if (discards)
      outbox_.discard_undeliverable();
    else
      outbox_.retry_parked();
    has_unsaved_ticks_ = true;  // Like a callback's changes, this is not in the journal.
    write_snapshot(*state);
    on_snapshot_ = done;
  });
}

void DurableActor::hand_over(Done done) {
  is_handing_over_ = true;
  if (hold_timer_)
    std::exchange(hold_timer_, nullptr)->fail(Error(ErrorKind::cancelled, "it was asked again"));
  Done finish = [this, done = std::move(done)](const Result<void>& outcome) {
    if (outcome) {
      hold_timer_ = EncodedCall::make(lane_, [self = shared_from_this()](const EncodedCall& timer) {
        if (timer.error().kind == ErrorKind::deadline_exceeded) self->serve();
      });
      lane_.set_deadline(*hold_timer_, steady_ns() + kHoldNs);
    } else {
      serve();
    }
    done(outcome);
  };
  if (core_.is_stalled()) return finish(*core_.refusal(0));
  when_idle([this, finish](const Result<void>& is_idle) {
    if (!is_idle) return finish(is_idle);
    save_snapshot_then(finish);
  });
}

void DurableActor::pause(Done done) {
  ++pauses_;
  when_idle(std::move(done));
}

void DurableActor::resume() {
  --pauses_;
  wake_if_gated();
}

void DurableActor::serve() {
  bool was_trial = std::exchange(is_trial_, false);
  is_handing_over_ = is_stopping_;
  if (ended_) return;
  if (was_trial) outbox_.start(core_.durable());
  arm_timers();
  snapshot_if_due();
  run_idle_work();
  wake_if_gated();
}

// The state is released only when the calls that produced it are durable.
void DurableActor::export_state(Exported done) {
  when_idle([this, done = std::move(done)](const Result<void>& is_idle) {
    auto state = is_idle ? save() : is_idle.error();
    if (!state) return done(state.error());
    Bytes image = core_.image(state->bytes.bytes(), trailer(*state));
    auto file = std::make_shared<Bytes>(encode_state_file({cell_->table().name, origin(), image}));
    when_durable([done, file](const Result<void>& outcome) {
      done(outcome ? Result<Bytes>(std::move(*file)) : outcome.error());
    });
  });
}

}  // namespace troupe
