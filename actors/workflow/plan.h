// Decides whether a step must run, and what a finished attempt is worth. All functions are pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "troupe/workflow.h"

namespace troupe::workflow {

// Maps everything that a step's result depends on, such as "the input a.txt", to a digest.
using Fingerprint = std::map<std::string, std::string>;
inline constexpr std::string_view kInputPart = "the input ";
inline constexpr std::string_view kParameterPart = "the parameter ";
inline constexpr std::string_view kVariablePart = "the variable ";
inline constexpr std::string_view kResultPart = "the result of the step";
inline std::string input_part(const std::string& path) { return std::string(kInputPart) + path; }

inline constexpr const char* kLinkDigest = "link ";  // It begins the digest of an output that is a link.
std::string digest_of_text(std::string_view text);
// Identifies a fingerprint regardless of the names of steps.
std::string key_of(const Fingerprint& fingerprint);
// It covers only the command, the item and the outputs, which all releases have recorded alike.
std::string definition_key_of(const Fingerprint& fingerprint);

// Hashes of the metadata of a path, which show a change even if it was reverted.
struct Stamp {
  std::uint64_t writes = 0;      // Inodes, sizes and modification times.
  std::uint64_t attributes = 0;  // Modes and link counts.
  std::uint64_t changes = 0;     // Change times, which the attributes affect too.
};

struct InputState {
  Stamp stamp;
  std::int64_t modified = 0;
  std::string producer = {};  // The step that has it among its outputs.
  bool is_declared = false, is_match = false, is_program = false;
  bool is_written = false;  // The job was observed to write it.
};

// What a step depends on at one moment.
struct Evidence {
  Fingerprint fingerprint = {};
  std::map<std::string, InputState> inputs = {};  // It includes the files that the step is known to write.
  std::set<std::string> patterns = {};            // The absolute patterns whose matches are among the inputs.
  std::string missing_input = {};
  std::vector<std::string> warnings = {};  // They name what is not tracked.
};

StepState state_named(const std::string& name);  // Returns `pending` for an unknown name.

// Release 0.3 tracked less and recorded no digests. Its results are `upgraded` once they have been completed.
enum class Origin : std::uint8_t { earlier_release, upgraded, current };

// The latest start of a step, or the earlier one that was restored.
struct StepRecord {
  StepState state = StepState::running;  // Or succeeded or failed. An interrupted step is pending.
  std::string run = {};                  // Identifies the `troupe workflow run` that started it.
  std::string job_name = {};             // STEP-SUFFIX, which is unique and recorded before the submission.
  Fingerprint fingerprint = {};
  std::vector<std::string> outputs = {};
  std::string message = {};
  std::string stale_reason = {};  // If it is set, the outputs do not belong to the fingerprint.
  Origin origin = Origin::current;
  // By output, once the job has ended. After a failure, they describe the partial outputs.
  std::optional<std::map<std::string, std::string>> digests = {};
  // The outputs whose place the user has prepared, with the text of the link, or none for a directory.
  std::map<std::string, std::string> prepared = {};
  std::map<std::string, Stamp> stamps = {};  // Of the inputs, while it is running.
  std::set<std::string> written = {};        // Files that it names and writes, which are not inputs.
  std::set<std::string> touched = {};        // Inputs that changed during its last successful job.
  bool was_overwritten = false;              // An output changed between its success and the end of that run.
  // The digests of what the links among its outputs lead to, by path, unless that is an output itself.
  std::map<std::string, std::string> targets = {};
  // The identifier of its observation. While the step is running, that has what earlier jobs have revealed.
  // Releases before 0.5 observed nothing.
  std::optional<std::string> observation = {};
  std::set<std::string> added = {};      // Undeclared paths that the step has created.
  std::set<std::string> reclaimed = {};  // Such paths of other steps, which are now part of its outputs.

  bool is_result() const { return state == StepState::succeeded && stale_reason.empty(); }
};

// `start` removes all outputs, and `resume` keeps those that the step asks for. `restore` brings back those
// of an earlier result. `record` accepts the present ones.
enum class Action : std::uint8_t { keep, record, restore, start, resume, fail, close };

struct Decision {
  Action action = Action::keep;
  std::string reason;
};

// Returns keep, start or resume, provided that the outputs are intact. `record` is null before the first
// start.
Decision decide(const StepRecord* record, const Fingerprint& current);

// Compares the inputs at the submission with those after the job, and updates the record. `now` must have the
// digests of the written files too. Returns whether the step should run again at once.
bool review_inputs(StepRecord& record, const Evidence& now);

}  // namespace troupe::workflow
