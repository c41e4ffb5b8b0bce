// A learning curve of bounded size, with evenly spaced points, the best point and the last one.
//
// Plain data. Thread: one at a time.
#pragma once

#include <cmath>
#include <cstdint>
#include <map>
#include <vector>

namespace troupe::sweep {

class Curve {
 public:
  explicit Curve(std::size_t max_points) : max_points_(max_points) {}

  // The point with the lowest `loss` is the best one.
  void add(std::int64_t step, double value, double loss) {
    // A later attempt or a more trusted source replaces the points from this step on.
    if (count_ > 0 && step <= last_.first) {
      std::erase_if(points_, [&](const auto& point) { return point.first >= step; });
      if (best_.first >= step) best_loss_ = HUGE_VAL;
    }
    last_ = {step, value};
    if (loss < best_loss_) {
      best_ = last_;
      best_loss_ = loss;
    }
    if (count_++ % stride_ == 0) points_.push_back(last_);
    if (points_.size() < max_points_) return;
    for (std::size_t i = 0; i < max_points_ / 2; ++i) points_[i] = points_[2 * i];
    points_.resize(max_points_ / 2);
    stride_ *= 2;
  }

  std::map<std::int64_t, double> points() const {
    std::map<std::int64_t, double> all(points_.begin(), points_.end());
    if (count_ > 0) all.insert(last_);
    if (std::isfinite(best_loss_)) all.insert(best_);
    return all;
  }

 private:
  std::size_t max_points_;
  std::vector<std::pair<std::int64_t, double>> points_;
  std::pair<std::int64_t, double> best_, last_;
  double best_loss_ = HUGE_VAL;
  std::size_t count_ = 0, stride_ = 1;
};

}  // namespace troupe::sweep
