#include "runtime/process/last_messages.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <thread>

#include "core/base/log.h"
#include "core/base/test_timer.h"
#include "runtime/lane/lane.h"
#include "runtime/process/participant.h"
#include "runtime/process/pending_messages.h"

namespace troupe {
namespace {

const std::chrono::seconds kFlushTimeout = test_timer("TROUPE_TEST_FLUSH_SECONDS", std::chrono::seconds(10));

bool hides_a_loss = false;  // An exit status of 0 would hide lost messages.

// After the program's own destructors, which may have files to write.
[[gnu::destructor]] void correct_exit_status() {
  if (!hides_a_loss) return;
  std::fflush(nullptr);
  std::_Exit(1);
}

// `ask` gets a callback. Without a response by the limit, nothing is known to be pending.
template <class Ask>
PendingMessages wait_for_pending(std::chrono::steady_clock::time_point limit, const Ask& ask) {
  auto found = std::make_shared<std::promise<PendingMessages>>();
  auto answer = found->get_future();
  ask([found](PendingMessages pending) { found->set_value(std::move(pending)); });
  return answer.wait_until(limit) == std::future_status::ready ? answer.get() : PendingMessages();
}

}  // namespace

void LastMessages::outlives_driver(ActorId actor) {
  std::lock_guard lock(mutex_);
  outliving_.insert(actor);
}

void LastMessages::flush(Participant& participant) {
  using Clock = std::chrono::steady_clock;
  constexpr std::chrono::seconds kHeadTimeout{2};
  Lane& lane = *participant.lanes().front();
  auto limit = Clock::now() + kFlushTimeout;
  auto ends_with_us = [&](ActorId actor) {
    std::lock_guard lock(mutex_);
    return spawner_of(actor) == participant.self() && !outliving_.contains(actor);
  };
  auto settle = [&](std::chrono::milliseconds interval, const auto& look) {
    PendingMessages pending = look();
    for (; !pending.is_settled() && Clock::now() < limit; pending = look())
      std::this_thread::sleep_for(interval);
    return pending;
  };
  PendingMessages left = settle(std::chrono::milliseconds(2), [&] {
    PendingMessages own = wait_for_pending(limit + kHeadTimeout, [&](auto answer) {
      lane.post_function([&lane, answer] { answer(pending_messages_of(lane, UINT64_MAX)); });
    });
    own.drop_receivers_if(ends_with_us);
    return own;
  });
  left.add(settle(std::chrono::milliseconds(20), [&] {
    return wait_for_pending(Clock::now() + kHeadTimeout,
                            [&](auto answer) { participant.ask_for_messages_of_workers(answer); });
  }));
  for (ActorId actor : left.unconfirmed) {
    if (left.unsent.contains(actor)) continue;
    log(Level::warning,
        fmt::format("durable actor {} has received this program's one-way messages, but has not run "
                    "all of them after {} s; the rest is lost if it crashes first",
                    to_string(actor), kFlushTimeout.count()));
  }
  for (ActorId actor : left.unsent) {
    log(Level::error, fmt::format("one-way messages to actor {} were lost: it had not received them {} s "
                                  "after the program finished; wait for ready() on its handle before exiting",
                                  to_string(actor), kFlushTimeout.count()));
  }
  if (!left.loss.empty()) log(Level::error, "a remote function has lost messages: " + left.loss);
  if (left.unsent.empty() && left.loss.empty()) return;
  ::on_exit([](int status, void*) { hides_a_loss = status == 0; }, nullptr);
}

}  // namespace troupe
