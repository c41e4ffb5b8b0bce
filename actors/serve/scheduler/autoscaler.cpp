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
  auto is_within = [&](const Sample& sample, std::int64_t time) {
    return now - sample.at < milliseconds(time);
  };
  double sum = static_cast<double>(in_progress), count = 1;
  for (auto sample = samples_.rbegin(); sample != samples_.rend() && is_within(*sample, rules_.window);
       ++sample) {
    sum += sample->in_progress;
    ++count;
  }
  samples_.push_back({now, static_cast<double>(in_progress), needed(sum / count)});
  std::int64_t longest = std::max({rules_.window, rules_.up, rules_.down});
  while (samples_.size() > 1 && !is_within(samples_.front(), longest)) samples_.pop_front();

  if (replicas_ == 0) {
    if (in_progress > 0) replicas_ = 1;
    return replicas_;
  }
  std::uint32_t max = in_progress > 0 ? 1 : 0, min = rules_.max;
  for (auto sample = samples_.rbegin(); sample != samples_.rend(); ++sample) {
    if (is_within(*sample, rules_.down) || sample == samples_.rbegin()) max = std::max(max, sample->needed);
    if (is_within(*sample, rules_.up) || sample == samples_.rbegin()) min = std::min(min, sample->needed);
  }
  // The load before the first sample is unknown.
  if (min > replicas_ && now - begun_ >= milliseconds(rules_.up))
    replicas_ = min;
  else if (max < replicas_ && now - begun_ >= milliseconds(rules_.down))
    replicas_ = max;
  return replicas_;
}

}  // namespace troupe::serve
