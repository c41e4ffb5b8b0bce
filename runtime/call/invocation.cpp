#include "runtime/call/invocation.h"

#include <fmt/core.h>

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/throws_error.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/peer.h"
#include "runtime/call/route.h"
#include "runtime/lane/lane.h"

namespace troupe {

Invocation::Invocation() = default;
Invocation::~Invocation() = default;

void Invocation::pause() { cell->paused(this); }
void Invocation::resume() { cell->resumed(this); }

void Invocation::finished() { cell->done(this); }

void Invocation::failed(Error error) {
  // What the end of its actor makes of a method, its callers cannot be expected to know.
  if (cell->ended() && error.kind != ErrorKind::actor_died) error = cell->died();
  // One that lives does not tell of its own death, whatever a future of its method has failed with.
  if (!cell->ended() && error.kind == ErrorKind::actor_died &&
      (!error.actor || error.actor == cell->identity().id)) {
    Error answer(ErrorKind::actor_error, error.message);
    answer.because(error);
    error = std::move(answer);
  }
  // A death that is passed on stays that of whoever died.
  if (error.kind != ErrorKind::actor_died || !error.actor) {
    error.actor = cell->identity().id;
    error.incarnation = cell->identity().incarnation;
    error.node = cell->identity().node;
  }
  error_ = std::make_unique<Error>(std::move(error));
  cell->done(this);
}

void Invocation::not_here() {
  gone_ = true;
  error_ = std::make_unique<Error>(ErrorKind::actor_died,
                                   fmt::format("incarnation {} of actor {} is not running in this process",
                                               incarnation, to_string(target)));
  error_->actor = target;
  error_->incarnation = incarnation;
  reply();
}

void Invocation::cut_off() {
  cancelled = true;
  if (peer != nullptr) return peer->reply(*this, FrameKind::failure, cell->died());
  if (!state) return;
  auto tell = [state = state, incarnation = incarnation, died = cell->died()] {
    if (state->in_flight.incarnation == incarnation) state->lane().routes().answer_failed(state, died);
  };
  Lane& lane = state->lane();
  state = nullptr;
  if (Lane::current() == &lane)
    tell();
  else
    lane.post_function(std::move(tell));
}

void Invocation::send_item(Writer& item) {
  ++items;
  if (peer != nullptr) {
    peer->item(*this, item);
    cell->lane().publish();  // the next one may take long
  } else if (state) {
    // The consumer lives on another lane, perhaps: the bytes travel.
    std::vector<std::byte> bytes(item.bytes().begin(), item.bytes().end());
    std::shared_ptr<Attachments> attachments(item.take_attachments());
    auto deliver = [state = state, incarnation = incarnation, bytes = std::move(bytes), attachments] {
      if (state->in_flight.incarnation != incarnation) return;
      Reader reader(bytes, attachments.get());
      try {
        state->take_item(reader);
      } catch (...) {
        state->lane().routes().abandon(
            *state, codec_error(ErrorKind::internal, "a stream item could not be decoded"));
      }
    };
    if (Lane::current() == &state->lane())
      deliver();
    else
      state->lane().post_function(std::move(deliver));
  }
}

bool is_late(const Invocation& call) {
  return call.deadline != 0 && !call.one_way && steady_ns() >= call.deadline;
}

bool is_tell(const Invocation& call) { return call.one_way || (call.once && call.once->number.is_tell); }

void Invocation::reply() {
  if (is_late(*this) && (!error_ || error_->kind == ErrorKind::actor_error))
    error_ = std::make_unique<Error>(ErrorKind::deadline_exceeded,
                                     "the method finished after the call's deadline");
  if (peer != nullptr) {
    if (error_ && gone_) {
      peer->reply(*this, FrameKind::gone, *error_);
    } else if (error_) {
      peer->reply(*this, FrameKind::failure, *error_);
    } else {
      static thread_local Writer scratch;
      scratch.clear();
      scratch.set_sharing(shares);
      try {
        encode_result(scratch);
        peer->reply(*this, scratch);
      } catch (...) {
        peer->reply(*this, FrameKind::failure,
                    codec_error(ErrorKind::internal, "the result could not be encoded"));
      }
      scratch.trim();
    }
    delete this;
  } else if (state) {
    if (!error_) part();
    returning_ = true;
    cell = nullptr;
    if (Lane::current() == states_lane)
      complete();
    else
      states_lane->post(this);
  } else {
    if (error_ && one_way) lost();
    delete this;
  }
}

void Invocation::part() {
  if (!may_share) return;
  try {
    part_with_result();
  } catch (...) {
    error_ = std::make_unique<Error>(codec_error(ErrorKind::internal, "the result could not be copied"));
  }
}

// A one-way call that was not run, or failed: nobody waits for the outcome.
void Invocation::lost() {
  Lane* here = Lane::current();
  if (here == nullptr || here->stopping()) return;
  if (!gone_ && !refused) {
    if (cell->ended()) return;  // it ran when its actor ended
    log(Level::warning, "a one-way call to actor " + to_string(target) + " failed: " + error_->describe());
  } else if (from == nullptr) {
    return;  // another process's own route notices
  } else if (refused) {
    here->routes().tell_lost(target, chain, *error_);
  } else if (from == here) {
    here->routes().tell_came_back(target, incarnation, chain);
  } else {
    from->post_function([from = from, target = target, incarnation = incarnation, chain = std::move(chain)] {
      from->routes().tell_came_back(target, incarnation, chain);
    });
  }
}

void Invocation::complete() {
  Ref<CallState> waiter = std::move(state);
  state = nullptr;
  bool kept = waiter->in_flight.retained != nullptr;
  if (waiter->in_flight.incarnation != incarnation) {
    // Its caller has taken it back, and may have sent it elsewhere.
  } else if (gone_) {
    waiter->lane().routes().gone(target, incarnation, waiter, *error_);
  } else if (error_) {
    waiter->lane().routes().answer_failed(waiter, std::move(*error_));
  } else if (!waiter->done()) {
    deliver(*waiter);
    waiter->finish_value();
  }
  if (kept) waiter->lane().routes().forget_if_unused(target);
  delete this;
}

bool Invocation::try_arrive(Lane& here) {
  auto at = here.actors().find(target);
  if (at == here.actors().end() || at->second->ended() ||
      (incarnation != 0 && at->second->identity().incarnation != incarnation)) {
    return false;
  }
  if (from != nullptr) at->second->callers().add_lane(from->index());
  at->second->accept(this);
  return true;
}

void Invocation::run_task() {
  if (returning_)
    complete();
  else if (!try_arrive(*Lane::current()))
    not_here();
}

// A pending call and its continuation own each other. Failing the call hands the continuation to the lane
// that is being destroyed, which discards it.
void Invocation::drop_task() {
  if (returning_ && state && !state->done())
    state->fail(Error(ErrorKind::cancelled, "the process is exiting"));
  delete this;
}

}  // namespace troupe
