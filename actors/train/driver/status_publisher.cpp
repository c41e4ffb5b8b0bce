#include "actors/train/driver/status_publisher.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <ctime>
#include <random>

#include "actors/support/named_values.h"
#include "troupe/metrics.h"

namespace troupe::train {
namespace {

constexpr std::size_t kMaxCurvePoints = 120, kMaxShownCheckpoints = 10, kMaxShownRanks = 256;

std::string json_number(double value) { return std::isfinite(value) ? fmt::format("{:.5g}", value) : "null"; }

}  // namespace

StatusPublisher::StatusPublisher(const Settings& settings)
    : key_(fmt::format("{:08x}", std::random_device()())),
      name_(settings.folder.empty() ? settings.log_dir : settings.folder) {
  publish();
}

StatusPublisher::~StatusPublisher() {
  if (state_ != "succeeded" && state_ != "preempted") state_ = "failed";
  publish();
}

void StatusPublisher::set_state(const char* state) {
  state_ = state;
  publish();
}

void StatusPublisher::formed(const std::string& job_id, std::uint64_t dataset_size, std::uint64_t step) {
  job_id_ = job_id;
  dataset_size_ = dataset_size;
  if (step < progress_.step)
    add_lost_time("repeated steps", static_cast<double>(progress_.step - step) * progress_.last_step.seconds);
  progress_.step = step;
  std::erase_if(curve_, [&](const Point& point) { return point.step > step; });
  set_state("running");
}

void StatusPublisher::add_steps(const std::vector<StepMetrics>& steps, std::size_t ranks) {
  steps_in_range_ = std::max<std::size_t>(steps.size(), 1);
  auto merge = [](Point& to, const Point& from) {
    to = {from.step,
          to.steps + from.steps,
          to.loss + from.loss,
          to.samples + from.samples,
          to.seconds + from.seconds,
          to.peak_seconds + from.peak_seconds};
  };
  for (const StepMetrics& step : steps) {
    if (curve_.empty() || curve_.back().steps >= static_cast<double>(steps_per_point_)) curve_.emplace_back();
    double peak = static_cast<double>(ranks) * named_or(step.values, "peak_flops", 0);
    merge(curve_.back(), {step.step, 1, step.loss, static_cast<double>(step.samples), step.seconds,
                          peak > 0 ? named_or(step.sums, "flops", 0) / peak : NAN});
    if (curve_.size() <= kMaxCurvePoints) continue;
    std::vector<Point> halved((curve_.size() + 1) / 2);
    for (std::size_t i = 0; i < curve_.size(); ++i) merge(halved[i / 2], curve_[i]);
    curve_ = std::move(halved);
    steps_per_point_ *= 2;
  }
  if (steps.empty()) return;
  progress_.step = steps.back().step;
  progress_.last_step = steps.back();
}

void StatusPublisher::add_checkpoint(std::uint64_t step) {
  if (!checkpoints_.empty() && std::cmp_equal(checkpoints_.back()[0], step)) return;
  checkpoints_.push_back({static_cast<std::int64_t>(step), std::time(nullptr)});
  if (checkpoints_.size() > kMaxShownCheckpoints) checkpoints_.pop_front();
}

void StatusPublisher::update(const Progress& progress) {
  bool has_worked = std::ranges::any_of(progress.ranks, [](const RankView& rank) { return rank.busy > 0; });
  // The earlier times stay until there are new ones. A loop without collective operations never has any.
  bool has_other_ranks = !progress.ranks.empty() && progress.ranks.size() != progress_.ranks.size();
  std::vector<RankView> ranks = has_worked || has_other_ranks ? progress.ranks : progress_.ranks;
  for (RankView& rank : ranks) rank.busy /= has_worked ? static_cast<double>(steps_in_range_) : 1;
  progress_ = progress;
  progress_.ranks = std::move(ranks);
  if (Clock::now() - published_ >= std::chrono::seconds(1)) publish();
}

void StatusPublisher::publish() {
  published_ = Clock::now();
  std::vector<std::string> curve, ranks, checkpoints, lost;
  curve.reserve(curve_.size());
  for (const Point& point : curve_)
    curve.push_back(fmt::format("[{},{},{},{}]", point.step, json_number(point.loss / point.steps),
                                json_number(point.samples / point.seconds),
                                json_number(point.peak_seconds / point.seconds)));
  for (std::size_t i = 0; i < std::min(progress_.ranks.size(), kMaxShownRanks); ++i)
    ranks.push_back(fmt::format("[{},{}]", telemetry::quote(progress_.ranks[i].node),
                                json_number(progress_.ranks[i].busy)));
  checkpoints.reserve(checkpoints_.size());
  for (const auto& [step, time] : checkpoints_) checkpoints.push_back(fmt::format("[{},{}]", step, time));
  lost.reserve(lost_seconds_.size());
  for (const auto& [cause, seconds] : lost_seconds_)
    lost.push_back(fmt::format(R"("{}":{})", cause, json_number(seconds)));
  std::string json = fmt::format(
      R"({{"name":{},"job":{},"state":"{}","step":{},"steps":{},"epochs":{},"seconds":{},"size":{},"slow":{},)",
      telemetry::quote(name_), telemetry::quote(job_id_), state_, progress_.step, progress_.steps,
      json_number(static_cast<double>(progress_.samples) / static_cast<double>(dataset_size_)),
      json_number(std::chrono::duration<double>(published_ - started_).count()), progress_.ranks.size(),
      telemetry::quote(progress_.slow));
  json +=
      fmt::format(R"("curve":[{}],"ranks":[{}],"checkpoints":[{}],"lost":{{{}}}}})", fmt::join(curve, ","),
                  fmt::join(ranks, ","), fmt::join(checkpoints, ","), fmt::join(lost, ","));
  telemetry::show("trainings", key_, json, true);
}

}  // namespace troupe::train
