#include "actors/serve/scheduler/samples.h"

#include <string>

namespace troupe::serve {
namespace {

constexpr auto kSampleInterval = std::chrono::seconds(1);
constexpr std::size_t kMaxSamples = 4;
constexpr std::size_t kMaxSampleBytes = std::size_t{32} << 20;

std::size_t bytes_of(const Probe& probe) {
  std::size_t out = probe.prompt.size();
  for (const Value& value : probe.inputs) {
    if (value.numbers.defined()) out += value.numbers.nbytes();
    for (const std::string& text : value.texts) out += text.size();
  }
  return out;
}

}  // namespace

bool Samples::is_due(Route route, Clock::time_point now) {
  auto& taken = taken_.at(static_cast<std::size_t>(route));
  if (taken.load(std::memory_order_relaxed) < kMaxSamples && taken++ < kMaxSamples) return true;
  auto& next = next_.at(static_cast<std::size_t>(route));
  Clock::duration due = next.load(std::memory_order_relaxed);
  return now.time_since_epoch() >= due &&
         next.compare_exchange_strong(due, now.time_since_epoch() + kSampleInterval);
}

void Samples::add(Probe probe) {
  if (bytes_of(probe) > kMaxSampleBytes) return;
  std::lock_guard lock(mutex_);
  auto& kept = kept_.at(static_cast<std::size_t>(probe.route()));
  std::erase_if(kept, [](const Probe& one) { return one.is_synthetic; });
  if (probe.is_synthetic && !kept.empty()) return;
  kept.insert(kept.begin(), std::move(probe));
  if (kept.size() > kMaxSamples) kept.pop_back();
}

std::vector<Probe> Samples::all() const {
  std::lock_guard lock(mutex_);
  std::vector<Probe> out;
  for (const auto& kept : kept_) out.insert(out.end(), kept.begin(), kept.end());
  return out;
}

}  // namespace troupe::serve
