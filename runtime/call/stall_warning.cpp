#include "runtime/call/stall_warning.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "core/base/clock.h"
#include "core/base/log.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/invocation.h"
#include "runtime/lane/lane.h"

namespace troupe {
namespace {

constexpr std::int64_t kStallSeconds = 10;

void warn_of_stall(const ActorCell& cell) {
  std::set<std::string_view> methods;
  for (const Invocation* call : cell.started()) {
    const MethodEntry* method = find_method(cell.table(), call->method);
    if (call->running && method != nullptr && method->group == 0) methods.insert(method->name);
  }
  log(Level::warning,
      fmt::format(
          "all slots of actor {} ({}) have been waiting in {} for {} s while calls are queued ({}); if "
          "they wait for a queued call, add a concurrency_group<…>() for the waiting methods to the "
          "description",
          to_string(cell.identity().id), cell.table().name, fmt::join(methods, ", "), kStallSeconds,
          cell.mailbox_size()));
}

// A timer that is its own continuation. It holds its only reference until that has run.
class StallTimer final : public CallState, public Runnable {
 public:
  StallTimer(ActorCell& cell, std::uint32_t position)
      : CallState(cell.lane()), life_(cell.life()), position_(position) {}

  void run() override {
    ActorCell* cell = *life_;
    if (cell != nullptr && error().kind == ErrorKind::deadline_exceeded) check(*cell);
    release();
  }
  void discard() override { release(); }

 private:
  void decode_value(Reader&) override {}
  void check(ActorCell& cell) const {
    if (cell.backlog_position() == position_) return warn_of_stall(cell);
    cell.is_watched_for_stall = false;
    watch_for_stall(cell);
  }

  std::shared_ptr<ActorCell*> life_;
  std::uint32_t position_;
};

}  // namespace

void watch_for_stall(ActorCell& cell) {
  Lane& lane = cell.lane();
  if (cell.is_watched_for_stall || !lane.lends() || lane.is_disconnected()) return;
  std::optional<std::uint32_t> position = cell.backlog_position();
  if (!position) return;
  cell.is_watched_for_stall = true;
  auto* timer = new StallTimer(cell, *position);
  timer->set_continuation(timer);
  lane.set_deadline(*timer, deadline_after(std::chrono::seconds(kStallSeconds)));
}

}  // namespace troupe
