#include "actors/train/loops/rank_mailbox.h"

#include <utility>

#include "core/base/clock.h"
#include "troupe/runtime.h"

namespace troupe::train {
namespace {

constexpr std::int64_t kDeliveryIntervalMs = 200;

const LibraryClasses<RankMailbox> rank_mailbox_class;

}  // namespace

Directive RankMailbox::post(RankUpdate update) {
  directive_.clock_ms = steady_ms();
  is_due_ |= update.end || (update.report && update.report->has_files) ||
             directive_.clock_ms - taken_ms_ >= kDeliveryIntervalMs;
  // A rank with files waits for the reports of the others.
  is_due_ |= update.report && update.report->number < awaited_report_;
  if (update.report && update.report->has_files) awaited_report_ = update.report->number + 1;
  updates_.push_back(std::move(update));
  if (is_due_ && waiter_) std::exchange(waiter_, {})->set_value();
  return directive_;
}

Task<std::vector<RankUpdate>> RankMailbox::take() {
  if (!is_due_) co_await waiter_.emplace().future();
  is_due_ = false;
  taken_ms_ = steady_ms();
  co_return std::exchange(updates_, {});
}

}  // namespace troupe::train
