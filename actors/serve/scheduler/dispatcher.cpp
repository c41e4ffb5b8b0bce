#include "actors/serve/scheduler/dispatcher.h"

#include <fmt/core.h>

#include <algorithm>
#include <future>
#include <set>

#include "actors/serve/engine/event_loop.h"
#include "actors/serve/engine/frame.h"

namespace troupe::serve {
namespace {

// Deadlines, disconnected clients and clients that have caught up are noticed within this time.
constexpr auto kRequestCheckInterval = std::chrono::milliseconds(20);
// A replica whose connection has failed gets no requests for this time, in which its worker notices an exit.
constexpr auto kAvoidFailedReplica = std::chrono::milliseconds(500);

}  // namespace

std::optional<Outcome> link_outcome(const EnginePart& part) {
  if (part.state == EnginePart::State::more) return std::nullopt;
  if (part.status == 200) return Outcome();
  FrameFailure failure = FrameFailure::read(part.head);
  return Outcome{{}, failure.status, (failure.status == 500 ? "the model failed: " : "") + failure.message};
}

struct Dispatcher::Job {
  EngineRequest request;
  PromptPrefixes prompt;
  std::shared_ptr<ResponseReader> reader;
  Clock::time_point arrived = Clock::now();
  Clock::time_point deadline{};
  Ticket ticket{};
  std::unique_ptr<EngineCall> call{};
  ReplicaId replica = 0;
  std::uint64_t attempt = 0;
  std::set<ReplicaId> failed_on{};
  std::uint32_t retries = 0;
  bool is_paused = false;
  bool has_looked_again = false;
};

void Dispatcher::submit(EngineRequest request, PromptPrefixes prompt,
                        std::shared_ptr<ResponseReader> reader) {
  ++in_progress_;
  auto job = std::make_shared<Job>(Job{std::move(request), std::move(prompt), std::move(reader)});
  post_to_engine_loop([self = shared_from_this(), job = std::move(job)] { self->admit(job); });
}

void Dispatcher::set_engines(std::vector<std::shared_ptr<Engine>> engines, std::optional<Outcome> refusal) {
  post_to_engine_loop([this, self = shared_from_this(), engines = std::move(engines),
                       refusal = std::move(refusal)]() mutable {
    std::erase_if(targets_, [&](const auto& entry) {
      bool is_gone = std::erase(engines, entry.second.engine) == 0;
      if (is_gone) router_.forget(entry.first);
      return is_gone;
    });
    for (auto& engine : engines) {
      engine->on_capacity = [weak = weak_from_this()] {
        if (auto dispatcher = weak.lock()) dispatcher->start_waiting();
      };
      targets_[++last_replica_].engine = std::move(engine);
    }
    refusal_ = std::move(refusal);
    start_waiting();
  });
}

void Dispatcher::set_rerouting(bool reroutes) {
  post_to_engine_loop([self = shared_from_this(), reroutes] {
    self->reroutes_ = reroutes;
    self->start_waiting();
  });
}

void Dispatcher::abort_all() {
  auto done = std::make_shared<std::promise<void>>();
  std::future<void> result = done->get_future();
  post_to_engine_loop([this, done] {
    for (auto* jobs : {&queue_, &running_})
      while (!jobs->empty())
        finish(
            JobPointer(jobs->begin()->second),
            {.outputs = {}, .status = 503, .why = "the gateway is shutting down", .is_cluster_fault = true});
    done->set_value();
  });
  result.wait();
}

void Dispatcher::admit(const JobPointer& job) {
  const EngineRequest& request = job->request;
  job->ticket = {request.priority > 0 ? request.priority : UINT64_MAX / 2, ++last_ticket_};
  job->deadline = job->arrived + options_.timeout;
  if (request.timeout.count() > 0) job->deadline = std::min(job->deadline, job->arrived + request.timeout);
  queue_.emplace(job->ticket, job);
  start_waiting();
  if (queue_.size() > options_.queue && queue_.contains(job->ticket))
    finish(job, {{}, 429, fmt::format("the request queue of {} is full", options_.name)});
  schedule_check();
}

std::vector<Dispatcher::ReplicaId> Dispatcher::candidates_for(const Job& job) const {
  std::vector<ReplicaId> out;
  auto now = Clock::now();
  for (const auto& [id, target] : targets_) {
    if (target.engine->is_ready() && now >= target.avoided_until &&
        router_.load(id) + target.engine->lingering() < target.engine->max_concurrency())
      out.push_back(id);
  }
  // The router does not know of the calls that linger.
  auto is_idle = [&](ReplicaId id) { return router_.load(id) + targets_.at(id).engine->lingering() == 0; };
  if (job.prompt.all().empty() && std::ranges::any_of(out, is_idle)) std::erase_if(out, std::not_fn(is_idle));
  auto has_failed = [&](ReplicaId id) { return job.failed_on.contains(id); };
  if (!std::ranges::all_of(out, has_failed)) std::erase_if(out, has_failed);
  return out;
}

bool Dispatcher::has_untried_replica(const Job& job) const {
  return std::ranges::any_of(targets_, [&](const auto& entry) {
    return entry.second.engine->is_ready() && !job.failed_on.contains(entry.first);
  });
}

void Dispatcher::start_waiting() {
  while (!queue_.empty()) {
    JobPointer job = queue_.begin()->second;
    if (reroutes_)
      finish(job, rerouted_outcome());
    else if (refusal_)
      finish(job, *refusal_);
    else if (std::vector<ReplicaId> candidates = candidates_for(*job); !candidates.empty())
      start_attempt(job, router_.choose(job->prompt, candidates));
    else
      break;
  }
  publish_queue_length();
}

// The length changes only while a request keeps the metrics valid.
void Dispatcher::publish_queue_length() {
  if (waiting_.exchange(queue_.size()) != queue_.size()) options_.traffic->set_queue_length(queue_.size());
}

void Dispatcher::start_attempt(const JobPointer& job, ReplicaId replica) {
  running_.insert(queue_.extract(job->ticket));
  if (job->attempt++ == 0) options_.traffic->count_queue_time(Clock::now() - job->arrived);
  job->replica = replica;
  router_.start(replica, job->prompt);
  job->reader->start_attempt();
  job->call = targets_.at(replica).engine->start(job->request);
  read_next(job);
}

void Dispatcher::read_next(const JobPointer& job) {
  // The time that a slow client takes does not count against the engine.
  if (job->reader->has_output()) job->deadline = Clock::now() + options_.timeout;
  job->is_paused = job->reader->is_congested();
  // A client that is fast has caught up long before the next regular check.
  if (job->is_paused && !std::exchange(job->has_looked_again, true)) {
    post_to_engine_loop(std::chrono::milliseconds(1), [self = shared_from_this(), weak = std::weak_ptr(job)] {
      if (JobPointer same = weak.lock(); same && same->is_paused) self->read_next(same);
    });
  }
  if (job->is_paused) return;
  job->has_looked_again = false;
  job->call->read(
      [self = shared_from_this(), weak = std::weak_ptr(job), attempt = job->attempt](const EnginePart& part) {
        if (JobPointer same = weak.lock(); same && same->call && same->attempt == attempt)
          self->on_part(same, part);
      });
}

void Dispatcher::on_part(const JobPointer& job, const EnginePart& part) {
  std::optional<Outcome> outcome = part.status == 0 ? std::nullopt : job->reader->read(part);
  if (job->reader->has_output()) std::string().swap(job->request.body);  // It cannot be retried.
  if (!outcome && part.state == EnginePart::State::more) return read_next(job);
  if (outcome && outcome->status < 500 && outcome->status != 429)
    finish(job, *outcome);
  else
    on_failure(job, part, outcome);
  start_waiting();
}

// Without an outcome, the connection has failed. The request may then wait for the replica's replacement.
void Dispatcher::on_failure(const JobPointer& job, const EnginePart& part,
                            const std::optional<Outcome>& outcome) {
  job->failed_on.insert(job->replica);
  if (auto target = targets_.find(job->replica); target != targets_.end() && !outcome) {
    bool is_first =
        Clock::now() >= std::exchange(target->second.avoided_until, Clock::now() + kAvoidFailedReplica);
    if (is_first && part.state != EnginePart::State::unreachable && !part.is_replica_lost)
      options_.count_exit();
  }
  if (part.state != EnginePart::State::unreachable) ++job->retries;
  if (job->reader->has_output() || job->retries > options_.retries ||
      (outcome && !(options_.retries_errors && has_untried_replica(*job))))
    return finish(
        job, outcome.value_or(Outcome{{}, 502, "the replica exited before its response was complete", true}));
  end_attempt(*job);
  queue_.insert(running_.extract(job->ticket));
}

void Dispatcher::end_attempt(Job& job) {
  if (std::exchange(job.call, nullptr)) router_.finish(job.replica, job.prompt);
  job.is_paused = false;
}

void Dispatcher::finish(const JobPointer& job, const Outcome& outcome) {
  end_attempt(*job);
  running_.erase(job->ticket);
  queue_.erase(job->ticket);
  publish_queue_length();
  --in_progress_;
  if (!outcome.is_rerouted) options_.count(outcome, Clock::now() - job->arrived);
  std::exchange(job->reader, nullptr)->finish(outcome);
}

void Dispatcher::schedule_check() {
  if ((queue_.empty() && running_.empty()) || std::exchange(is_check_scheduled_, true)) return;
  post_to_engine_loop(kRequestCheckInterval, [this, self = shared_from_this()] {
    is_check_scheduled_ = false;
    auto now = Clock::now();
    for (auto* jobs : {&queue_, &running_})
      for (auto entry = jobs->begin(); entry != jobs->end();) check(JobPointer((entry++)->second), now);
    start_waiting();
    schedule_check();
  });
}

void Dispatcher::check(const JobPointer& job, Clock::time_point now) {
  if (job->reader->is_unwanted())
    finish(job, {{}, 499, "the client disconnected"});
  else if (job->request.is_stream && now > job->arrived + options_.stream_timeout)
    finish(job, {{}, 504, kStreamTimeoutMessage});
  else if (job->is_paused)
    read_next(job);
  else if (now > job->deadline)
    finish(job, {{}, 504, kRequestTimeoutMessage});
}

}  // namespace troupe::serve
