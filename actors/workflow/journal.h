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

struct Writer {
  std::string step;
  Origin origin = Origin::current;
};

struct History {
  std::map<std::string, StepRecord> steps;
  // The different results for each definition_key_of() a fingerprint. The latest is last.
  std::map<std::string, std::vector<StepRecord>> results;
  Values added;  // The step that has created each undeclared path.
  std::set<std::pair<std::string, std::string>> good_outputs;  // The paths and digests of all results.
  std::set<std::string> written;               // The undeclared files that any step has written.
  PathIndex<Writer> writers;                   // The step that last wrote each path that the workflow owns.
  std::map<std::string, std::string> endings;  // The last record of each finished run, which is not parsed.
  std::int64_t modified = 0;     // When release 0.3 last wrote the journal, if it has such records.
  bool has_stored_time = false;  // A record has that time, which the file itself has lost.

  const StepRecord* find(const std::string& step) const;
  // Returns the record of the step that has written the path or a directory around it, or null.
  const StepRecord* writer_of(const std::string& output) const;
  std::set<std::string> observations() const;  // Returns the identifiers of those that are still in use.
  // Returns the final states, without `log`, or nothing if the run has not finished.
  std::optional<std::vector<StepReport>> reports_of(const std::string& run) const;
};

History read_history(const Workflow& workflow);  // It is empty if the workflow has never run.

// Sets `former_name` if the workflow has no state, and exactly one file that no longer exists has left state
// with any of its outputs.
void find_renamed_state(Workflow& workflow);

// Returns whether any process has the journal open. It takes the journal's lock for a moment.
bool has_controller(const Workflow& workflow);

// Applies a record of the journal. Throws nlohmann::json::exception if it is malformed.
void replay(History& history, std::string_view text);

// When it is opened, it drops the records that no longer matter if there are many (compaction.h).
class Journal {
 public:
  explicit Journal(const Workflow& workflow);

  const History& history() const { return history_; }
  // All return when the record is on disk.
  void record_step(const std::string& name, const StepRecord& record);
  void record_release(const std::string& output);  // The workflow no longer owns the path.
  void record_end(const std::string& run, const std::vector<StepReport>& steps);

 private:
  void append(std::string record);
  void compact(const Workflow& workflow);

  History history_;
  std::size_t records_ = 0;  // The number at the time of opening.
  RecordFile file_;
  bool must_store_time_;
};

}  // namespace troupe::workflow
