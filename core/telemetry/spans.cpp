#include "core/telemetry/spans.h"

#include <unistd.h>

#include <chrono>
#include <mutex>
#include <random>

namespace troupe::telemetry {
namespace {

constexpr std::size_t kMaxSlices = 10'000, kLongestText = 300;

struct Recorded {
  std::mutex mutex;
  std::vector<Slice> slices;
};

Recorded& recorded() {
  static auto* const kept = new Recorded;
  return *kept;
}

}  // namespace

std::int64_t unix_ns() {
  return std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count();
}

std::uint64_t new_arrow() {
  thread_local auto random = std::make_unique<std::mt19937_64>(std::random_device()());
  return (*random)() | 1;
}

void record(Slice slice) {
  if (slice.thread == 0) slice.thread = ::gettid();
  for (std::string* text : {&slice.name, &slice.kind, &slice.detail})
    if (text->size() > kLongestText) *text = text->substr(0, kLongestText);
  std::lock_guard hold(recorded().mutex);
  if (recorded().slices.size() < kMaxSlices) recorded().slices.push_back(std::move(slice));
}

std::vector<Slice> take_slices() {
  std::lock_guard hold(recorded().mutex);
  return std::exchange(recorded().slices, {});
}

void Span::begin(std::string_view name, std::string_view kind, bool surely) {
  // Names are spread over several samplers, so that a frequent name rarely hides an infrequent one.
  thread_local Sampler samplers[7];
  if (!surely && samplers[std::hash<std::string_view>()(name) % std::size(samplers)].next() == 0) return;
  slice_ = std::make_unique<Slice>(Slice{std::string(name), std::string(kind), {}, unix_ns(), 0, ::gettid()});
}

void Span::end() {
  slice_->length = unix_ns() - slice_->begin;
  record(std::move(*slice_));
}

}  // namespace troupe::telemetry
