// Decides whether a step must run. All functions are pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "troupe/workflow.h"

namespace troupe::workflow {

// Maps everything that a step's result depends on, such as "the input a.txt", to a digest.
using Fingerprint = std::map<std::string, std::string>;

StepState state_named(const std::string& name);  // Returns `pending` for an unknown name.

// The latest start of a step.
struct StepRecord {
  StepState state = StepState::running;  // Or succeeded or failed. An interrupted step is pending.
  std::string run;                       // Identifies the `troupe workflow run` that started it.
  std::string job_name;                  // STEP-SUFFIX, which is unique and recorded before the submission.
  Fingerprint fingerprint = {};
  std::vector<std::string> outputs = {};
  std::string message = {};
  std::string stale_reason = {};  // If it is set, the outputs do not belong to the fingerprint.
};

// `start` removes all outputs. `retry` keeps output directories, from which the command may resume.
enum class Action : std::uint8_t { keep, start, retry, fail, close };

struct Decision {
  Action action = Action::keep;
  std::string reason;
};

// `record` is null for a step that has never started. `missing_output` is empty if all outputs exist.
Decision decide(const StepRecord* record, const Fingerprint& current, const std::string& missing_output);

}  // namespace troupe::workflow
