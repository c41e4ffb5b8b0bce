// Remote functions, pools and timers.
#pragma once

#include <troupe/troupe.h>

#include <chrono>
#include <functional>
#include <map>
#include <string>

namespace probe {

class Sampler {
 public:
  explicit Sampler(int offset) : offset_(offset) {}
  int sample(int n) const;
  int where(int ms) const;  // Returns its process ID after the delay.
  int pass_on(const troupe::ActorCallback<int(int)>& to, int n) const;
  int threads(int) const;  // Returns OMP_NUM_THREADS.
  double cpus() const;
  int refuse_twice(int n);

 private:
  int offset_, refused_ = 0;
};

class Clock {
 public:
  int beats() const { return beats_; }
  void stop() { timer_.stop(); }
  int pid() const;

 private:
  int beats_ = 0;
  troupe::RepeatingTimer timer_ = troupe::every(std::chrono::milliseconds(1), [this] { ++beats_; });
};

std::map<std::string, std::function<void()>> function_cases();

}  // namespace probe

template <>
inline constexpr auto troupe::actor<probe::Sampler> =
    troupe::describe<probe::Sampler>("probe.Sampler")
        .constructor<int>()
        .methods<&probe::Sampler::sample, &probe::Sampler::where, &probe::Sampler::pass_on,
                 &probe::Sampler::threads, &probe::Sampler::cpus, &probe::Sampler::refuse_twice>();
template <>
inline constexpr auto troupe::actor<probe::Clock> =
    troupe::describe<probe::Clock>("probe.Clock")
        .methods<&probe::Clock::beats, &probe::Clock::stop, &probe::Clock::pid>();
