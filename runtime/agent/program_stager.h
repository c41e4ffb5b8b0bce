// Runs stage_program() and stage_environment() on background threads, and downloads the files from the
// cluster.
//
// AgentState owns it, on the control thread. The destructor cancels the downloads and joins the threads.
#pragma once

#include <kj/async.h>

#include <atomic>
#include <cstdint>
#include <list>
#include <string>
#include <thread>

#include "runtime/agent/job_owner.h"
#include "runtime/agent/stage_program.h"

namespace troupe {

// Stages a program on the calling thread.
Result<StagedProgram> stage_from_head(std::uint64_t job, const StageRequest& request,
                                      const std::string& head);

class ProgramStager {
 public:
  ProgramStager() = default;
  ~ProgramStager();
  ProgramStager(const ProgramStager&) = delete;

  // `head` is the address of the head, or empty for the default cluster.
  kj::Promise<Result<StagedProgram>> stage(std::uint64_t job, StageRequest request, std::string head,
                                           std::optional<JobOwner> owner);

 private:
  struct Task {
    std::thread thread;
    std::atomic<bool> is_done = false;
  };

  std::list<Task> tasks_;
  std::atomic<bool> is_stopping_ = false;
};

}  // namespace troupe
