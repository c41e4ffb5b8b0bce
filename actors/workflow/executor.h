// Runs the steps of a workflow as jobs, and reports the workflow's status.
//
// The jobs must outlive the calls. Thread: one at a time. Errors: those of Journal and of Jobs. A problem
// with the files of a step fails only that step.
#pragma once

#include <chrono>
#include <functional>

#include "actors/workflow/survey.h"

namespace troupe::workflow {

class Jobs {
 public:
  Jobs() = default;
  Jobs(const Jobs&) = delete;
  Jobs& operator=(const Jobs&) = delete;
  virtual ~Jobs() = default;

  // Returns nothing if the cluster has no job with this name.
  virtual std::optional<JobView> find(const std::string& name) = 0;
  // Returns 0 in that case. It is cheaper for many names, but may miss a job that is very new.
  virtual std::uint64_t find_id(const std::string& name) = 0;
  // Returns, by name, the unfinished jobs that can still run. It may include those of others.
  virtual std::map<std::string, JobView> list_active() = 0;
  // Submits the job unless it exists. Returns it as failed if the cluster rejects it.
  virtual JobView submit(const Step& step, const Values& variables, const std::string& name) = 0;
};

struct Inspection {
  std::vector<StepReport> steps;  // They have no `log`.
  std::vector<std::string> warnings;
};

// Returns the status of each step. It changes nothing but the stored digests.
Inspection inspect(Workflow workflow, History history, Jobs& jobs);

// An executor may be killed at any moment. The next one continues, and adopts the jobs that were running.
class Executor {
 public:
  using Print = std::function<void(const std::string& line)>;
  // Executors with the same `run` do not repeat each other's failed steps.
  Executor(const Workflow& workflow, std::string run, Jobs& jobs, Print print);

  // Does everything that is possible now. Returns false once the workflow has finished.
  bool advance();

 private:
  const Step& step_at(std::size_t index) const { return survey_.workflow().steps[index]; }
  StepStatus& status_at(std::size_t index) { return survey_.statuses()[index]; }
  std::size_t size() const { return survey_.workflow().steps.size(); }

  void take_over();
  void check_inputs();
  void warn_about_leftover(const Step& step, const std::string& input);
  void retire_orphans();
  void poll();
  bool consider(std::size_t index);
  bool expand(std::size_t index);
  void accept(std::size_t index, const Assessment& found);
  bool restore(std::size_t index, const Assessment& found);
  void start(std::size_t index, Assessment found);
  void observe(std::size_t index, const std::optional<JobView>& job);
  void record_step(const std::string& name, const StepRecord& record);
  void record_conclusion(const std::string& name, const StepRecord& record);
  void disown_partial_outputs(const Step& step);
  void settle(std::size_t index, StepState state, const std::string& message);
  void warn(const Step& step, const std::string& warning);
  bool has_running_dependent(std::size_t index);
  bool has_running_removed_step();
  bool verify();
  void finish();

  std::string run_;
  Jobs& jobs_;
  Print print_;
  Journal journal_;
  Survey survey_;
  std::set<std::string> seen_;     // The steps whose records take_over() has examined.
  std::set<std::string> watched_;  // The jobs that this executor has seen running.
  std::set<std::string> warnings_;
  std::map<std::string, int> repeats_;  // By step.
  std::chrono::steady_clock::time_point saved_ = std::chrono::steady_clock::now();
  bool has_begun_ = false, has_changed_files_ = false, has_started_over_ = false;
  bool has_learned_ = false;   // A job has revealed a dependency.
  bool has_new_steps_ = true;  // The orphans must be found again.
};

}  // namespace troupe::workflow
