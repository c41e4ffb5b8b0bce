// Makes a job's program runnable on this node, and downloads only the files that the node lacks. See
// docs/design/shipping.md. It blocks on the disk and the network, so the control thread must not call it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "core/base/error.h"
#include "core/blobs/blob_directory.h"
#include "core/os/fd.h"
#include "core/programs/manifest.h"
#include "runtime/environment/stage_environment.h"

namespace troupe {

struct StageRequest {
  ProgramManifest manifest;              // It must have an executable.
  std::vector<std::string> environment;  // The complete environment of the workers.
  std::string directory;                 // Their working directory.
  std::string host_id;
  bool accepts_any_build = false;  // The classes of all waiting actors are shared.
  bool has_durable_actors = false;
  std::int64_t job_started_unix_ms = 0;
  bool driver_exited = false;
  std::vector<std::string> cgroups = {};  // For SpawnOptions, if a process stages the program as its owner.
  // If it is set, the request is for stage_environment(), and has no manifest.
  std::string environment_scratch = {};
};

struct StagedProgram {
  std::string executable;
  std::string library_path;             // Directories with colons between them, for prepend_library_path().
  std::vector<std::string> downloaded;  // File names.
  std::string preload;                  // An entry that replaces LD_PRELOAD, or empty.
  std::string warning;                  // Explains why the executable is not the build in the manifest.
  std::shared_ptr<UniqueFd> pin;        // ProgramCache::pin()
  StagedEnvironment environment = {};   // The only result of a request for stage_environment().
};

struct ProgramSource {
  std::string blobs_path;
  // Puts the file with this index in the manifest into the blob store, and returns its hash.
  std::function<Result<std::string>(std::size_t index, const BlobDirectory& to)> download;
  std::function<bool()> is_canceled;
};

// The error explains why this node cannot run the program.
Result<StagedProgram> stage_program(const StageRequest& request, const ProgramSource& source);

}  // namespace troupe
