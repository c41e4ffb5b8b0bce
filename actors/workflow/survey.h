// Compares the steps of a workflow with its history and its files, and changes neither.
//
// The history must outlive the survey. Thread: one at a time. A problem with the files of a step is not
// thrown, but fails that step.
#pragma once

#include <functional>

#include "actors/workflow/observed_files.h"
#include "actors/workflow/output_store.h"

namespace troupe::workflow {

struct JobView {
  std::uint64_t id = 0;
  StepState state =
      StepState::running;        // Or succeeded or failed. It is pending if it must be submitted again.
  std::string message = {};      // Why the job is waiting, or why it has failed.
  bool is_infeasible = false;    // No node that the cluster has or can start would fit the job.
  bool was_stopped = false;      // It counts as failed.
  std::int64_t duration_ms = 0;  // Of the attempt that has succeeded.
  std::string blind_node = {};   // It has failed there before it could reach the workflow's files.
};

struct StepStatus {
  StepState state = StepState::pending;
  std::string message = {};
  std::uint64_t job = 0;       // It is 0 if the job is unknown.
  std::string result_id = {};  // It changes whenever the step has run again.
  // It identifies the jobs behind this result, also through gates and groups. Those of release 0.3 do not
  // count.
  std::string jobs_id = {};
};

struct Assessment {
  Decision decision;
  Evidence evidence = {};
  // For keep, record and restore, the result. For start and resume, the beginning of the new record.
  StepRecord record = {};
  std::string former_name = {};  // The step of this name has produced the result.
  bool is_overwritten = false;   // An output exists, but differs from the step's result.
  bool has_changed = false;      // Something that the last job has depended on is different now.
  bool has_edited_file = false;  // See ObservedChange::is_edit.
};

struct Conclusion {
  StepRecord record;
  bool repeats = false;      // The step should run again at once.
  bool waits = false;        // It has used the output of a step that has not succeeded yet.
  bool has_learned = false;  // The job has revealed further dependencies or parameters; see relink().
};

// Returns the message of a problem with files, or an empty string.
std::string file_problem_in(const std::function<void()>& work);
std::string new_job_name(const std::string& step);

class Survey {
 public:
  Survey(Workflow workflow, const History& history);

  const Workflow& workflow() const { return workflow_; }
  std::vector<StepStatus>& statuses() { return statuses_; }
  Digests& digests() { return digests_; }
  OutputStore& store() { return store_; }
  ObservationStore& observations() { return observations_; }
  // Returns a report, without its log, for each selected step.
  std::vector<StepReport> reports() const;

  void refresh();                   // Call it whenever files may have changed.
  void refresh_names();             // This is enough after the store has moved files.
  void refresh_for_verification();  // It trusts the observations of the jobs that have only just ended.
  // Finds the items of a group. It renumbers the steps, or else returns the problem.
  std::string expand(std::size_t index);
  void relink() { load(workflow_); }  // It adds what jobs have revealed, and renumbers the steps.
  // Finds the files that the running jobs have added to the outputs of other steps. Returns whether there
  // are new ones.
  bool follow_jobs();
  void start_over();  // It forgets all items and statuses.

  // Returns nothing if the step is ready, and otherwise its status.
  std::optional<StepStatus> find_obstacle(std::size_t index);
  // Returns a declared input that does not exist and that nothing will create, or an empty string.
  std::string find_hopeless_input(std::size_t index);
  // All steps that this one needs must have succeeded.
  Assessment assess(std::size_t index, bool is_forced = false, bool may_adopt = false);
  // Returns why a gate or group that has been decided would now be decided differently, or an empty string.
  // Files that are gone do not count, because a later step may clean them up.
  std::string find_outdated_decision(std::size_t index);
  // Sets the identifiers that later steps depend on, once the step has succeeded.
  void pass_on(std::size_t index, const StepRecord& result);
  // Returns the record of a running step, updated from the state of its job. There is no index for a step
  // that has left the file. A stopped job fails only the `run` that submitted it. If the job `was_watched`,
  // it has only just ended.
  Conclusion conclude(std::optional<std::size_t> index, StepRecord started, const std::optional<JobView>& job,
                      const std::string& run, bool was_watched);

 private:
  void load(Workflow workflow);
  Evidence gather(std::size_t index, const std::set<std::string>& written);
  void assess_job(std::size_t index, bool is_forced, bool may_adopt, Assessment& found);
  StepRecord with_observation(StepRecord record, const Evidence& evidence);
  ObservedChange find_observed_change(std::size_t index, const StepRecord& record);
  const Observation& observation_of(const StepRecord* record);
  bool may_have_other_needs(std::size_t index);
  void review_job(std::size_t index, const JobView* job, Conclusion& conclusion);
  StepRecord upgraded(StepRecord record, const Evidence& evidence) const;
  void check_outputs(Assessment& found);
  bool find_adoption(std::size_t index, Assessment& found);
  bool find_earlier_result(std::size_t index, Assessment& found);
  bool take_result(const Step& step, const StepRecord& earlier, const std::string& key, Assessment& found);
  Values find_targets(const StepRecord& record);
  std::string find_changed_target(const StepRecord& record);
  void record_outputs(StepRecord& record, std::int64_t ended);

  Workflow workflow_;
  const History& history_;
  Digests digests_;
  OutputStore store_;
  NameFinder finder_;
  ObservationStore observations_;
  ObservedFiles observed_;
  std::set<std::string> just_reviewed_;         // The names of jobs.
  std::set<std::string> followed_directories_;  // Digests after which the jobs have been followed.
  ItemLists items_;
  std::map<std::string, std::string>
      absent_;  // The steps that have left the file, by the key of their result.
  std::vector<StepStatus> statuses_;
};

}  // namespace troupe::workflow
