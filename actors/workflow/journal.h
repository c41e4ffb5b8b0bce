// The durable history of a workflow, in its state directory. docs/design/workflows.md specifies the records.
//
// Owner of a Journal: the controller; a second one is refused with AlreadyExists. Any process may call
// read_history() meanwhile. Thread: one at a time. Errors: Failure.
#pragma once

#include <set>

#include "actors/workflow/definition.h"
#include "actors/workflow/plan.h"
#include "troupe/record_file.h"

namespace troupe::workflow {

struct History {
  std::map<std::string, StepRecord> steps;
  std::set<std::string> outputs;          // The paths that any start of a step has declared.
  std::map<std::string, bool> successes;  // For each finished run, whether no step has failed.
  std::map<std::string, std::vector<StepReport>> reports;  // For each finished run. They have no `log`.

  const StepRecord* find(const std::string& step) const;
};

History read_history(const Workflow& workflow);  // It is empty if the workflow has never run.

// Returns whether any process has the journal open. It takes the journal's lock for a moment.
bool has_controller(const Workflow& workflow);

class Journal {
 public:
  explicit Journal(const Workflow& workflow);

  const History& history() const { return history_; }
  // Both return when the record is on disk.
  void record_step(const std::string& name, const StepRecord& record);
  void record_end(const std::string& run, const std::vector<StepReport>& steps);

 private:
  void append(const std::string& record);

  History history_;
  RecordFile file_;
};

}  // namespace troupe::workflow
