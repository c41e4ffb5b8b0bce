// The methods of a rank that copy its state to and from the memory of other nodes.
#include <deque>

#include "actors/train/rank/call_result.h"
#include "actors/train/rank/rank.h"

namespace troupe::train {
namespace {

constexpr std::size_t kMaxPeerCalls = 4;  // In flight at once.

CallOptions peer_call() { return CallOptions().timeout(std::chrono::seconds(60)); }

}  // namespace

std::string Rank::copy_to_peers(std::uint64_t copy_id, const std::vector<Handle<PeerStore>>& stores) {
  if (!has_state_ || !is_connected_) throw RankRestarted();
  std::deque<Future<std::size_t>> calls;
  auto wait_until = [&](std::size_t max_pending) {
    try {
      for (; calls.size() > max_pending; calls.pop_front()) calls.front().get();
      return std::string();
    } catch (const Failure& failure) {
      return std::string(failure.what());
    }
  };
  for (const std::vector<Slice>& message : into_messages(engine_->tensors(), share())) {
    Tensor bytes = read(message);
    for (const Handle<PeerStore>& store : stores)
      calls.push_back(store.with(peer_call()).call<&PeerStore::put>(copy_id, message, bytes));
    if (std::string problem = wait_until(kMaxPeerCalls); !problem.empty()) return problem;
  }
  return wait_until(0);
}

std::string Rank::load_from_peers(std::uint64_t copy_id, const std::vector<PeerSlices>& sources) {
  std::deque<std::pair<std::vector<Slice>, Future<Tensor>>> calls;
  auto write_until = [&](std::size_t max_pending) {
    for (; calls.size() > max_pending; calls.pop_front()) {
      Tensor bytes;
      try {
        bytes = calls.front().second.get();
      } catch (const Failure& failure) {
        return std::string(failure.what());
      }
      write(calls.front().first, bytes);
    }
    return std::string();
  };
  for (const PeerSlices& source : sources) {
    for (const std::vector<Slice>& message : into_messages(engine().tensors(), source.slices)) {
      calls.emplace_back(message, source.store.with(peer_call()).call<&PeerStore::get>(copy_id, message));
      if (std::string problem = write_until(kMaxPeerCalls); !problem.empty()) return problem;
    }
  }
  return write_until(0);
}

}  // namespace troupe::train
