// A connection to the head that outlasts a restart of the head, and the waits that need one.
//
// Only the thread that created a session may use it. Errors: HeadFailed and Failure.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "actors/jobs/queries.h"

namespace troupe::jobs {

class JobSession {
 public:
  // Both fail at once if the head is unreachable. The first one looks for the head again after an outage.
  explicit JobSession(const std::optional<std::string>& head)
      : head_(head), client_(std::make_unique<HeadClient>(head)) {}
  explicit JobSession(const ClusterLocation& cluster)
      : head_(cluster.text()), cluster_(cluster), client_(std::make_unique<HeadClient>(cluster)) {}
  // This one connects at its first use, so retry() outlasts an outage that has already begun. After the
  // timeout, retry() throws DeadlineExceeded instead of reconnecting.
  JobSession(std::optional<std::string> head, std::optional<std::chrono::milliseconds> timeout);

  const std::optional<std::string>& head() const { return head_; }
  // The reference is valid until the next call of retry().
  HeadClient& client() {
    if (!client_) connect();
    return *client_;
  }

  // Calls work(client) again after each loss of the connection, for up to 10 minutes. The work must be safe
  // to repeat, and its result must not refer to the connection.
  template <class Work>
  auto retry(const Work& work) {
    for (std::optional<Clock::time_point> deadline;;) {
      try {
        return work(client());
      } catch (const HeadFailed& failure) {
        if (!failure.is_unreachable()) throw;
        if (!deadline) deadline = begin_outage();
        reconnect(*deadline, failure.what());
      }
    }
  }

  // While `is_interrupted` returns true, retry() throws Cancelled instead of reconnecting.
  void give_up_when(std::function<bool()> is_interrupted) { is_interrupted_ = std::move(is_interrupted); }

  void set_max_outage(std::chrono::minutes limit) { max_outage_ = limit; }  // It replaces the 10 minutes.

  // Returns whether the head came back so recently that its nodes may not have rejoined yet.
  bool has_just_reconnected() const;

 private:
  using Clock = std::chrono::steady_clock;
  void connect();
  Clock::time_point begin_outage();
  void reconnect(Clock::time_point deadline, std::string reason);

  std::optional<std::string> head_;
  std::optional<ClusterLocation> cluster_;
  std::unique_ptr<HeadClient> client_;
  std::optional<Clock::time_point> reconnected_at_, deadline_;
  std::function<bool()> is_interrupted_;
  std::chrono::minutes max_outage_{10};
};

// `ids` are jobs or arrays. Returns whether all have finished within the timeout.
bool wait_until_finished(JobSession& session, const JobIds& ids,
                         std::optional<std::chrono::milliseconds> timeout = {});
// Prints a note now and then while the jobs use their grace period.
void stop_and_wait(JobSession& session, const JobIds& ids);

}  // namespace troupe::jobs
