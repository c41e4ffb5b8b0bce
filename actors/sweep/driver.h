// Runs a sweep from a program. It spawns the controller, and keeps as many workers running as fit in the
// cluster.
//
// Owner: the sweep's program. Thread: one. Throws Failure, with advice, if the sweep cannot continue.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "actors/sweep/controller/controller.h"
#include "troupe/future.h"
#include "troupe/handle.h"
#include "troupe/sweep.h"

namespace troupe::sweep {

class Driver {
 public:
  // `directory` has a journal (storage/directory.h), and is absolute because working directories differ by
  // node. `launch` submits a worker. Throws AlreadyExists if another program runs this sweep.
  Driver(std::string directory, detail::Launch launch);
  ~Driver();
  Driver(const Driver&) = delete;
  Driver& operator=(const Driver&) = delete;

  const Plan& plan() const { return plan_; }
  // Returns a warning if trials get none of the cluster's GPUs although the sweep file does not say so.
  std::string gpu_warning() const;
  // Collects and starts workers, and returns the sweep's progress. Call it several times per second.
  View turn();
  // Waits until the next turn is due: at most 200 ms, and less at the start or when a worker has finished.
  void wait();
  Result outcome();                    // Returns the result of a sweep that is over.
  void close(const std::string& why);  // No more trials start, and the running ones stop.
  void end_controller();               // Call it last. This program can then open the sweep again.
  // Asks the running trials to stop, and waits up to their time limit. The sweep can be resumed.
  void interrupt();

 private:
  struct Worker {
    std::uint32_t number;
    Future<void> end;
    Future<std::vector<std::string>> placed = {};  // These two are set only for trials on several nodes.
    std::shared_ptr<void> resources = {};
  };
  void report_lost(const Worker& worker, const Error& why, bool at_fault);
  void collect();
  void update_capacity();
  void start_workers(std::uint32_t wanted);
  void declare_dependency();

  std::string directory_;
  RecordFile lock_;
  detail::Launch launch_;
  std::string source_;
  Plan plan_;
  Handle<SweepController> controller_;
  std::vector<Worker> workers_;
  std::shared_ptr<void> dependency_;  // On the workers.
  std::uint32_t last_worker_ = 0;
  std::uint32_t capacity_ = 0;
  bool has_run_ = false;  // A trial has run, so the cluster can hold one.
  std::chrono::milliseconds pause_{1};
  std::chrono::steady_clock::time_point next_capacity_check_{}, began_;
};

// Returns a node that can access the sweep's directory, preferably the given one, or `preferred` itself if
// all nodes can. Throws InvalidArgument if none can.
std::string node_with_access(const std::string& directory, const std::string& preferred);

// For trials that are commands.
detail::Launch launch_programs();

}  // namespace troupe::sweep
