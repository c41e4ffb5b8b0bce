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

struct OwnPending {
  PendingMessages messages;
  std::size_t left = 0;   // It falls while the receivers make progress.
  std::uint64_t end = 0;  // The calls from this number on were made during the exit, by other threads.
};

OwnPending hand_over_own(Lane& lane, std::uint64_t end, const std::function<bool(ActorId)>& ends_with_us) {
  OwnPending own{.messages = pending_messages_of(lane, UINT64_MAX),
                 .end = end != 0 ? end : lane.next_call_number()};
  own.left = hand_over_calls(lane, own.end, ends_with_us, own.messages);
  return own;
}

bool ask_head(Participant& participant, auto question, ActorId actor) {
  return wait_for_answer<bool>(Clock::now() + kHeadTimeout,
                               [&](const auto& answer) { (participant.*question)(actor, answer); });
}

// An actor takes calls only after its constructor, which may take any time, so that moves the limit.
bool should_give_up(Participant& participant, const PendingMessages& pending, Clock::time_point& limit) {
  if (Clock::now() < limit) return false;
  auto starting = std::ranges::find_if(pending.unsent, [&](ActorId actor) {
    return ask_head(participant, &Participant::ask_if_starting, actor);
  });
  if (starting == pending.unsent.end()) return true;
  log(Level::warning, fmt::format("waiting for actor {} to start, because this program's last calls go to it",
                                  to_string(*starting)));
  limit = Clock::now() + kFlushTimeout;
  return false;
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
  OwnPending own;
  for (auto limit = Clock::now() + kFlushTimeout;;
       std::this_thread::sleep_for(std::chrono::milliseconds(2))) {
    auto ends_with_us = [this, self = participant.self(), ending](ActorId actor) {
      std::lock_guard lock(mutex_);
      if (spawner_of(actor) == self) return !outliving_.contains(actor);
      return ending.contains(actor);
    };
    auto look = [&](const auto& answer) {
      lane.post_function(
          [&lane, end = own.end, ends_with_us, answer] { answer(hand_over_own(lane, end, ends_with_us)); });
    };
    std::size_t before = std::exchange(own, wait_for_answer<OwnPending>(limit + kHeadTimeout, look)).left;
    if (own.messages.is_settled()) return own.messages;
    if (Clock::now() >= next_question) {
      for (ActorId actor : std::array{own.messages.unsent, own.messages.unconfirmed} | std::views::join)
        if (spawner_of(actor) != participant.self() &&
            ask_head(participant, &Participant::ask_if_ending, actor))
          ending.insert(actor);
      next_question = Clock::now() + std::chrono::milliseconds(100);
    }
    if (own.left < before) limit = Clock::now() + kFlushTimeout;
    if (should_give_up(participant, own.messages, limit)) return own.messages;
  }
}

void LastMessages::flush(Participant& participant) {
  PendingMessages left = flush_own(participant);
  auto of_workers = [&] {
    return wait_for_answer<PendingMessages>(Clock::now() + kHeadTimeout, [&](const auto& answer) {
      participant.ask_for_messages_of_workers(answer);
    });
  };
  PendingMessages pending = of_workers();
  for (auto limit = Clock::now() + kFlushTimeout;
       !pending.is_settled() && !should_give_up(participant, pending, limit);) {
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
    pending = of_workers();
  }
  left.add(pending);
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
