#include "tools/gpu_emulator/nccl_launch_order.h"

#include <nccl.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <set>

namespace gpu_emulator {
namespace {

constexpr std::size_t kRememberedLaunches = 4096;

struct LiveCommunicators {
  std::mutex mutex;  // It also guards all LaunchOrder objects.
  std::set<LaunchOrder*> all;
};

LiveCommunicators& live() {
  static auto* communicators = new LiveCommunicators;
  return *communicators;
}

}  // namespace

LaunchOrder::LaunchOrder(std::uint64_t communicator, int device)
    : communicator_(communicator), device_(device) {
  std::lock_guard lock(live().mutex);
  live().all.insert(this);
}

LaunchOrder::~LaunchOrder() { withdraw(); }

void LaunchOrder::withdraw() {
  std::lock_guard lock(live().mutex);
  live().all.erase(this);
}

Packet LaunchOrder::record_launch() {
  std::lock_guard lock(live().mutex);
  Counts& counts = own_[++launches_];
  std::vector<std::uint64_t> words;
  for (const LaunchOrder* other : live().all) {
    if (other == this || other->device_ != device_) continue;
    counts[other->communicator_] = other->launches_;
    words.insert(words.end(), {other->communicator_, other->launches_});
  }
  if (own_.size() > kRememberedLaunches) own_.erase(own_.begin());
  while (auto early = early_.extract(launches_)) compare_counts(launches_, early.mapped());
  auto* bytes = reinterpret_cast<const std::byte*>(words.data());
  return {
      Channel::launch_notice, {.count = launches_}, {bytes, bytes + words.size() * sizeof(std::uint64_t)}};
}

StreamPoint LaunchOrder::enqueue(Stream& stream, std::function<void()> kernel) {
  const char* variable = std::getenv("NCCL_LAUNCH_ORDER_IMPLICIT");
  bool is_implicit = variable != nullptr && std::string(variable) == "1" &&
                     setting("NCCL", NCCL_VERSION_CODE) >= NCCL_VERSION(2, 26, 0);
  std::lock_guard lock(live().mutex);
  std::vector<StreamPoint> earlier;
  for (const LaunchOrder* other : live().all) {
    if (other->device_ != device_ || other->last_end_.stream.get() == &stream ||
        other->last_end_.is_reached())
      continue;
    if (!is_implicit && other != this)
      report_violation("two NCCL communicators run on separate streams without NCCL_LAUNCH_ORDER_IMPLICIT");
    earlier.push_back(other->last_start_);
  }
  last_start_ = stream.enqueue([earlier] { std::ranges::for_each(earlier, &StreamPoint::wait); });
  return last_end_ = stream.enqueue(std::move(kernel));
}

void LaunchOrder::compare(const Packet& notice) {
  std::vector<std::uint64_t> words(notice.payload.size() / sizeof(std::uint64_t));
  std::memcpy(words.data(), notice.payload.data(), notice.payload.size());
  Counts counts;
  for (std::size_t i = 0; i + 1 < words.size(); i += 2) counts[words[i]] = words[i + 1];
  std::lock_guard lock(live().mutex);
  if (notice.signature.count > launches_)
    early_.emplace(notice.signature.count, std::move(counts));
  else
    compare_counts(notice.signature.count, counts);
}

void LaunchOrder::compare_counts(std::uint64_t launch, const Counts& counts) {
  auto own = own_.find(launch);
  if (own == own_.end()) return;
  for (const auto& [communicator, count] : counts) {
    if (auto shared = own->second.find(communicator); shared != own->second.end() && shared->second != count)
      return report_violation(
          "two ranks launch the collectives of two NCCL communicators in different orders");
  }
}

}  // namespace gpu_emulator
