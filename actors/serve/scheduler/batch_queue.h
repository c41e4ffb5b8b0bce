// Decides which requests form a batch, and when it runs.
//
// Pure: it knows tickets, not requests. Owner: a Host, under its lock. A batch has requests of one kind, by
// priority and then in order of arrival. It never has more rows than allowed, no request waits longer than
// the delay for others, and the waiting rows are divided among the idle replicas.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

namespace troupe::serve {

struct BatchRules {
  std::int64_t rows = 0;               // The maximum per batch. 0 disables batching.
  std::chrono::microseconds delay{0};  // How long to wait for more rows.
  std::size_t waiting = 1000;          // The maximum number of waiting requests.
};

class BatchQueue {
 public:
  using Time = std::chrono::steady_clock::time_point;

  explicit BatchQueue(BatchRules rules) : rules_(rules) {}

  struct Entry {
    std::uint64_t ticket = 0;
    std::int64_t rows = 1;
    Time arrived;
    std::uint64_t kind = 1;  // Only requests of the same kind share a batch. Those of kind 0 run alone.
  };
  bool is_full() const { return waiting_ >= rules_.waiting; }
  void add(const Entry& entry, std::uint64_t priority);
  void remove(std::uint64_t ticket, std::uint64_t priority);
  std::size_t waiting() const { return waiting_; }
  // After add(), returns whether a batch may be due earlier than next() has reported.
  bool may_be_due_earlier() const { return waiting_ == 1 || rows_ >= rules_.rows || alone_ > 0; }

  // The next batch. If it is empty, none is due before `wake`, or no request is waiting.
  struct Decision {
    std::vector<std::uint64_t> batch;
    std::optional<Time> wake;
  };
  Decision next(Time now, std::int64_t idle_workers = 1);

  // Estimates the time in the queue from the median duration of the recent batches, or returns 0.
  std::chrono::nanoseconds expected_wait(int workers) const;
  // Returns whether enough batches have run that a single slow one does not decide the estimate.
  bool has_estimate() const { return measured_ >= 3; }
  void computed(std::size_t requests, std::chrono::nanoseconds time);

 private:
  void forget(const Entry& entry);

  BatchRules rules_;
  std::map<std::uint64_t, std::deque<Entry>> queues_;  // By priority.
  std::size_t waiting_ = 0;
  std::int64_t rows_ = 0;  // The total of the waiting requests.
  std::size_t alone_ = 0;  // The number of waiting requests of kind 0.
  std::array<std::chrono::nanoseconds, 9> recent_{};
  std::size_t measured_ = 0;
  std::chrono::nanoseconds median_{0};
};

}  // namespace troupe::serve
