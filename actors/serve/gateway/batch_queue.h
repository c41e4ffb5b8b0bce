// Which requests a model computes together, and when.
//
// Pure: it knows tickets, not requests. Owner: a Host, under its lock. In a batch are requests of the highest
// priority, in the order in which they came; it never has more rows than allowed, and nobody waits longer
// than the delay for others.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

namespace troupe::serve {

struct BatchRules {
  std::int64_t rows = 0;               // of one batch at most; 0: each request alone
  std::chrono::microseconds delay{0};  // how long to wait for more rows
  std::size_t waiting = 1000;          // requests at most
};

class BatchQueue {
 public:
  using Time = std::chrono::steady_clock::time_point;

  explicit BatchQueue(BatchRules rules) : rules_(rules) {}

  struct Entry {
    std::uint64_t ticket = 0;
    std::int64_t rows = 1;
    Time came;
  };
  bool is_full() const { return waiting_ >= rules_.waiting; }
  void add(const Entry& entry, std::uint64_t priority);
  void remove(std::uint64_t ticket, std::uint64_t priority);
  std::size_t waiting() const { return waiting_; }
  // After add(): whether a batch may be due earlier than next() has said.
  bool is_worth_a_look() const { return waiting_ == 1 || rows_ >= rules_.rows; }

  // The next batch; empty: there is none before `wake`, or at all.
  struct Decision {
    std::vector<std::uint64_t> batch;
    std::optional<Time> wake;
  };
  Decision next(Time now);

  // How long one more would wait for `workers` who do as well as lately. 0: nothing is known.
  std::chrono::nanoseconds expected_wait(int workers) const;
  void computed(std::size_t requests, std::chrono::nanoseconds time);

 private:
  BatchRules rules_;
  std::map<std::uint64_t, std::deque<Entry>> queues_;  // by priority
  std::size_t waiting_ = 0;
  std::int64_t rows_ = 0;  // of those
  double each_ = 0;        // ns that a request takes lately
};

}  // namespace troupe::serve
