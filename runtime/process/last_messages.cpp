#include "runtime/process/last_messages.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <thread>
#include <vector>

#include "core/base/log.h"
#include "core/base/test_timer.h"
#include "runtime/call/route.h"
#include "runtime/lane/lane.h"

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

}  // namespace

void LastMessages::spawned_detached(ActorId actor) {
  std::lock_guard lock(mutex_);
  detached_.insert(actor);
}

bool LastMessages::is_detached(ActorId actor) {
  std::lock_guard lock(mutex_);
  return detached_.contains(actor);
}

void LastMessages::flush(Lane& lane) {
  auto limit = std::chrono::steady_clock::now() + kFlushTimeout;
  auto ends_with_us = [&](ActorId actor) {
    return spawner_of(actor) == lane.directory().self() && !is_detached(actor);
  };
  using Lists = std::pair<std::vector<ActorId>, std::vector<ActorId>>;
  std::vector<ActorId> left;
  std::vector<ActorId> unconfirmed;
  while (std::chrono::steady_clock::now() < limit) {
    auto found = std::make_shared<std::promise<Lists>>();
    auto answer = found->get_future();
    lane.post_function([&lane, found] {
      found->set_value({lane.routes().untold(), lane.routes().unconfirmed()});
    });
    if (answer.wait_until(limit) != std::future_status::ready) break;
    std::tie(left, unconfirmed) = answer.get();
    std::erase_if(left, ends_with_us);
    std::erase_if(unconfirmed, ends_with_us);
    if (left.empty() && unconfirmed.empty()) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  for (ActorId actor : unconfirmed) {
    if (std::ranges::count(left, actor) > 0) continue;
    log(Level::warning,
        fmt::format("durable actor {} has received this program's one-way messages, but has not run "
                    "all of them after {} s; the rest is lost if it crashes first",
                    to_string(actor), kFlushTimeout.count()));
  }
  bool is_well = true;
  for (ActorId actor : left) {
    log(Level::error, fmt::format("one-way messages to actor {} were lost: it had not received them {} s "
                                  "after the program finished; wait for ready() on its handle before exiting",
                                  to_string(actor), kFlushTimeout.count()));
    is_well = is_well && !is_detached(actor);
  }
  if (!is_well) ::on_exit([](int status, void*) { hides_a_loss = status == 0; }, nullptr);
}

}  // namespace troupe
