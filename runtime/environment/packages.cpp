#include "runtime/environment/packages.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>

#include "core/config/home.h"
#include "core/os/child_process.h"
#include "core/text/strings.h"
#include "runtime/environment/container.h"
#include "runtime/environment/description.h"

namespace troupe {
namespace {

// The files of the working directory must not shadow Python's standard modules.
constexpr const char* kPythonPrologue =
    "import sys; sys.path[:] = filter(None, sys.path); exec(sys.argv.pop(1))";
constexpr std::chrono::milliseconds kInstallPollInterval(100);
constexpr off_t kMaxInstallerOutput = 4096;

std::string end_of_output(const UniqueFd& file) {
  off_t start = std::max<off_t>(0, ::lseek(file.get(), 0, SEEK_END) - kMaxInstallerOutput);
  std::string bytes(static_cast<std::size_t>(kMaxInstallerOutput), 0);
  ssize_t count = ::pread(file.get(), bytes.data(), bytes.size(), start);
  bytes.resize(static_cast<std::size_t>(std::max<ssize_t>(count, 0)));
  return std::string(text::trim(bytes));
}

// Prefers the interpreter for which the program's own packages were installed.
Result<std::string> find_interpreter(const std::vector<std::string>& environment) {
  std::vector<std::string> candidates = {find_variable(environment, kInterpreterVariable).value_or("")};
  for (const std::string& directory : text::split(find_variable(environment, "PATH").value_or(""), ':'))
    candidates.push_back(directory + "/python3");
  for (const std::string& path : candidates) {
    if (path.starts_with('/') && ::access(path.c_str(), X_OK) == 0) return path;
  }
  return Error(
      ErrorKind::not_found,
      fmt::format("the node has neither {} nor a python3 in the program's PATH", candidates.front()));
}

}  // namespace

Result<std::string> environment_cache(const std::string& owner_directory) {
  Result<std::string> parent = owner_directory.empty() ? home() : owner_directory;
  if (!parent) return parent;
  std::string cache = *parent + "/environments";
  if (auto made = make_private_directory(cache); !made) return made.error();
  return cache;
}

std::vector<std::string> requirements_command(const std::string& interpreter) {
  return {interpreter, "-c", kPythonPrologue, requirements_module()};
}

bool has_packages(const std::string& path) {
  return path.starts_with('/') && ::access((path + "/complete").c_str(), F_OK) == 0;
}

Result<std::string> install_packages(std::vector<std::string> environment,
                                     const std::function<bool()>& is_canceled) {
  const bool has_container = describes_container(environment);
  Result<std::string> interpreter = has_container
                                        ? find_variable(environment, kInterpreterVariable).value_or("python3")
                                        : find_interpreter(environment);
  if (!interpreter) return interpreter;
  auto cache = environment_cache("");
  if (!cache) return cache;
  UniqueFd null(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  UniqueFd output(::memfd_create("troupe-pip-output", MFD_CLOEXEC));
  UniqueFd errors(::memfd_create("troupe-pip-errors", MFD_CLOEXEC));
  if (!null || !output || !errors) return system_error(errno, "cannot create the streams of pip");
  SpawnOptions options;
  options.executable = *interpreter;
  options.arguments = requirements_command(*interpreter);
  options.arguments.push_back(*cache);
  options.environment = std::move(environment);
  options.directory = "/";
  options.fds = {{null.get(), 0}, {output.get(), 1}, {errors.get(), 2}};
  options.death_signal = SIGKILL;
  if (auto entered = has_container ? enter_container(options, {{}, "/", {*cache}}) : Result<void>(); !entered)
    return entered.error();
  auto child = ChildProcess::spawn(options);
  if (!child) return child.error();
  std::optional<int> status;
  while (!status) {
    if (is_canceled()) return Error(ErrorKind::cancelled, "the installation was canceled or timed out");
    status = child->wait_for(kInstallPollInterval);
  }
  std::string path = end_of_output(output);
  path.erase(0, path.rfind('\n') + 1);
  if (*status == 0 && has_packages(path)) return path;
  return Error(ErrorKind::invalid_argument,
               fmt::format("{} {}:\n{}", *interpreter, describe_exit(*status), end_of_output(errors)));
}

}  // namespace troupe
