#include "actors/train/loops/rank_gangs.h"

#include <algorithm>
#include <utility>

#include "actors/train/policy/gang_options.h"
#include "actors/train/report/announce.h"
#include "core/base/clock.h"
#include "troupe/detail/dependency.h"

namespace troupe::train {
namespace {

using namespace std::chrono_literals;

constexpr std::chrono::milliseconds kQuietWait = 5s, kWaitForExtras = 500ms, kRetryInterval = 1s,
                                    kWaitForNodes = 1h;

}  // namespace

RankGangs::RankGangs(std::uint32_t min_ranks, std::uint32_t max_ranks,
                     const std::map<std::string, double>& resources, PlacementGroupOptions options)
    : min_ranks_(min_ranks), options_(std::move(options)), extras_(max_ranks - min_ranks) {
  for (const auto& [name, amount] : resources) bundle_.resource(name, amount);
}

ActorOptions RankGangs::with_resources(ActorOptions options) const {
  for (const auto& resource : bundle_.resources().all())
    options.resource(resource.first, bundle_.resources().amount(resource.first));
  return options;
}

bool RankGangs::is_placed(Extra& extra, std::chrono::milliseconds wait) {
  if (!extra.placed.valid() && steady_ms() - extra.asked_at_ms >= kRetryInterval.count()) {
    extra.placed = extra.gang.placed();
    extra.asked_at_ms = steady_ms();
  }
  if (!extra.placed.valid() || !extra.placed.wait_for(wait)) return false;
  try {
    (void)std::exchange(extra.placed, {}).get();
    return true;
  } catch (const Infeasible&) {
    return false;
  }
}

std::vector<ActorOptions> RankGangs::await_bundles() {
  if (required_.size() == 0) required_ = PlacementGroup(static_cast<int>(min_ranks_), bundle_, options_);
  const std::int64_t began = steady_ms();
  for (bool is_first = true;; is_first = false) {
    try {
      auto placed = required_.placed();
      auto dependency = troupe::detail::depend_on_any({Ref<CallState>::share(placed.state().get())});
      if (!placed.wait_for(kQuietWait))
        announce("training is waiting for resources: " + required_.waiting().get());
      (void)placed.get();
      break;
    } catch (const Infeasible& infeasible) {
      if (!has_started_ || steady_ms() - began > kWaitForNodes.count()) throw;
      if (is_first)
        announce(std::string("training is waiting up to an hour for more nodes: ") + infeasible.what());
      Promise<void> never;
      (void)never.future().wait_for(kRetryInterval);
    }
  }
  has_started_ = true;
  std::vector<ActorOptions> bundles;
  bundles.reserve(min_ranks_ + extras_.size());
  for (int i = 0; i < required_.size(); ++i) bundles.push_back(with_resources(required_.bundle(i)));
  for (Extra& extra : extras_) {
    extra = {extra.gang};  // It may have lost its node since the last answer.
    if (extra.gang.size() == 0) extra.gang = PlacementGroup(1, bundle_, elastic_gang_options());
  }
  used_extras_.clear();
  const std::int64_t end = steady_ms() + kWaitForExtras.count();
  for (std::size_t i = 0; i < extras_.size(); ++i) {
    if (!is_placed(extras_[i], std::chrono::milliseconds(std::max<std::int64_t>(end - steady_ms(), 10))))
      continue;
    used_extras_.push_back(i);
    bundles.push_back(with_resources(extras_[i].gang.bundle(0)));
  }
  return bundles;
}

bool RankGangs::has_more() {
  for (std::size_t i = 0; i < extras_.size(); ++i)
    if (!std::ranges::binary_search(used_extras_, i) && is_placed(extras_[i], 0ms)) return true;
  return false;
}

void RankGangs::give_up(std::size_t index) {
  PlacementGroup& gang = index < min_ranks_ ? required_ : extras_[used_extras_.at(index - min_ranks_)].gang;
  if (gang.size() > 0) std::exchange(gang, {}).remove();
}

}  // namespace troupe::train
