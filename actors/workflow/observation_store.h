// Stores what the jobs of a workflow were observed to use. An observation may name a million files, so the
// journal has only its identifier, and it is read on demand.
//
// The workflow must outlive the store. Thread: one at a time. Errors: Failure.
#pragma once

#include "actors/workflow/definition.h"
#include "actors/workflow/plan.h"

namespace troupe::workflow {

// Besides the parts of a fingerprint, it has the following ones, each with a path or a text.
using Observation = Fingerprint;
inline constexpr std::string_view kPresencePart = "the presence of ";
inline constexpr std::string_view kListingPart = "the list of files in ";  // The value has the names.
inline constexpr std::string_view kLinkPart = "the target of the link ";
inline constexpr std::string_view kUntrackedPart = "the untracked path ";  // It has hidden a file.
inline constexpr std::string_view kNeedPart = "needs ";      // The value is empty unless the path was listed.
inline constexpr std::string_view kWrittenPart = "writes ";  // The file is not an output.
inline constexpr std::string_view kWarningPart = "warns ";   // The value is the path that silences it.
inline constexpr const char* kResumedPart = "resumes";  // The job continues the work of the observed one.

Values parts_of(const Observation& observation, std::string_view kind);  // The keys lack the kind.

class ObservationStore {
 public:
  explicit ObservationStore(const Workflow& workflow) : workflow_(workflow) {}

  const Observation* find(const std::string& id);        // Returns null if its file is missing or damaged.
  std::string add(Observation observation);              // Returns its identifier, and writes nothing.
  void save(const std::string& id);                      // Returns when the observation is on disk.
  void remove_others(const std::set<std::string>& ids);  // It ignores errors.

 private:
  std::filesystem::path directory() const { return workflow_.state_directory() / "observations"; }

  const Workflow& workflow_;
  std::map<std::string, Observation> known_ = {{"", {}}};
  Values unsaved_;  // The contents of the files.
};

}  // namespace troupe::workflow
