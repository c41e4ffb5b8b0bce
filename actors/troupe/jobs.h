// Submits, watches and stops batch jobs, as `troupe job` does. Link troupe::jobs. docs/guides/jobs.md
// describes each setting.
//
//   troupe::jobs::Client client;
//   auto id = client.submit(troupe::jobs::Job({"python3", "train.py"}).gpus(1).time_limit(2h));
//   auto status = client.watch(id, [](auto /*stream*/, std::string_view text) { std::cout << text; });
//
// A program needs no Runtime for this, and its jobs outlive it.
//
// Thread: any; the calls block. Notes and warnings go to standard error. Errors: InvalidArgument for an
// invalid job, NotFound for an unknown job, Unavailable if no cluster is configured or its head is
// unreachable, and Failure with ErrorKind::unauthenticated if the caller lacks the permission.
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "troupe/detail/job_request.h"
#include "troupe/errors.h"

namespace troupe::jobs {

using JobNumber = std::uint64_t;

// The description of a job. Each setter has the name and the default of an option of `troupe job submit`.
// An invalid value throws InvalidArgument, at the latest in Client::submit().
class Job {
 public:
  // The command is a program or a script with its arguments. It inherits this process's environment.
  explicit Job(std::vector<std::string> command) { request_.command = std::move(command); }
  static Job from_file(const std::string& path);  // Reads a job file.

  Job& name(std::string name) { return set(request_.name, std::move(name)); }
  Job& workdir(std::string directory) { return set(request_.workdir, std::move(directory)); }
  Job& upload_workdir(bool uploads = true) { return set(request_.uploads, uploads); }
  Job& env(const std::string& name, const std::string& value);
  Job& pip(std::string requirements_file) { return set(request_.requirements, std::move(requirements_file)); }
  Job& image(std::string name) { return set(request_.image, std::move(name)); }

  // The resources are those of each of the job's nodes.
  Job& cpus(double amount) { return set_number("cpus", request_.cpus, amount); }
  Job& gpus(double amount) { return set_number("gpus", request_.gpus, amount); }
  Job& memory(std::uint64_t bytes) {
    return set_number("memory", request_.memory, static_cast<double>(bytes));
  }
  Job& resource(const std::string& name, double amount);
  Job& nodes(std::uint32_t count) { return set_number("nodes", request_.nodes, count); }
  Job& launch(JobLaunch mode);
  Job& node(std::string name) { return set(request_.node, std::move(name)); }
  Job& exclude(std::string nodes);  // Such as "n1" or "n[1-3],m".
  Job& label(const std::string& key, const std::string& value);
  Job& require_topology(std::string level) { return set(request_.required_topology, std::move(level)); }
  Job& prefer_topology(std::string level) { return set(request_.preferred_topology, std::move(level)); }
  Job& topology_wait(std::chrono::milliseconds time) { return set(request_.topology_wait, time); }

  Job& queue(std::string name) { return set(request_.queue, std::move(name)); }
  Job& priority(std::int32_t priority) { return set_number("priority", request_.priority, priority); }
  Job& estimate(std::chrono::milliseconds time) { return set(request_.estimate, time); }
  Job& time_limit(std::chrono::milliseconds time);
  Job& grace_period(std::chrono::milliseconds time) { return set(request_.grace_period, time); }
  Job& retries(std::uint32_t count) { return set(request_.retries, count); }
  Job& preemptible(bool is_preemptible = true) { return set(request_.preemptible, is_preemptible); }
  Job& no_requeue(bool is_set = true) { return set(request_.no_requeue, is_set); }
  Job& output(std::string pattern) { return set(request_.output, std::move(pattern)); }
  Job& error(std::string pattern) { return set(request_.error, std::move(pattern)); }
  Job& array(std::string indexes);  // Such as "0-99%8".
  Job& after(JobNumber job);
  Job& after_any(JobNumber job);
  Job& after_failure(JobNumber job);
  Job& begin(std::chrono::system_clock::time_point time);
  Job& hold(bool is_held = true) { return set(request_.hold, is_held); }

 private:
  friend class Client;
  template <class Field, class Value>
  Job& set(Field& field, Value value) {
    field = std::move(value);
    return *this;
  }
  template <class Number>
  Job& set_number(const char* key, Number& field, Number value) {
    request_.explicit_numbers.emplace_back(key);
    return set(field, value);
  }

  detail::JobRequest request_;
};

struct BatchJob;

// A snapshot of one job.
class Status {
 public:
  explicit Status(BatchJob job);

  JobNumber id() const;
  const std::string& name() const;
  std::optional<std::uint32_t> array_index() const;
  JobState state() const;
  bool has_finished() const { return state() >= JobState::succeeded; }
  WaitReason wait_reason() const;
  AttemptCause end_cause() const;  // Of the latest attempt. It is `none` unless that has ended.
  // Of the latest attempt, if that has ended, and 128 plus the number for a signal. Only a job that has
  // succeeded has 0: a command that exits with 0 at its time limit has 1, as in `troupe job wait`.
  std::optional<int> exit_status() const;
  std::uint32_t starts() const;
  std::vector<std::string> nodes() const;  // Of the latest attempt, or none while the job is waiting.
  // Explains why the job is waiting or how it has ended. The wording may change between releases.
  const std::string& message() const;

 private:
  std::shared_ptr<const BatchJob> job_;
};

enum class OutputStream : std::uint8_t { output, error };

// Each call opens its own connection, so threads may share a client. The calls that wait (wait, wait_all,
// watch and stop) outlast an outage of the head of up to 10 minutes, or until their timeout.
class Client {
 public:
  // `head` is HOST:PORT. The default is TROUPE_HEAD, which a Runtime sets when it starts its own cluster, and
  // then the cluster that runs on this machine.
  explicit Client(const std::string& head = {});

  // Returns the ID of the job or the array. After Unavailable, the job may have been submitted nevertheless.
  JobNumber submit(const Job& job) const;

  // These three take a single job, and throw InvalidArgument for an array.
  Status status(JobNumber job) const;
  // Returns when the job has finished in any way. Throws DeadlineExceeded after the timeout.
  Status wait(JobNumber job, std::optional<std::chrono::milliseconds> timeout = {}) const;
  // Like wait(), but passes on all of the job's output from its beginning. Throws Unavailable if the job has
  // succeeded, but a part of its output is lost. An exception from `on_output` ends the call.
  Status watch(JobNumber job, const std::function<void(OutputStream, std::string_view)>& on_output) const;

  // These take jobs and arrays, and return jobs in the order of their IDs.
  std::vector<Status> list() const;
  std::vector<Status> list(const std::vector<JobNumber>& jobs) const;
  std::vector<Status> wait_all(const std::vector<JobNumber>& jobs,
                               std::optional<std::chrono::milliseconds> timeout = {}) const;

  // Returns when the processes of the job or array have exited. A finished job does not change.
  // That takes at most the grace period, or --job-node-timeout of the head if a node is unreachable.
  void stop(JobNumber job, std::optional<std::chrono::milliseconds> timeout = {}) const;
  // These return whether they have changed any job. Only a waiting job can be held.
  bool hold(JobNumber job) const;
  bool release(JobNumber job) const;

 private:
  std::optional<std::string> head_;
};

}  // namespace troupe::jobs
