// The files through which a node agent and a task's supervisor communicate. The two can be of different
// releases, because a supervisor outlives an upgrade of the agent.
//
//   ROOT/lock                 The agent holds a lock on it.
//   ROOT/TASK/description     What a restarted agent needs to know. It contains no environment.
//   ROOT/TASK/control         A FIFO that the supervisor reads for as long as it runs.
//   ROOT/TASK/log.OFFSET      The output (task_log.h).
//   ROOT/TASK/work            The copy of an uploaded working directory.
//   ROOT/TASK/slurm           The files of a Slurm script (runtime/supervisor/slurm_directory.h).
//   ROOT/TASK/attached        Each attached command holds a shared lock on it.
//   ROOT/TASK/use             The latest measurement of its CPU time and memory.
//   ROOT/TASK/result          It appears when all processes of the task have exited.
//   ROOT/TASK/acknowledged    A head has stored the result.
//
// All functions are thread-safe and may block on the file system.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/error.h"
#include "core/cluster/job_use.h"
#include "core/os/files.h"
#include "core/os/process_tree.h"
#include "core/protocol/jobs.capnp.h"
#include "runtime/agent/tasks/task_id.h"

namespace troupe::node_tasks {

inline constexpr const char* kLockFile = "/lock";
inline constexpr const char* kControlFile = "/control";
inline constexpr const char* kWorkDirectory = "/work";
inline constexpr const char* kPartialWorkDirectory = "/work.new";
inline constexpr const char* kSlurmDirectory = "/slurm";
inline constexpr std::string_view kUserTaskPrefix = "task-";  // Of the copy's parent in a user's directory.
inline constexpr const char* kAttachedFile = "/attached";
inline constexpr const char* kAcknowledgedFile = "/acknowledged";

struct TaskDescription {
  TaskId id;
  std::uint16_t port = 0;  // The port that this node has reserved, or 0.
  std::int64_t grace_ms = 0;
  std::vector<unsigned> gpus;
  std::vector<int> cpus = {};
  std::int64_t cpu_share = 0;  // Of each of them, as in CpuSlots.
};

Result<void> write_description(const std::string& directory, const TaskDescription& description);
std::optional<TaskDescription> read_description(const std::string& directory);

struct TaskResult {
  wire::AttemptCause cause = wire::AttemptCause::NONE;
  std::int32_t status = -1;
  std::string message;
  std::string last_lines;
  std::int64_t duration_ms = 0;
  TaskUse use = {};
};

// These omit the GPUs, which the agent measures. A failure only loses the measurement.
void write_use(const std::string& directory, const TaskUse& use);
TaskUse read_use(const std::string& directory);

// Allocates the space for the result, so that write_result succeeds even if the disk fills up.
void reserve_result(const std::string& directory);
// A supervisor reserves the result before it starts the command.
bool has_reserved_result(const std::string& directory);
// Shortens the message if necessary and makes it valid UTF-8.
Result<void> write_result(const std::string& directory, const TaskResult& result);
// Fails with not_found if there is no result, and with mismatch if it has an unknown format.
Result<TaskResult> read_result(const std::string& directory);

// A request is a line "VERB NUMBER" in the control FIFO. Supervisors ignore unknown verbs.
inline constexpr std::string_view kStopRequest = "stop";          // The grace period in milliseconds.
inline constexpr std::string_view kShutdownRequest = "shutdown";  // An upper bound for the grace period.
inline constexpr std::string_view kLimitRequest = "limit";        // The time limit in milliseconds, or 0.
inline constexpr std::string_view kSignalRequest = "signal";      // A signal for the command.
inline constexpr std::string_view kAttachRequest = "attach";      // The PID of the command's supervisor.
inline constexpr std::string_view kDetachRequest = "detach";      // The same PID.
inline constexpr std::string_view kExitedRequest =
    "exited";                                           // The same PID, if the command has exited by itself.
inline constexpr std::string_view kCpuRequest = "cpu";  // The milliseconds that a detaching command has used.

// Opens the FIFO for writing, which fails with ENXIO if the supervisor has exited. The descriptor reports
// POLLERR when the supervisor exits.
UniqueFd open_control(const std::string& directory);
// Returns whether the other end of a FIFO, pipe or socket is closed. Never blocks.
bool is_hung_up(int descriptor);
// Never blocks. The caller must ignore or block SIGPIPE.
void send_request(int control, std::string_view verb, std::int64_t number);

// These locks belong to the open file, and can be tested without taking them.
enum class LockMode { shared, exclusive };
// Creates the file if necessary. Fails with already_exists if a conflicting lock is held.
Result<UniqueFd> lock_file(const std::string& path, LockMode mode);
bool is_locked(int file);

// Also removes directories that a job has made read-only.
void remove_tree(const std::string& path);
// Removes the task's copy of its uploaded directory from `parent`, apart from the files that it has written.
// Returns the result of keep_written_files().
Result<std::string> retire_work_directory(const std::string& parent, const std::string& owner_directory);

}  // namespace troupe::node_tasks
