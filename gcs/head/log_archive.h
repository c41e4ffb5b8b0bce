// The head's copies of the logs of nodes that the autoscaler has removed:
//
//   DIRECTORY/task-JOB.ATTEMPT.RANK.STARTED/END   a wire::LogChunk of a batch job that ends at the position END
//   DIRECTORY/program-JOB.STARTED/NODE            the lines that a program's workers have printed on a node
//
// Beyond 4 GiB, the oldest logs are deleted. Owner: HeadState. Thread: the control thread. The disk is used
// on another thread.
#pragma once

#include <kj/async.h>

#include <map>
#include <string>

#include "core/control/background.h"
#include "core/protocol/jobs.capnp.h"
#include "gcs/control_store/records.h"
#include "gcs/jobs/records.h"

namespace troupe::gcs {

class LogArchive {
 public:
  explicit LogArchive(std::string directory) : directory_(std::move(directory)) {}

  // These two succeed if the node has no such log.
  kj::Promise<void> copy_task(wire::Agent::Client agent, const TaskKey& task, std::uint64_t position = 0);
  kj::Promise<void> copy_program(wire::Agent::Client agent, const std::string& node, const JobRecord& job);
  void trim();

  // Returns the chunk that has the position or follows it, as a flat array, or an empty string without a
  // copy.
  kj::Promise<std::string> read_task(const TaskKey& task, std::uint64_t position);
  // Returns the last lines from each node by its name. With `process`, it returns only those of that worker.
  kj::Promise<std::map<std::string, std::string>> read_program(const JobRecord& job, ProcessId process,
                                                               std::uint32_t lines);

 private:
  std::string directory_of(const TaskKey& task) const;
  std::string directory_of(const JobRecord& job) const;
  kj::Promise<void> store(const std::string& directory, const std::string& name, std::string content);

  std::string directory_;
  Background thread_;
};

}  // namespace troupe::gcs
