// Where a sweep's files lie.
//
//   journal            what was decided and heard (state/record.h)
//   driver             locked by who runs the sweep
//   stop               there when the sweep is to be interrupted
//   trials.csv         a line for each trial; trials.jsonl: the same for programs
//   trials/0007/       of a trial that is a command: log, parameters.json, results.jsonl
//   trials/0007/files  what the trial has written to $TROUPE_TRIAL_DIR; kept for the best
//   trials/0007/start  under population-based training, a copy of files/ from the start of the generation
//   python-DIGEST/     the modules that Python trials load (trial/python_hooks.h)
#pragma once

#include <cstdint>
#include <string>

#include "actors/sweep/state/record.h"
#include "troupe/record_file.h"

namespace troupe::sweep {

inline std::string journal_of(const std::string& directory) { return directory + "/journal"; }
std::string folder_of(const std::string& directory, std::uint32_t trial);

// Creates a trial's directory with its files/, and returns it. Throws std::filesystem_error.
std::string create_trial_directory(const std::string& directory, std::uint32_t trial);
void write_file(const std::string& path, std::string_view text);  // Throws Failure.

// Makes the folder and begins its journal with the plan and the results of an earlier sweep. AlreadyExists:
// it has one; Failure: it cannot be written.
void begin_sweep(const std::string& directory, const PlanSource& source,
                 const std::vector<Record>& priors = {});
// Appends a record to the journal of a sweep that is not running. Throws as lock_sweep() does.
void amend_sweep(const std::string& directory, const Record& record);

// The journal's first record. NotFound, InvalidArgument.
std::string plan_record(const std::string& directory);

// Held by who runs the sweep. AlreadyExists: somebody else does.
RecordFile lock_sweep(const std::string& directory);

bool is_driven(const std::string& directory);  // somebody holds it

// `troupe sweep stop`: a file that the driver looks for, on whatever machine it is. False: nobody runs it.
bool ask_to_stop(const std::string& directory);
bool is_asked_to_stop(const std::string& directory);  // takes the file away

}  // namespace troupe::sweep
