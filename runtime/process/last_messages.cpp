#include "runtime/process/last_messages.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <ranges>
#include <thread>

#include "core/base/log.h"
#include "core/base/test_timer.h"
#include "runtime/call/route.h"
#include "runtime/lane/lane.h"
#include "runtime/process/participant.h"
#include "runtime/process/pending_messages.h"

namespace troupe {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::seconds kHeadTimeout{2};
// The time without progress after which a program gives up.
const std::chrono::seconds kFlushTimeout = test_timer("TROUPE_TEST_FLUSH_SECONDS", std::chrono::seconds(10));

bool hides_a_loss = false;  // An exit status of 0 would hide lost messages.

// After the program's own destructors, which may have files to write.
[[gnu::destructor]] void correct_exit_status() {
  if (!hides_a_loss) return;
  std::fflush(nullptr);
  std::_Exit(1);
}

// `ask` gets a callback. Without a response by the limit, the result has its default value.
template <class T>
T wait_for_answer(Clock::time_point limit, const auto& ask) {
  auto found = std::make_shared<std::promise<T>>();
  auto answer = found->get_future();
  ask([found](T value) { found->set_value(std::move(value)); });
  return answer.wait_until(limit) == std::future_status::ready ? answer.get() : T();
}

bool ask_head(Participant& participant, auto question, ActorId actor) {
  return wait_for_answer<bool>(Clock::now() + kHeadTimeout,
                               [&](const auto& answer) { (participant.*question)(actor, answer); });
}

// Returns the last result of `look`, when nothing is pending or when there has been no progress for too long.
PendingMessages wait_for_delivery(Participant& participant, std::chrono::milliseconds interval,
                                  const std::function<PendingMessages()>& look) {
  std::pair<std::uint64_t, std::uint64_t> min_left{UINT64_MAX, UINT64_MAX};
  for (Clock::time_point limit;; std::this_thread::sleep_for(interval)) {
    PendingMessages pending = look();
    if (pending.is_settled()) return pending;
    if (std::pair left{pending.calls, pending.bytes}; left < min_left) {
      min_left = left;
      limit = Clock::now() + kFlushTimeout;
    }
    if (Clock::now() < limit) continue;
    // An actor takes calls only after its constructor, which may take any time.
    auto starting = std::ranges::find_if(pending.unsent, [&](ActorId actor) {
      return ask_head(participant, &Participant::ask_if_starting, actor);
    });
    if (starting == pending.unsent.end()) return pending;
    log(Level::warning,
        fmt::format("waiting for actor {} to start, because this program's last calls go to it",
                    to_string(*starting)));
    limit = Clock::now() + kFlushTimeout;
  }
}

}  // namespace

void LastMessages::outlives_driver(ActorId actor) {
  std::lock_guard lock(mutex_);
  outliving_.insert(actor);
}

PendingMessages LastMessages::flush_own(Participant& participant) {
  Lane& lane = *participant.lanes().front();
  std::set<ActorId> ending;  // Those actors of other processes that end with the program.
  // The question is repeated, because an actor's handle can arrive before the head knows of its spawn.
  auto next_question = Clock::now();
  return wait_for_delivery(participant, std::chrono::milliseconds(2), [&] {
    auto ends_with_us = [this, self = participant.self(), ending](ActorId actor) {
      std::lock_guard lock(mutex_);
      if (spawner_of(actor) == self) return !outliving_.contains(actor);
      return ending.contains(actor);
    };
    auto own = wait_for_answer<PendingMessages>(
        Clock::now() + kFlushTimeout + kHeadTimeout, [&](const auto& answer) {
          lane.post_function([&lane, ends_with_us, answer] { answer(hand_over_calls(lane, ends_with_us)); });
        });
    if (Clock::now() < next_question) return own;
    for (ActorId actor : std::array{own.unsent, own.unconfirmed} | std::views::join)
      if (spawner_of(actor) != participant.self() &&
          ask_head(participant, &Participant::ask_if_ending, actor))
        ending.insert(actor);
    next_question = Clock::now() + std::chrono::milliseconds(100);
    return own;
  });
}

void LastMessages::flush(Participant& participant) {
  PendingMessages left = flush_own(participant);
  left.add(wait_for_delivery(participant, std::chrono::milliseconds(20), [&] {
    return wait_for_answer<PendingMessages>(Clock::now() + kHeadTimeout, [&](const auto& answer) {
      participant.ask_for_messages_of_workers(answer);
    });
  }));
  for (ActorId actor : left.unconfirmed) {
    if (left.unsent.contains(actor)) continue;
    log(Level::warning,
        fmt::format("durable actor {} has received this program's last calls and messages, but has "
                    "finished none for {} s; the rest is lost if it crashes first",
                    to_string(actor), kFlushTimeout.count()));
  }
  for (ActorId actor : left.unsent) {
    log(Level::error, fmt::format("calls or messages to actor {} were lost: it received none for {} s "
                                  "after the program finished; wait for ready() on its handle before exiting",
                                  to_string(actor), kFlushTimeout.count()));
  }
  if (!left.loss.empty()) log(Level::error, "a remote function has lost messages: " + left.loss);
  if (left.unsent.empty() && left.loss.empty()) return;
  ::on_exit([](int status, void*) { hides_a_loss = status == 0; }, nullptr);
}

}  // namespace troupe
