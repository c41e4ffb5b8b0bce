// A connection to the head for commands that outlast a restart of the head.
//
// Owner: the command. Thread: main, which can have no other HeadClient. Errors: HeadFailed and Failed.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "tools/troupe/client/head_client.h"

namespace troupe::tools {

class JobSession {
 public:
  // Fails at once if the head is unreachable.
  explicit JobSession(const std::optional<std::string>& head)
      : head_(head), client_(std::make_unique<HeadClient>(head)) {}

  // The reference is valid until the next call of retry().
  HeadClient& client() { return *client_; }

  // Calls work(client) again after each loss of the connection, for up to 10 minutes. The work must be safe
  // to repeat, and its result must not refer to the connection. After a timeout, the session cannot be used.
  template <class Work>
  auto retry(const Work& work) {
    for (std::optional<Clock::time_point> deadline;;) {
      try {
        return work(*client_);
      } catch (const HeadFailed& failure) {
        if (!failure.is_unreachable()) throw;
        if (!deadline) deadline = begin_outage();
        reconnect(*deadline, failure.what());
      }
    }
  }

  // Returns whether the head came back so recently that its nodes may not have rejoined yet.
  bool has_just_reconnected() const;

 private:
  using Clock = std::chrono::steady_clock;
  Clock::time_point begin_outage();
  void reconnect(Clock::time_point deadline, std::string reason);

  std::optional<std::string> head_;
  std::unique_ptr<HeadClient> client_;
  std::optional<Clock::time_point> reconnected_at_;
};

}  // namespace troupe::tools
