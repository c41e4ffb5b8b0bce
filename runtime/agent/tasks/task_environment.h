// Computes the environment of a task's processes (docs/guides/jobs.md). Pure and thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/resources.h"
#include "core/protocol/jobs.capnp.h"
#include "runtime/agent/job_owner.h"

namespace troupe::node_tasks {

// Marks the processes of a task, so that they can be found if their supervisor is lost.
inline constexpr const char* kTaskVariable = "TROUPE_TASK";
// It is set if TMPDIR is the private directory of the task, and has the same value.
inline constexpr const char* kPrivateTemporaryVariable = "TROUPE_TMPDIR";

// What the node contributes to one task.
struct NodeSettings {
  std::string name;
  std::string head;  // Empty if the node does not know its head's address.
  std::string token;
  std::string network_interface;       // The one that has the node's address, or empty.
  std::optional<std::string> devices;  // CUDA_VISIBLE_DEVICES, on a node that has GPUs.
  std::uint16_t master_port = 0;
  std::optional<JobOwner> owner = {};
  std::vector<dev_t> denied_devices = {};
  std::vector<std::string> machine = {};  // See machine_variables().
};

// All entries have the form NAME=value. No name is both in `shared` and in a process's list.
struct TaskEnvironment {
  std::vector<std::string> shared;
  std::vector<std::vector<std::string>> processes;  // One list for each process to start.
};

TaskEnvironment task_environment(wire::Task::Reader task, const NodeSettings& node);

Resources bundle_resources(wire::JobSpec::Reader spec);

inline std::string bytes_of(capnp::Data::Reader data) { return {data.asChars().begin(), data.size()}; }

}  // namespace troupe::node_tasks
