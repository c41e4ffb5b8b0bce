// Observes the files that the processes of a trial use: its code, the files of other trials, and its models.
//
// The worker owns it, and one thread at a time may use it. The functions throw Failure or
// std::filesystem_error, and what Link throws.
#pragma once

#include <chrono>
#include <set>

#include "actors/support/observation/observation.h"
#include "actors/sweep/trial/link.h"
#include "troupe/program.h"

namespace troupe::sweep {

// Returns the fields of observation::Field, without a log and own versions.
std::vector<std::string> observation_fields(const Plan& plan, const std::string& directory,
                                            std::uint32_t trial);

struct ForeignRead {
  std::string name;          // It is relative for a file of the project.
  std::uint32_t writer = 0;  // It is 0 for several trials.
  bool is_own_file = false;  // The reader has also written it.
};
// Returns whether the sweep will name no winner. Otherwise, it only warns.
bool report_foreign_read(const Plan& plan, Link& link, std::uint32_t trial, const ForeignRead& read);

// Adds the variables with which the program is observed on one node. `directory` is the sweep's directory.
void observe_program(const Plan& plan, const std::string& directory, std::uint32_t trial, int node_rank,
                     ProgramOptions& program);

class TrialObserver {
 public:
  // The plan and the link must outlive it.
  TrialObserver(const Plan& plan, const std::string& directory, std::uint32_t trial, Link& link);

  void poll();  // Reports what is new, unless it has just done so.
  void end();   // Reports the rest, and copies the trial's models to its $TROUPE_TRIAL_DIR.

 private:
  void report(bool has_ended);
  std::optional<std::uint32_t> other_updater(const std::string& path,
                                             const observation::Access& access) const;
  bool has_own_version(const std::string& path) const;
  bool is_code(const std::string& path, const observation::Access& access);
  std::string shown(const std::string& path) const;

  const Plan& plan_;
  std::string directory_, own_, project_;
  std::uint32_t trial_;
  Link& link_;
  observation::Scope scope_;
  observation::Accesses accesses_;
  std::set<std::string> code_;
  std::size_t settings_files_ = 0;
  bool has_reported_sharing_ = false;
  std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now(),
                                        next_poll_ = began_ + std::chrono::milliseconds(20);
};

}  // namespace troupe::sweep
