// Runs the steps of a workflow as jobs, and reports the workflow's status.
//
// The workflow and the jobs must outlive the calls. Thread: one at a time. Errors: those of Journal and of
// Jobs. A problem with the files of a step fails only that step.
#pragma once

#include <functional>

#include "actors/workflow/journal.h"

namespace troupe::workflow {

struct JobView {
  std::uint64_t id = 0;
  StepState state = StepState::running;  // Or succeeded or failed.
  std::string message = {};              // Why the job is waiting, or why it has failed.
  bool is_infeasible = false;            // No node that the cluster has or can start would fit the job.
  bool was_stopped = false;              // It counts as failed.
};

class Jobs {
 public:
  Jobs() = default;
  Jobs(const Jobs&) = delete;
  Jobs& operator=(const Jobs&) = delete;
  virtual ~Jobs() = default;

  // Returns nothing if the cluster has no job with this name.
  virtual std::optional<JobView> find(const std::string& name) = 0;
  // Submits the job unless it exists. Returns it as failed if the cluster rejects it.
  virtual JobView submit(const Step& step, const std::string& name) = 0;
};

struct StepStatus {
  StepState state = StepState::pending;
  std::string message = {};
  std::uint64_t job = 0;       // It is 0 if the job is unknown.
  std::string result_id = {};  // It changes whenever the step has run again.
};

// Returns a report, without its log, for each step.
std::vector<StepReport> reports_of(const Workflow& workflow, const std::vector<StepStatus>& statuses);

// Returns the status of each step without changing anything.
std::vector<StepStatus> inspect(const Workflow& workflow, const History& history, Jobs& jobs);

// An executor may be killed at any moment. The next one continues, and adopts the jobs that were running.
class Executor {
 public:
  using Print = std::function<void(const std::string& line)>;
  // Executors with the same `run` do not repeat each other's failed steps.
  Executor(const Workflow& workflow, std::string run, Jobs& jobs, Print print);

  // Does everything that is possible now. Returns false once the workflow has finished.
  bool advance();

 private:
  void poll(std::size_t index);
  void consider(std::size_t index);
  void start(std::size_t index, const Decision& decision, const Fingerprint& fingerprint);
  void observe(std::size_t index, const std::optional<JobView>& job);
  void settle(std::size_t index, StepState state, const std::string& message);
  bool has_running_dependent(std::size_t index) const;
  bool has_running_removed_step();
  void finish();

  const Workflow& workflow_;
  std::string run_;
  Jobs& jobs_;
  Print print_;
  Journal journal_;
  std::vector<StepStatus> steps_;
};

}  // namespace troupe::workflow
