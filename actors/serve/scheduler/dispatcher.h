// The queue of one version whose replicas take many requests at once. It chooses the replica, passes the
// response on, retries a request that has produced no output if that is allowed, and enforces the timeouts. A
// request in progress needs no thread.
//
// Owner: a Host, and the work that is pending on the engine loop. Thread: any; the state belongs to that
// loop.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/serve/engine/engine.h"
#include "actors/serve/scheduler/outcome.h"
#include "actors/serve/scheduler/prefix_router.h"
#include "actors/serve/scheduler/traffic.h"

namespace troupe::serve {

// Receives the response to one request. Its functions run on the engine loop, and must not block or throw.
class ResponseReader {
 public:
  ResponseReader() = default;
  virtual ~ResponseReader() = default;
  ResponseReader(const ResponseReader&) = delete;
  ResponseReader& operator=(const ResponseReader&) = delete;

  virtual void start_attempt() = 0;
  // Returns the outcome when the response is over. If it returns nothing for the last part, the response was
  // cut off.
  virtual std::optional<Outcome> read(const EnginePart& part) = 0;
  virtual void finish(const Outcome& outcome) = 0;  // It is called once.

  virtual bool has_output() const = 0;  // The client has received a part of the response.
  virtual bool is_unwanted() const = 0;
  virtual bool is_congested() const = 0;  // The client must catch up before more is read.
};

// Returns the outcome if this frame of a link (engine/link.h) is the last one of its response.
std::optional<Outcome> link_outcome(const EnginePart& part);

class Dispatcher : public std::enable_shared_from_this<Dispatcher> {
 public:
  using Clock = std::chrono::steady_clock;

  struct Options {
    std::string name;  // Of the deployment.
    std::size_t queue = 0;
    std::chrono::milliseconds timeout{0};
    std::chrono::milliseconds stream_timeout{0};
    std::uint32_t retries = 0;    // How often a request is repeated after it has reached a replica.
    bool retries_errors = false;  // An error response is retried too, and not only a lost connection.
    // The reader of a request keeps these valid.
    const Traffic* traffic = nullptr;
    std::function<void(const Outcome&, Clock::duration)> count;
    std::function<void()> count_exit;  // Once for each exit of an engine whose node is alive.
  };

  explicit Dispatcher(Options options) : options_(std::move(options)) {}

  void submit(EngineRequest request, PromptPrefixes prompt, std::shared_ptr<ResponseReader> reader);
  // A request in progress stays with its engine. With a refusal, requests do not wait for an engine.
  void set_engines(std::vector<std::shared_ptr<Engine>> engines, std::optional<Outcome> refusal);
  void set_rerouting(bool reroutes);  // As in Host.
  // Fails all requests, and returns when their readers are destroyed. It must not be called on the loop.
  void abort_all();

  std::size_t in_progress() const { return in_progress_; }  // Including those that wait.
  std::size_t waiting() const { return waiting_; }

 private:
  using ReplicaId = PrefixRouter::ReplicaId;
  using Ticket = std::pair<std::uint64_t, std::uint64_t>;  // The priority, and the order of arrival.
  struct Job;
  using JobPointer = std::shared_ptr<Job>;
  struct Target {
    std::shared_ptr<Engine> engine;
    Clock::time_point avoided_until{};
  };

  void admit(const JobPointer& job);
  void start_waiting();
  void publish_queue_length();
  std::vector<ReplicaId> candidates_for(const Job& job) const;
  bool has_untried_replica(const Job& job) const;
  void start_attempt(const JobPointer& job, ReplicaId replica);
  void read_next(const JobPointer& job);
  void on_part(const JobPointer& job, const EnginePart& part);
  void on_failure(const JobPointer& job, const EnginePart& part, const std::optional<Outcome>& outcome);
  void end_attempt(Job& job);
  void finish(const JobPointer& job, const Outcome& outcome);
  void schedule_check();
  void check(const JobPointer& job, Clock::time_point now);

  const Options options_;
  std::atomic<std::size_t> in_progress_{0};
  std::atomic<std::size_t> waiting_{0};
  std::map<ReplicaId, Target> targets_;
  ReplicaId last_replica_ = 0;
  PrefixRouter router_;
  std::map<Ticket, JobPointer> queue_;    // By ticket, so a retried request keeps its position.
  std::map<Ticket, JobPointer> running_;  // By ticket.
  std::uint64_t last_ticket_ = 0;
  std::optional<Outcome> refusal_;
  bool reroutes_ = false;
  bool is_check_scheduled_ = false;
};

}  // namespace troupe::serve
