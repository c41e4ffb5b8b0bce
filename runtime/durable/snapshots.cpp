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

constexpr std::uint64_t kTrailerFormat = 1;
constexpr std::int64_t kHoldNs = 10'000'000'000;

}  // namespace

Result<DurableActor::State> DurableActor::save() {
  State state;
  try {
    state.layout =
        save_with_layout(state.bytes, [this](Writer& to) { cell_->table().save(cell_->object(), to); });
  } catch (...) {
    return Error(ErrorKind::actor_error, "save() threw: " + exception_text());
  }
  if (state.bytes.has_attachments()) {
    return Error(ErrorKind::invalid_argument,
                 "save() wrote an object reference or a GPU tensor, which would not outlive the process");
  }
  return state;
}

Bytes DurableActor::trailer(const State& state) const {
  ImageWriter out;
  out.number(kTrailerFormat);
  out.text(state.layout);
  outbox_.save(out);
  return out.take();
}

Result<void> DurableActor::load(std::span<const std::byte> image, std::uint64_t at, bool may_discard) {
  auto state = core_.restore(image, at);
  if (!state) return state.error();
  ImageReader trailer(image.subspan(static_cast<std::size_t>(state->data() - image.data()) + state->size()));
  std::string_view layout;
  if (!trailer.rest().empty()) {
    if (std::uint64_t format = trailer.number(); format != kTrailerFormat) {
      return Error(ErrorKind::mismatch,
                   fmt::format("the snapshot of {} has format {}, and this release reads format {}", name_,
                               format, kTrailerFormat));
    }
    layout = trailer.text();
    if (!outbox_.load(trailer))
      return Error(ErrorKind::internal, fmt::format("the snapshot of {} is inconsistent", name_));
  }
  Reader reader(*state);
  try {
    load_with_layout(reader, layout, [this](Reader& from) { cell_->table().load(cell_->object(), from); });
  } catch (...) {
    return Error(ErrorKind::actor_error, name_ + " could not load its snapshot: " + exception_text());
  }
  if (reader.remaining() == 0) return {};
  std::string unread =
      fmt::format("load() of {} left {} bytes of the snapshot unread", name_, reader.remaining());
  if (!may_discard) {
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
  core_.snapshot(state.bytes.bytes(), steady_ms(), trailer(state));
  names_due_ = true;
  pump();
}

void DurableActor::snapshot_ended(const Result<void>& outcome) {
  core_.snapshotted(static_cast<bool>(outcome));
  if (on_snapshot_) std::exchange(on_snapshot_, nullptr)(outcome);
  start_persisting();
  run_idle_work();
  pump();
  wake_if_gated();
}

void DurableActor::persist(State state, std::function<void()> done) {
  unpersisted_ = std::move(state);
  on_persisted_ = std::move(done);
  start_persisting();
}

void DurableActor::start_persisting() {
  if (!unpersisted_ || core_.is_snapshotting()) return;
  outbox_.commit_unjournaled();
  write_snapshot(*unpersisted_);
  unpersisted_.reset();
  on_snapshot_ = [this](const Result<void>& outcome) {
    if (!outcome) return on_lost(outcome.error());
    outbox_.release_unjournaled();
    std::exchange(on_persisted_, nullptr)();
  };
}

void DurableActor::hand_over(bool empties_outbox, Done done) {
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
  save_for_hand_over(finish, empties_outbox ? std::optional(steady_ns() + kHoldNs / 2) : std::nullopt);
}

void DurableActor::save_for_hand_over(const Done& finish, std::optional<std::int64_t> outbox_deadline) {
  constexpr std::int64_t kPollNs = 10'000'000;
  when_idle([this, finish, outbox_deadline](const Result<void>& is_idle) {
    if (!is_idle) return finish(is_idle);
    if (outbox_deadline && !outbox_.empty()) {
      if (steady_ns() >= *outbox_deadline) {
        return finish(Error(ErrorKind::mismatch,
                            "other durable actors have not served its calls yet, and a build with a release "
                            "before 0.4 would drop them; try again when those actors are running"));
      }
      auto retry = [self = shared_from_this(), finish, outbox_deadline](const EncodedCall&) {
        if (!self->lane_.stopping()) self->save_for_hand_over(finish, outbox_deadline);
      };
      return lane_.set_deadline(*EncodedCall::make(lane_, retry), steady_ns() + kPollNs);
    }
    Result<void> begun = save_snapshot();
    if (begun)
      on_snapshot_ = finish;
    else
      finish(begun);
  });
}

void DurableActor::serve() {
  bool was_trial = std::exchange(is_trial_, false);
  is_handing_over_ = false;
  if (ended_) return;
  if (was_trial) outbox_.start(core_.durable());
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
