#include "runtime/environment/container.h"

#include <fmt/core.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <optional>
#include <sstream>

#include "core/os/child_process.h"
#include "core/text/strings.h"
#include "runtime/environment/description.h"

namespace troupe {
namespace {

using Words = std::vector<std::string>;

// A job keeps the node's values of these under other names, because a container runtime needs them.
constexpr const char* kRuntimeVariables[] = {
    "PATH", "HOME", "TMPDIR", "XDG_RUNTIME_DIR", "XDG_CONFIG_HOME", "XDG_DATA_HOME"};
constexpr const char* kSavedPrefix = "TROUPE_OUTSIDE_";
constexpr const char* kSessionBusVariable = "DBUS_SESSION_BUS_ADDRESS";
constexpr const char* kInfiniBandDevices = "/dev/infiniband";
// Earlier versions move themselves to the user's systemd slice, even with --cgroups=disabled.
constexpr std::pair kOldestRootlessPodman(5, 2);
constexpr std::chrono::minutes kVersionTimeout(1);
// Podman would replace these limits by its own defaults, or by those of its configuration.
constexpr std::pair<const char*, int> kResourceLimits[] = {{"core", RLIMIT_CORE},
                                                           {"memlock", RLIMIT_MEMLOCK},
                                                           {"nofile", RLIMIT_NOFILE},
                                                           {"nproc", RLIMIT_NPROC},
                                                           {"stack", RLIMIT_STACK}};

std::string name_of_entry(const std::string& entry) { return entry.substr(0, entry.find('=')); }

std::optional<std::string> find_in_path(const char* program, const std::string& path) {
  for (const std::string& directory : text::split(path, ':')) {
    std::string file = fmt::format("{}/{}", directory.empty() ? "." : directory, program);
    if (::access(file.c_str(), X_OK) == 0) return file;
  }
  return std::nullopt;
}

bool has_entries(const char* directory) {
  std::error_code ignored;
  return std::filesystem::directory_iterator(directory, ignored) != std::filesystem::directory_iterator();
}

bool has_cdi_specification() { return has_entries("/etc/cdi") || has_entries("/var/run/cdi"); }

// Apptainer sets the variables with a shell, which fails for other names.
bool can_override_in_apptainer(const std::string& name) {
  auto is_word_character = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_'; };
  return std::ranges::all_of(name, is_word_character) && !text::is_digits(name.substr(0, 1)) &&
         name != "EUID" && !name.starts_with("APPTAINER") && !name.starts_with("SINGULARITY");
}

std::string ulimit_option(const char* name, int resource) {
  rlimit limit{};
  ::getrlimit(resource, &limit);
  // Podman 4 lowers its own limit to the number of process IDs, and may be unable to raise it again.
  if (rlim_t max_pid = 0; resource == RLIMIT_NPROC && std::ifstream("/proc/sys/kernel/pid_max") >> max_pid)
    limit = {std::min(limit.rlim_cur, max_pid), std::min(limit.rlim_max, max_pid)};
  // As a signed number, RLIM_INFINITY is -1, which Podman expects.
  return fmt::format("--ulimit={}={}:{}", name, static_cast<std::int64_t>(limit.rlim_cur),
                     static_cast<std::int64_t>(limit.rlim_max));
}

bool gets_gpus(const Container& container, bool is_runtime_ready) {
  if (container.gpus != Container::Gpus::if_available) return container.gpus == Container::Gpus::required;
  return is_runtime_ready && ::access("/dev/nvidiactl", F_OK) == 0;
}

Words podman_command(const std::string& podman, const Container& container, const Words& variables) {
  Words words = {podman,
                 "--remote=false",
                 "run",
                 "--rm",
                 "--network=host",
                 "--ipc=host",
                 "--log-driver=none",
                 "--security-opt=label=disable",
                 "--entrypoint=",
                 "--workdir=" + container.workdir};
  words.insert(words.end(), container.podman_options.begin(), container.podman_options.end());
  // The container must stay in the cgroups of the job, or of the Slurm allocation in which its node runs.
  // Without root, only systemd could move it, and runtime_environment() hides that from Podman.
  if (container.is_rootless)
    words.insert(words.end(), {"--cgroup-manager=cgroupfs", "--group-add=keep-groups", "--log-level=error"});
  else
    words.emplace_back("--pids-limit=-1");
  for (const auto& [name, resource] : kResourceLimits) words.push_back(ulimit_option(name, resource));
  if (has_entries(kInfiniBandDevices)) words.push_back(fmt::format("--device={}", kInfiniBandDevices));
  if (gets_gpus(container, has_cdi_specification())) words.emplace_back("--device=nvidia.com/gpu=all");
  for (const std::string& path : container.mounts) words.push_back(fmt::format("--volume={0}:{0}", path));
  // Podman reads the values from its environment, so other users cannot see them in its arguments.
  for (const std::string& entry : variables)
    if (std::string name = name_of_entry(entry); !describes_host(name)) words.push_back("--env=" + name);
  words.insert(words.end(), {"--", container.image});
  return words;
}

Words apptainer_command(const std::string& apptainer, const Container& container, const std::string& image) {
  Words words = {apptainer, "exec", "--no-eval", "--pwd", container.workdir};
  if (gets_gpus(container, true)) words.emplace_back("--nv");
  for (const std::string& path : container.mounts) words.insert(words.end(), {"--bind", path});
  words.push_back(image);
  return words;
}

}  // namespace

bool describes_host(std::string_view name) {
  return name.starts_with("CONDA_") || name.starts_with("BASH_FUNC_") || name.starts_with("XDG_") ||
         text::is_one_of(name, {"PATH", "LD_LIBRARY_PATH", "LD_PRELOAD", "PYTHONHOME", "VIRTUAL_ENV", "HOME",
                                "TMPDIR", "SHELL", "PWD", "CUDA_HOME", kSessionBusVariable});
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

Words runtime_environment(Words variables) {
  // Podman fails without the directory, which exists only on machines where the user is logged in.
  std::error_code ignored;
  if (!std::filesystem::is_directory(find_variable(variables, "XDG_RUNTIME_DIR").value_or(""), ignored))
    erase_variable(variables, "XDG_RUNTIME_DIR");
  // Apptainer passes on every variable but LD_LIBRARY_PATH, and prefers the image's values to them.
  for (const std::string& entry : Words(variables)) {
    const std::string name = name_of_entry(entry);
    if (!describes_host(name) && can_override_in_apptainer(name))
      replace_variable(variables, "APPTAINERENV_" + name,
                       entry.substr(std::min(name.size() + 1, entry.size())));
    else if (describes_host(name) && name != "LD_LIBRARY_PATH" &&
             std::ranges::count(kRuntimeVariables, name) == 0)
      erase_variable(variables, name);
  }
  replace_variable(variables, kSessionBusVariable, "disabled:");
  return variables;
}

bool is_rootless_podman(const std::string& runtime, const std::optional<Account>& account) {
  return runtime.ends_with("/podman") && (account || ::geteuid() != 0);
}

Result<void> check_container_runtime(SpawnOptions runtime) {
  if (!is_rootless_podman(runtime.executable, runtime.account)) return {};
  UniqueFd output(::memfd_create("troupe-podman-version", MFD_CLOEXEC));
  if (!output) return system_error(errno, "cannot ask Podman for its version");
  runtime.arguments = {"podman", "--version"};
  runtime.fds = {{output.get(), STDOUT_FILENO}, {output.get(), STDERR_FILENO}};
  auto child = ChildProcess::spawn(runtime);
  if (!child) return child.error();
  child->wait_for(kVersionTimeout);
  std::string answer(4096, '\0');
  answer.resize(
      static_cast<std::size_t>(std::max<ssize_t>(::pread(output.get(), answer.data(), answer.size(), 0), 0)));
  constexpr std::string_view kLead = "podman version ";
  std::pair version(0, 0);
  if (std::size_t at = answer.find(kLead); at != std::string::npos) {
    std::istringstream numbers(answer.substr(at + kLead.size()));
    (numbers >> version.first).ignore() >> version.second;
  }
  if (version >= kOldestRootlessPodman) return {};
  return Error(
      ErrorKind::mismatch,
      fmt::format("without root, --image needs Podman {}.{} or later, because earlier versions leave the "
                  "job's limits and GPUs, but `{} --version` printed \"{}\"; upgrade it, or use Apptainer",
                  kOldestRootlessPodman.first, kOldestRootlessPodman.second, runtime.executable,
                  text::one_line(std::string(text::trim(answer)))));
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
  container.is_rootless = options.account || ::geteuid() != 0;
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
  options.environment = runtime_environment(std::move(outside));
  return {};
}

}  // namespace troupe
