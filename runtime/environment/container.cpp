#include "runtime/environment/container.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <optional>

#include "core/text/strings.h"
#include "runtime/environment/description.h"

namespace troupe {
namespace {

using Words = std::vector<std::string>;

// A job keeps the node's values of these under other names, because a container runtime needs them.
constexpr const char* kRuntimeVariables[] = {
    "PATH", "HOME", "TMPDIR", "XDG_RUNTIME_DIR", "XDG_CONFIG_HOME", "XDG_DATA_HOME"};
constexpr const char* kSavedPrefix = "TROUPE_OUTSIDE_";

std::string name_of_entry(const std::string& entry) { return entry.substr(0, entry.find('=')); }

std::optional<std::string> find_in_path(const char* program, const std::string& path) {
  for (const std::string& directory : text::split(path, ':')) {
    std::string file = fmt::format("{}/{}", directory.empty() ? "." : directory, program);
    if (::access(file.c_str(), X_OK) == 0) return file;
  }
  return std::nullopt;
}

bool has_cdi_specification() {
  std::error_code ignored;
  return std::ranges::any_of(std::array{"/etc/cdi", "/var/run/cdi"}, [&](const char* directory) {
    return std::filesystem::directory_iterator(directory, ignored) != std::filesystem::directory_iterator();
  });
}

bool gets_gpus(const Container& container, bool is_runtime_ready) {
  if (container.gpus != Container::Gpus::if_available) return container.gpus == Container::Gpus::required;
  return is_runtime_ready && ::access("/dev/nvidiactl", F_OK) == 0;
}

Words podman_command(const std::string& podman, const Container& container, const Words& variables) {
  Words words = {podman,
                 "run",
                 "--rm",
                 "--network=host",
                 "--ipc=host",
                 "--log-driver=none",
                 "--security-opt=label=disable",
                 "--entrypoint=",
                 "--workdir=" + container.workdir};
  words.insert(words.end(), container.podman_options.begin(), container.podman_options.end());
  if (gets_gpus(container, has_cdi_specification())) words.emplace_back("--device=nvidia.com/gpu=all");
  for (const std::string& path : container.mounts) words.push_back(fmt::format("--volume={0}:{0}", path));
  // Podman reads the values from its environment, so other users cannot see them in its arguments.
  for (const std::string& entry : variables)
    if (std::string name = name_of_entry(entry); !describes_host(name)) words.push_back("--env=" + name);
  words.insert(words.end(), {"--", container.image});
  return words;
}

Words apptainer_command(const std::string& apptainer, const Container& container, const std::string& image) {
  Words words = {apptainer, "exec", "--pwd", container.workdir};
  if (gets_gpus(container, true)) words.emplace_back("--nv");
  for (const std::string& path : container.mounts) words.insert(words.end(), {"--bind", path});
  words.push_back(image);
  return words;
}

}  // namespace

bool describes_host(std::string_view name) {
  return name.starts_with("CONDA_") || name.starts_with("BASH_FUNC_") || name.starts_with("XDG_") ||
         text::is_one_of(name, {"PATH", "LD_LIBRARY_PATH", "LD_PRELOAD", "PYTHONHOME", "VIRTUAL_ENV", "HOME",
                                "TMPDIR", "SHELL", "PWD", "CUDA_HOME"});
}

Result<Words> container_command(const Container& container, const Words& variables, const std::string& path) {
  const std::string& image = container.image;
  bool has_scheme = image.find("://") != std::string::npos;
  bool needs_apptainer = image.ends_with(".sif") || image.starts_with('/') || image.starts_with('.') ||
                         (has_scheme && !image.starts_with("docker://"));
  if (auto podman = find_in_path("podman", path); podman && !needs_apptainer)
    return podman_command(*podman, container, variables);
  if (auto apptainer = find_in_path("apptainer", path))
    return apptainer_command(*apptainer, container,
                             needs_apptainer || has_scheme ? image : "docker://" + image);
  return Error(ErrorKind::not_found, fmt::format("--image {} needs {}, which is not in the job's PATH", image,
                                                 needs_apptainer ? "apptainer" : "podman or apptainer"));
}

void describe_container(Words& variables, const std::string& image, const std::string& workdir) {
  replace_variable(variables, kImageVariable, image);
  replace_variable(variables, kImageDirectoryVariable, workdir);
  for (const char* name : kRuntimeVariables) {
    const std::string saved = std::string(kSavedPrefix) + name;
    erase_variable(variables, saved);
    if (auto value = find_variable(variables, name)) replace_variable(variables, saved, *value);
  }
}

bool describes_container(const Words& variables) {
  return find_variable(variables, kImageDirectoryVariable).has_value();
}

Result<void> enter_container(SpawnOptions& options, Container container) {
  container.image = find_variable(options.environment, kImageVariable).value_or("");
  container.mounts.insert(find_variable(options.environment, kImageDirectoryVariable).value_or(""));
  std::erase_if(container.mounts, [](const std::string& path) {
    std::error_code ignored;
    return path == "/" || !std::filesystem::exists(path, ignored);
  });
  // The program's own values of these are meant for the inside, and would mislead the runtime.
  Words outside;
  for (const std::string& entry : options.environment) {
    const std::string name = name_of_entry(entry);
    if (!describes_host(name)) {
      outside.push_back(entry);
    } else if (!name.starts_with("BASH_FUNC_")) {
      container.podman_options.push_back("--env=" + entry);
      if (name != "HOME")
        outside.push_back("APPTAINERENV_" + entry);  // Apptainer refuses to change that one.
    }
  }
  for (const char* name : kRuntimeVariables)
    if (auto value = find_variable(outside, std::string(kSavedPrefix) + name))
      replace_variable(outside, name, *value);
  auto command =
      container_command(container, options.environment, find_variable(outside, "PATH").value_or(""));
  if (!command) return command.error();
  command->push_back(options.executable);
  command->insert(command->end(), options.arguments.begin() + 1, options.arguments.end());
  options.executable = command->front();
  options.arguments = std::move(*command);
  options.environment = std::move(outside);
  return {};
}

}  // namespace troupe
