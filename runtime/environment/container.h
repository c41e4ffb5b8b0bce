// Runs a command in a job's image, through Podman or Apptainer (docs/guides/job-environments.md).
//
// Thread: any. Only check_container_runtime() blocks; the other functions just read the file system.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/error.h"
#include "core/os/process.h"

namespace troupe {

struct Container {
  enum class Gpus : std::uint8_t { none, required, if_available };

  std::string image;
  std::string workdir;
  std::set<std::string> mounts;  // Each has the same path inside.
  Gpus gpus = Gpus::none;
  std::vector<std::string> podman_options = {};
  bool is_rootless = false;  // The runtime does not run as root.
};

// Returns whether the variable refers to the files of one machine, so that an image keeps its own value.
bool describes_host(std::string_view name);

// Returns the words that precede the command. The runtime is searched in `path`, and passes on its own values
// of the `variables`, and the resource limits of this process. Fails with not_found if no runtime there suits
// the image.
Result<std::vector<std::string>> container_command(const Container& container,
                                                   const std::vector<std::string>& variables,
                                                   const std::string& path);

// Returns the environment that a runtime needs to give these variables to a container. It has no session
// bus, through which the runtime could ask systemd for another cgroup.
std::vector<std::string> runtime_environment(std::vector<std::string> variables);
bool is_rootless_podman(const std::string& runtime, const std::optional<Account>& account);
// Fails with mismatch if the runtime that these options start would take the container out of their cgroups.
// It waits for at most a minute.
Result<void> check_container_runtime(SpawnOptions runtime);

// Adds what enter_container() needs to the variables of a job, which are still those of its node.
void describe_container(std::vector<std::string>& variables, const std::string& image,
                        const std::string& workdir);
// Returns whether these variables of a program ask for a container.
bool describes_container(const std::vector<std::string>& variables);
// Changes the options, whose variables describe a container, so that their program runs in it. It sets the
// image, and mounts the job's working directory.
Result<void> enter_container(SpawnOptions& options, Container container);

}  // namespace troupe
