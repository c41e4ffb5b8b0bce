// Batches spawns into a few concurrent calls to the head. The head stores everything that it receives in one
// write, which for a million actors would exceed the store's timeout. Requests that must not overtake a spawn
// wait behind it.
//
// Owner: ControlPlane. Thread: the control thread. Only the number of spawns bounds its size.
#pragma once

#include <deque>
#include <functional>
#include <utility>
#include <vector>

#include "runtime/process/process.h"

namespace troupe {

class SpawnQueue {
 public:
  static constexpr int kUnderWay = 10;
  static constexpr std::size_t kMaxSpawnsPerCall = 2048, kMaxBytes = 8 << 20;

  // `send` sends one call. The owner reports its completion with answered().
  explicit SpawnQueue(std::function<void(std::vector<SpawnRequest>)> send) : send_(std::move(send)) {}

  void spawn(std::vector<SpawnRequest> requests) {
    for (SpawnRequest& one : requests) waiting_.push_back({std::move(one), nullptr});
    pump();
  }
  void behind(std::function<void()> work) {
    waiting_.push_back({{}, std::move(work)});
    pump();
  }
  void answered() {
    --under_way_;
    pump();
  }

 private:
  struct Entry {
    SpawnRequest request;
    std::function<void()> work;  // If it is set, it runs instead of a spawn.
  };

  void pump() {
    if (std::exchange(pumping_, true)) return;  // a call may fail at once
    while (!waiting_.empty()) {
      if (waiting_.front().work) {
        auto work = std::move(waiting_.front().work);
        waiting_.pop_front();
        work();
      } else if (under_way_ < kUnderWay) {
        ++under_way_;
        send_(take());
      } else {
        break;
      }
    }
    pumping_ = false;
  }
  std::vector<SpawnRequest> take() {
    std::vector<SpawnRequest> out;
    std::size_t bytes = 0;
    while (!waiting_.empty() && !waiting_.front().work && out.size() < kMaxSpawnsPerCall &&
           bytes < kMaxBytes) {
      bytes += waiting_.front().request.args.size();
      out.push_back(std::move(waiting_.front().request));
      waiting_.pop_front();
    }
    return out;
  }

  std::function<void(std::vector<SpawnRequest>)> send_;
  std::deque<Entry> waiting_;
  int under_way_ = 0;
  bool pumping_ = false;
};

}  // namespace troupe
