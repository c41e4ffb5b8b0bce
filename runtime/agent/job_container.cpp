// The part of Job that starts its zygote, and so all of its workers, in the job's image.
#include <fmt/core.h>

#include <filesystem>

#include "core/config/home.h"
#include "core/text/strings.h"
#include "runtime/agent/job.h"
#include "runtime/environment/container.h"
#include "runtime/environment/description.h"
#include "runtime/worker/library_path.h"

namespace troupe {
// A program outside of the working directory is a part of the image.
bool Job::has_program_in_image() const {
  auto directory = find_variable(description_.environment, kImageDirectoryVariable);
  if (!directory) return false;
  FileAccessAs as_owner(account());
  std::error_code ignored;
  return !description_.executable.starts_with(*directory + "/") ||
         std::filesystem::exists(description_.executable, ignored);
}

Result<void> Job::move_into_container(SpawnOptions& zygote) const {
  if (executes_) {
    return Error(
        ErrorKind::mismatch,
        "its workers cannot be forked, so it must be rebuilt with Troupe 0.5 or later to run in an image");
  }
  // The agent's values describe the node, whereas the driver's were valid in the image.
  std::erase_if(zygote.environment,
                [](const std::string& entry) { return describes_host(entry.substr(0, entry.find('='))); });
  for (const std::string& entry : description_.environment)
    if (describes_host(entry.substr(0, entry.find('=')))) zygote.environment.push_back(entry);
  prepend_library_path(zygote.environment, program_.library_path);

  const WorkerStart worker = hooks_.parameters(*waiting_.front());
  FileAccessAs as_owner(account());
  // A worker would otherwise create it in the container, which is deleted.
  if (auto made = make_private_directory(worker.journals); !made) return made;
  Container container{{},
                      zygote.directory,
                      {zygote.directory, worker.socket_dir, worker.journals},
                      Container::Gpus::if_available};
  for (const char* name : {kUploadPathVariable, kPackagesPathVariable})
    container.mounts.insert(find_variable(zygote.environment, name).value_or(""));
  if (!has_program_in_image()) container.mounts.insert(program_.executable);
  for (const std::string& directory : text::split(program_.library_path, ':'))
    container.mounts.insert(directory);
  // The agent watches and kills workers by their process IDs, and Podman refuses --cgroups=disabled with
  // that. Launcher adds the socket and its variables.
  container.podman_options = {"--pid=host", "--preserve-fds=1", fmt::format("--env={}", kRoleVariable),
                              fmt::format("--env={}", kZygoteVariable)};
  return enter_container(zygote, std::move(container));
}

}  // namespace troupe
