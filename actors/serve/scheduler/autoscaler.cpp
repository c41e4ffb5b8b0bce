#include "actors/serve/scheduler/autoscaler.h"

#include <algorithm>
#include <cmath>

namespace troupe::serve {

Autoscaler::Autoscaler(const Scaling& rules, std::uint32_t replicas)
    : rules_(rules), replicas_(std::clamp(replicas, rules.min, rules.max)) {}

std::uint32_t Autoscaler::needed(double in_progress) const {
  double wanted = std::ceil(in_progress / rules_.target);
  return static_cast<std::uint32_t>(
      std::clamp<double>(wanted, static_cast<double>(rules_.min), static_cast<double>(rules_.max)));
}

std::uint32_t Autoscaler::update(Time now, std::size_t in_progress) {
  using std::chrono::milliseconds;
  if (begun_ == Time()) begun_ = now;
  auto is_within = [&](const Sample& look, std::int64_t time) { return now - look.at < milliseconds(time); };
  double sum = static_cast<double>(in_progress), count = 1;
  for (auto look = looks_.rbegin(); look != looks_.rend() && is_within(*look, rules_.window); ++look) {
    sum += look->in_progress;
    ++count;
  }
  looks_.push_back({now, static_cast<double>(in_progress), needed(sum / count)});
  std::int64_t longest = std::max({rules_.window, rules_.up, rules_.down});
  while (looks_.size() > 1 && !is_within(looks_.front(), longest)) looks_.pop_front();

  if (replicas_ == 0) {
    if (in_progress > 0) replicas_ = 1;
    return replicas_;
  }
  std::uint32_t max = in_progress > 0 ? 1 : 0, min = rules_.max;
  for (auto look = looks_.rbegin(); look != looks_.rend(); ++look) {
    if (is_within(*look, rules_.down) || look == looks_.rbegin()) max = std::max(max, look->needed);
    if (is_within(*look, rules_.up) || look == looks_.rbegin()) min = std::min(min, look->needed);
  }
  // What was before the first look is not known.
  if (min > replicas_ && now - begun_ >= milliseconds(rules_.up))
    replicas_ = min;
  else if (max < replicas_ && now - begun_ >= milliseconds(rules_.down))
    replicas_ = max;
  return replicas_;
}

}  // namespace troupe::serve
