#include "troupe/detail/troupe_command.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdio>

#include "core/os/process.h"
#include "runtime/process/own_cluster.h"
#include "troupe/errors.h"

namespace troupe::detail {
namespace {

// Returns an empty string at the end of the file, and if a nonblocking descriptor has no data.
std::string read_available(const UniqueFd& descriptor) {
  std::string text;
  std::array<char, 4096> block{};
  for (;;) {
    ssize_t count = ::read(descriptor.get(), block.data(), block.size());
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return text;
    text.append(block.data(), static_cast<std::size_t>(count));
  }
}

// Returns the wait status. This does not wait for the end of the pipe, which descendants may hold open.
int forward_until_exit(pid_t child, const UniqueFd& pipe, std::string& errors) {
  constexpr int kPollMilliseconds = 20;
  for (;;) {
    int status = 0;
    pid_t ended = ::waitpid(child, &status, WNOHANG);
    if (ended < 0) throw_failure(system_error(errno, "cannot wait for the troupe command"));
    std::string text = read_available(pipe);
    std::fputs(text.c_str(), stderr);
    errors += text;
    if (ended == child) return status;
    pollfd readable{pipe.get(), POLLIN, 0};
    ::poll(&readable, 1, kPollMilliseconds);
  }
}

// The command reports its error last, after its name.
std::string describe_command_failure(int status, const std::string& errors) {
  const std::string prefix = "\ntroupe workflow: ";
  std::string lines = "\n" + errors.substr(0, errors.find_last_not_of('\n') + 1);
  if (std::size_t start = lines.rfind(prefix); start != std::string::npos)
    return lines.substr(start + prefix.size());
  return "the troupe command " + describe_exit(status) + (errors.empty() ? "" : ":" + lines);
}

void check_that_children_can_be_awaited() {
  struct sigaction action = {};
  ::sigaction(SIGCHLD, nullptr, &action);
  if (action.sa_handler == SIG_IGN || (action.sa_flags & SA_NOCLDWAIT) != 0)
    throw_failure(
        Error(ErrorKind::invalid_argument,
              "workflows need the exit status of the `troupe` command, so SIGCHLD must not be ignored"));
}

}  // namespace

CommandResult run_troupe_command(const std::vector<std::string>& arguments, bool captures_output) {
  check_that_children_can_be_awaited();
  std::optional<std::string> program = find_troupe_command();
  if (!program)
    throw_failure(
        Error(ErrorKind::not_found,
              "workflows require the `troupe` command, which is neither beside this program nor in PATH"));
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) throw_failure(system_error(errno, "cannot create a pipe"));
  // The writing end stays open here, so that poll() sleeps after the child has closed its copy.
  UniqueFd reading(ends[0]);
  UniqueFd writing(ends[1]);
  ::fcntl(reading.get(), F_SETFL, O_NONBLOCK);
  UniqueFd output(::memfd_create("workflow output", MFD_CLOEXEC));
  if (!output) throw_failure(system_error(errno, "cannot create a temporary file"));

  SpawnOptions options;
  options.executable = *program;
  options.arguments = {"troupe"};
  options.arguments.insert(options.arguments.end(), arguments.begin(), arguments.end());
  options.environment = overlay_environment({}, {});
  if (OwnCluster::exists()) options.environment.push_back(std::string(kTemporaryClusterVariable) + "=1");
  options.fds = {{writing.get(), STDERR_FILENO}};
  if (captures_output) options.fds.emplace_back(output.get(), STDOUT_FILENO);
  // A temporary cluster must end with this program, whether Ctrl-C or another signal ends it.
  options.new_group = false;
  options.death_signal = SIGTERM;
  std::fflush(stdout);
  Result<pid_t> child = spawn_process(options);
  if (!child) throw_failure(child.error());

  std::string errors;
  int status = forward_until_exit(*child, reading, errors);
  ::lseek(output.get(), 0, SEEK_SET);
  return {read_available(output), status == 0 ? "" : describe_command_failure(status, errors)};
}

}  // namespace troupe::detail
