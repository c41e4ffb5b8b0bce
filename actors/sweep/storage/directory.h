// The layout of a sweep's directory.
//
//   journal            the decisions and reports (state/record.h)
//   driver             locked by the process that runs the sweep
//   stop               exists if the sweep should be interrupted
//   trials.csv         a line for each trial; trials.jsonl: the same for programs
//   trials/0007/       for a trial that is a command: log, parameters.json, results.jsonl
//   trials/0007/files  the trial's $TROUPE_TRIAL_DIR; kept for the best trials
//   trials/0007/start  under population-based training, a copy of files/ from the start of the generation
//   trials/0007/.written  its own versions of the other files that it writes, until it has ended
//   .writers/          the trial that has last written each such file (storage/saved_models.h)
//   code/1/            the scripts and settings of the program; code/2/ has those that changed
//   python-DIGEST/     the modules that Python trials load (trial/python_hooks.h)
#pragma once

#include <cstdint>
#include <string>

#include "actors/sweep/state/record.h"
#include "troupe/record_file.h"

namespace troupe::sweep {

inline std::string journal_of(const std::string& directory) { return directory + "/journal"; }
std::string trial_directory_of(const std::string& directory, std::uint32_t trial);

// Creates a trial's directory with its files/, and returns it. Throws std::filesystem_error.
std::string create_trial_directory(const std::string& directory, std::uint32_t trial);
void write_file(const std::string& path, std::string_view text);  // Throws Failure.

// Creates and returns `base`, or else the first of BASE-2, BASE-3 and so on that does not exist. Concurrent
// callers get different directories. Throws Failure if it cannot be created.
std::string claim_new_directory(const std::string& base);

// Creates the directory, and starts its journal with the plan and the results of an earlier sweep. Throws
// AlreadyExists if it has a journal, and Failure if it cannot be written.
void begin_sweep(const std::string& directory, const PlanSource& source,
                 const std::vector<Record>& priors = {});
// Appends a record to the journal of a sweep that is not running. Throws as lock_sweep() does.
void amend_sweep(const std::string& directory, const Record& record);

// Returns the journal's first record. Throws NotFound or InvalidArgument.
std::string plan_record(const std::string& directory);
// Returns the command that continues the sweep, or the Python call for that of a Tuner. Throws likewise.
std::string resume_command(const std::string& directory);

// The process that runs the sweep holds this lock. Throws AlreadyExists if another process holds it.
RecordFile lock_sweep(const std::string& directory);

bool is_driven(const std::string& directory);  // Returns whether any process holds that lock.

// Creates the stop file, which the driver polls from any machine. Returns false if the sweep is not running.
bool ask_to_stop(const std::string& directory);
bool is_asked_to_stop(const std::string& directory);  // It also removes the file.

}  // namespace troupe::sweep
