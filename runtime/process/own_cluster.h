// A cluster of its own for a program that is started where there is none: `troupe local`, which ends with it.
//
// Owner: Process. Thread: whoever makes the Runtime.
#pragma once

#include <sys/types.h>

#include <memory>
#include <optional>
#include <string>

#include "core/base/error.h"
#include "core/os/fd.h"

namespace troupe {

// Returns the path of the `troupe` command beside this program, or else in PATH.
std::optional<std::string> find_troupe_command();

class OwnCluster {
 public:
  // Whether nobody has named a cluster, and this user has none. A head that has ended may be about to be
  // replaced: its cluster is waited for, unless it is from before the machine was started.
  static bool is_needed();
  // The same when the current cluster has not answered: whether it was one of this machine alone, which is
  // over. Then it is forgotten.
  static bool is_needed_after_all();

  static bool exists();  // Returns whether this program currently has one. Any thread.

  // Starts it, says so on standard error, and sets TROUPE_HEAD and TROUPE_TOKEN to it, also for programs that
  // this one starts. not_found when there is no `troupe` command beside the program or in PATH.
  static Result<std::unique_ptr<OwnCluster>> start();
  ~OwnCluster();  // waits until it has ended
  OwnCluster(const OwnCluster&) = delete;
  OwnCluster& operator=(const OwnCluster&) = delete;

 private:
  OwnCluster(pid_t pid, UniqueFd lifeline, UniqueFd output);
  Result<void> read_place();

  pid_t pid_;
  UniqueFd lifeline_, output_;
};

}  // namespace troupe
