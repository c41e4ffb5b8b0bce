// Moves outputs out of the way of a step, keeps a bounded number of their versions, and brings them back.
//
// The arguments of the constructor must outlive it. Thread: one at a time. Errors: Failure and
// std::filesystem::filesystem_error, which name the path.
#pragma once

#include <functional>

#include "actors/workflow/digests.h"
#include "actors/workflow/journal.h"

namespace troupe::workflow {

bool is_present(const std::string& path);  // It is true for a link without a target too.
// Removes the output. If its place is prepared, the directory or the link remains.
void remove_output(const std::string& path, bool is_prepared);

class OutputStore {
 public:
  OutputStore(const Workflow& workflow, const History& history, Digests& digests)
      : workflow_(workflow), history_(history), digests_(digests) {}

  // Returns StepRecord::prepared for these outputs. Unless it `adopts` them, it throws AlreadyExists for data
  // that the workflow has not created.
  Values find_prepared(const std::vector<std::string>& outputs, bool adopts = false) const;
  bool is_in_place(const std::string& output, const std::string& digest) const;
  // Returns whether the output has the contents that some job has left there.
  bool is_from_job(const std::string& output) const;
  bool has(const std::string& output, const std::string& digest) const;

  // Also creates the directory that contains the output. Returns what the user should know, or nothing.
  std::string set_aside(const std::string& output, bool is_prepared, bool may_delete = true);
  // The output must have been set aside.
  void bring_back(const std::string& output, const std::string& digest, bool is_prepared);
  // These apply keep_versions to one output, and keep_size to all.
  void limit_versions(const std::string& output);
  void limit_size(const std::function<void(const std::string& version)>& on_deleted);

 private:
  std::filesystem::path versions_of(const std::string& output) const;
  std::filesystem::path last_good_version(const std::string& output) const;

  const Workflow& workflow_;
  const History& history_;
  Digests& digests_;
};

}  // namespace troupe::workflow
