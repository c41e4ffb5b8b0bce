// Tracks how many more workers of a pool each node can start, so that a piece waits for a worker beside its
// input only if one can come.
//
// Pure. Owner: Assignment. Times are steady nanoseconds.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>
#include <utility>

namespace troupe::detail {

class NodeCapacity {
 public:
  using Node = std::uint64_t;
  static constexpr std::int64_t kFresh = 250'000'000;  // How long the head's answer is used, and waited for.

  // The answer would not show whether it includes the workers that are starting.
  bool is_stale(std::int64_t now) const { return requests_ == 0 && now >= known_until_; }
  bool should_ask(std::int64_t now) const { return is_stale(now) && !is_asking_; }
  void asked(std::int64_t now) {
    is_asking_ = true;
    asked_at_ = now;
  }
  void learned(std::map<Node, int> free, std::int64_t now) {
    free_ = std::move(free);
    is_asking_ = false;
    known_until_ = now + kFresh;
  }

  int free(Node node, std::int64_t now) const { return is_stale(now) ? 0 : count(free_, node); }
  int starting(Node node) const { return count(starting_, node); }
  // Returns how many pieces should wait for the node.
  int expected(Node node, std::int64_t now) const {
    if (!is_stale(now)) return free(node, now) + starting(node);
    return is_asking_ && now - asked_at_ >= kFresh ? 0 : std::numeric_limits<int>::max();
  }
  std::size_t requests() const { return requests_; }

  void occupied(Node node) { free_[node] = std::max(free_[node] - 1, 0); }
  void requested(Node node) {
    occupied(node);
    ++starting_[node];
    ++requests_;
  }
  void settled(Node node, bool has_joined) {
    --starting_[node];
    --requests_;
    if (!has_joined) free_[node] = 0;
  }

 private:
  static int count(const std::map<Node, int>& counts, Node node) {
    auto found = counts.find(node);
    return found == counts.end() ? 0 : found->second;
  }

  std::map<Node, int> free_, starting_;
  std::size_t requests_ = 0;
  std::int64_t known_until_ = std::numeric_limits<std::int64_t>::min(), asked_at_ = 0;
  bool is_asking_ = false;
};

}  // namespace troupe::detail
