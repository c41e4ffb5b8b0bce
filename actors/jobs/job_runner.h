// The actor that runs a job's command where the cluster has placed it, with all that the command starts. What
// the command writes is the actor's output, which `troupe logs job:N` shows.
//
// Owner: the cluster (detached); it ends with the job. Thread: one of its own attends the command.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "actors/jobs/job_plan.h"
#include "troupe/actor.h"
#include "troupe/handle.h"

namespace troupe::jobs {

class OutputRelay;

class JobRunner {
 public:
  JobRunner(std::uint64_t number, const JobPlan& plan);
  ~JobRunner();
  JobRunner(const JobRunner&) = delete;
  JobRunner& operator=(const JobRunner&) = delete;

  // Asks the command to end, and kills what is left of it after its notice.
  void stop();

 private:
  void attend();
  bool insist(const std::function<bool()>& tell) const;
  std::int32_t run(std::string& how, OutputRelay& relay);
  std::chrono::milliseconds grace() const;
  std::vector<std::string> environment() const;

  std::uint64_t number_;
  JobPlan plan_;
  std::string node_;
  std::uint64_t log_;  // the job that this actor belongs to
  Handle<JobRunner> self_;
  std::atomic<bool> is_unwanted_{false}, ends_{false};  // the job; this actor
  struct Leaving {  // for another gang; whoever asks may outlive this actor
    std::atomic<bool> is_asked{false}, has_left{false};
    std::atomic<std::int64_t> left_ms{0};
  };
  std::shared_ptr<Leaving> leaving_ = std::make_shared<Leaving>();
  std::thread thread_;
};

// Where the job is to run, in a gang that ends with it; what there is already stays. `waiting`: says why it
// waits for its places.
Handle<JobRunner> spawn_runner(std::uint64_t number, JobPlan plan, std::string* waiting = nullptr);
inline constexpr std::string_view kRunners = "troupe.job/";
inline std::string runner_name(std::uint64_t number) {
  return std::string(kRunners) + std::to_string(number);
}
// What is said of runners, as said of their jobs: "would delay job 7".
std::string with_numbers(std::string text);

}  // namespace troupe::jobs

template <>
inline constexpr auto troupe::actor<troupe::jobs::JobRunner> =
    troupe::describe<troupe::jobs::JobRunner>("troupe::jobs::JobRunner")
        .constructor<std::uint64_t, troupe::jobs::JobPlan>()
        .methods<&troupe::jobs::JobRunner::stop>();
