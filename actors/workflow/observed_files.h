// Turns what a job has done to files into the observation of its step, and finds out whether that still
// holds.
//
// The arguments of the constructor must outlive it. Thread: one at a time. Errors: Failure.
#pragma once

#include "actors/support/observation/observation.h"
#include "actors/workflow/digests.h"
#include "actors/workflow/journal.h"
#include "actors/workflow/names.h"
#include "actors/workflow/observation_store.h"

namespace troupe::workflow {

struct ObservedChange {
  std::string reason = {};  // It is empty if nothing has changed.
  bool is_edit = false;     // No step that this one needs explains the change, and no file was only removed.
};

struct JobReview {
  Observation observation = {};
  std::string stale_reason = {};         // The job has seen files or parameters that it should not have.
  std::string changed_file = {};         // The reason is that this file, which is no output, has changed.
  std::set<std::size_t> producers = {};  // The steps whose outputs it has used, without declaring that.
  bool has_learned = false;              // The next job will have further dependencies or parameters.
};

class ObservedFiles {
 public:
  ObservedFiles(const Workflow& workflow, const History& history, NameFinder& finder, Digests& digests);

  // Reads the new part of the job's logs, and notes the files that it has added. Returns null without logs.
  const observation::Accesses* follow(const std::string& step, const std::string& job_name);
  // Call it when the job has ended, before its outputs are examined. It sets `added` and `reclaimed`.
  void settle_additions(const std::string& step, StepRecord& record);
  // `known` is the observation with which the job has started, at the time `started` of the file system.
  JobReview review(std::size_t step, const observation::Accesses& accesses, const Observation& known,
                   const Evidence& evidence, std::int64_t started);
  std::size_t count_additions() const { return added_.size(); }
  void forget(const std::string& job_name) { jobs_.erase(job_name); }
  bool has_written(const observation::Accesses& accesses, const std::string& path) const;

  ObservedChange find_change(std::size_t step, const Observation& observation);
  // Returns the observation with the present digests. Unless `is_complete`, it lacks the files that were
  // read.
  Observation refreshed(std::size_t step, const Observation& observation, bool is_complete);
  std::vector<std::string> warnings_of(const Observation& observation) const;
  // Returns whether a step has added the absolute path to the output of another one.
  bool is_added_to_output(const std::string& path);

 private:
  class Reviewer;

  void note_addition(const std::string& path, const std::string& step);
  std::string named_path(const std::string& real) const;
  std::string output_alias(const std::string& path);
  bool may_need(std::size_t step, std::size_t other) const;
  bool takes_all_outputs(std::size_t step, const std::string& directory) const;
  bool counts(std::size_t step, const std::string& path, bool takes_all_outputs);
  std::string present_digest(std::size_t step, const std::string& part, const std::string& recorded);
  std::string digest_of(const std::string& path, const struct stat& status, bool is_hashed);
  bool has_other_entries(std::size_t step, const std::string& directory, const std::string& before,
                         const std::string& now);

  const Workflow& workflow_;
  NameFinder& finder_;
  Digests& digests_;
  std::string real_directory_;
  observation::Scope scope_;
  std::map<std::string, observation::Accesses> jobs_;
  Values added_;  // The step that has created each undeclared path, by the absolute path.
  std::set<std::string> added_names_;  // Their last components, which rule out most paths quickly.
};

}  // namespace troupe::workflow
