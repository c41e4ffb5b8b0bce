// A temporary cluster for a program that finds none: `troupe local`, which ends with the program.
//
// One thread at a time may use an object.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "core/config/find_cluster.h"
#include "core/os/child_process.h"

namespace troupe {

// Returns the path of the `troupe` command beside this program, or else in PATH.
std::optional<std::string> find_troupe_command();

class OwnCluster {
 public:
  // With this option, the cluster leaves the durable state of this machine to the programs that need it.
  static constexpr const char* kWithoutDurableState = "--no-durable";

  // Returns whether no cluster is configured and this user has none. A head that has exited may be about to
  // be replaced, so its cluster still counts unless it is from before the last boot.
  static bool is_needed();
  // Call it if the current cluster has not responded. Returns whether that was a local cluster which has shut
  // down, and then forgets it.
  static bool is_needed_after_all();

  // Starts a cluster with these options of `troupe local`. Fails with not_found without a `troupe` command.
  static Result<std::unique_ptr<OwnCluster>> launch(const std::vector<std::string>& options = {});
  // Launches a cluster for a Runtime, prints a message to standard error, and calls make_current().
  static Result<std::unique_ptr<OwnCluster>> start(bool has_durable_classes);
  ~OwnCluster();  // Waits until the cluster has shut down.
  OwnCluster(const OwnCluster&) = delete;
  OwnCluster& operator=(const OwnCluster&) = delete;

  const ClusterLocation& location() const { return location_.value(); }
  // Sets TROUPE_HEAD and TROUPE_TOKEN until the destructor, also for the programs that this one starts.
  void make_current();
  bool has_failed() { return process_.poll().has_value(); }

 private:
  OwnCluster(ChildProcess process, UniqueFd lifeline, UniqueFd output)
      : process_(std::move(process)), lifeline_(std::move(lifeline)), output_(std::move(output)) {}
  Result<void> read_location();

  ChildProcess process_;
  UniqueFd lifeline_, output_;
  std::optional<ClusterLocation> location_;
  bool is_current_ = false;
};

}  // namespace troupe
