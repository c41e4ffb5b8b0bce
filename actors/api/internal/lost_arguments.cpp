#include "actors/api/internal/lost_arguments.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "actors/api/internal/lineage.h"
#include "actors/api/internal/one_shot_timer.h"
#include "core/base/clock.h"
#include "runtime/objects/losses.h"
#include "troupe/detail/call_turn.h"
#include "troupe/handle.h"

namespace troupe::detail {
namespace {

struct DelayedCall {
  std::shared_ptr<ActorRef> actor;
  std::unique_ptr<QueuedCall> call;
  std::optional<CallTurn> turn;

  // Requires the lane's lock.
  void send(Lane& lane) {
    use_current_objects(*call->attachments);
    if (call->state) lane.forget_deadline(*call->state);
    lane.routes().submit_encoded(actor->route(lane), std::move(call));
    turn.reset();
  }
};

bool is_recomputable_loss(const Ref<ObjectHandle>& object) {
  Ref<ObjectHandle> current = current_object(object);
  return (current->lost() || is_loss_undecided(current->id().node)) && Lineage::has_lineage(*current);
}

bool may_yet_be_lost(const Ref<ObjectHandle>& object) {
  return is_recomputable_loss(object) && !current_object(object)->lost();
}

}  // namespace

ObjectList objects_in_arguments(CallSource& arguments, SliceBytes* slice_bytes) {
  ObjectCollector collector;
  Writer survey = Writer::survey();
  arguments.encode(survey);
  if (slice_bytes != nullptr) *slice_bytes = std::move(collector.slice_bytes);
  return std::move(collector.objects);
}

bool tells_of_loss(const Error& why) {
  for (const Error* at = &why; at != nullptr; at = at->cause.get()) {
    if (at->kind == ErrorKind::object_lost) return true;
  }
  return false;
}

bool has_recomputable_loss(const ObjectList& objects) {
  return has_lost_objects.load(std::memory_order_relaxed) &&
         std::ranges::any_of(objects, is_recomputable_loss);
}

void use_current_objects(Attachments& attachments) {
  for (Ref<Attachment>& attachment : attachments) {
    if (attachment->kind() != Attachment::Kind::object) continue;
    auto encoded = Ref<ObjectHandle>::share(static_cast<ObjectHandle*>(attachment.get()));
    attachment = Ref<Attachment>::share(current_object(encoded).get());
  }
}

void recompute_lost(const ObjectList& objects, std::function<void(Result<void>)> then) {
  constexpr std::int64_t kPollNs = 20'000'000;
  if (std::ranges::any_of(objects, may_yet_be_lost)) {
    return default_lane().post_function([objects, then = std::move(then)] {
      start_timer(
          *Lane::current(), steady_ns() + kPollNs, [objects, then] { recompute_lost(objects, then); },
          Runs::during_methods, [then](const Error& stopped) { then(stopped); });
    });
  }
  struct Progress {
    std::atomic<std::size_t> left = 1;
    std::atomic<bool> has_failed = false;
    std::function<void(Result<void>)> then;
  };
  auto progress = std::make_shared<Progress>();
  progress->then = std::move(then);
  auto finish_one = [progress](const Result<Ref<ObjectHandle>>& object) {
    if (!object && !progress->has_failed.exchange(true)) progress->then(object.error());
    if (--progress->left == 0 && !progress->has_failed) progress->then({});
  };
  for (const Ref<ObjectHandle>& object : objects) {
    if (!is_recomputable_loss(object)) continue;
    ++progress->left;
    Lineage::recompute(object, finish_one);
  }
  finish_one(Ref<ObjectHandle>());
}

void send_after_recomputing(Lane& lane, const std::shared_ptr<ActorRef>& actor, const ObjectList& objects,
                            std::unique_ptr<QueuedCall> encoded) {
  auto delayed = std::make_shared<DelayedCall>();
  delayed->actor = actor;
  delayed->call = std::move(encoded);
  Ref<FutureState<void>> turn;  // It is null if the turn has already begun.
  if (const CallTurn* current_turn = CallTurn::in_use(actor))
    delayed->turn.emplace(*current_turn);
  else
    turn = delayed->turn.emplace(actor).future().release();
  if (const QueuedCall& call = *delayed->call; call.state && call.request.deadline != 0) {
    run_on(lane, [&lane, state = call.state, deadline = call.request.deadline] {
      if (!state->done()) lane.set_deadline(*state, deadline);
    });
  }
  auto send = [&lane, delayed, turn](const Result<void>&) {
    if (!turn) return lane.post_function([&lane, delayed] { delayed->send(lane); });
    when_done(turn, Runs::during_methods, [&lane, delayed](const CallState&) { delayed->send(lane); });
  };
  // A posted task is not a call of this caller, so the recomputation can reach the same actor unheld.
  lane.post_function([objects, send] { recompute_lost(objects, send); });
}

}  // namespace troupe::detail
