#include "tools/troupe/cluster/local_state.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <fstream>
#include <thread>

#include "core/config/home.h"
#include "core/config/host_id.h"
#include "core/os/files.h"
#include "core/os/process.h"

namespace troupe::tools {

Result<LocalState> claim_local_state() {
  auto parent = home();
  if (!parent) return parent.error();
  LocalState state{*parent + "/local"};
  for (const std::string& directory : {state.directory, state.directory + "/journals"})
    if (auto made = make_private_directory(directory); !made) return made.error();
  const std::string path = state.directory + "/program";  // It has the program's process ID and host.
  state.lock.reset(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!state.lock) return system_error(errno, "cannot open " + path);
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (::flock(state.lock.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return system_error(errno, "cannot lock " + path);
    pid_t program = 0;
    std::string host;
    std::ifstream(path) >> program >> host;
    const bool is_running = !host.empty() && (host != host_id() || !has_exited(program));
    if (is_running || std::chrono::steady_clock::now() >= deadline) {
      return Error(ErrorKind::already_exists,
                   fmt::format("the cluster of process {}{} is using {}", program,
                               host != host_id() ? " on another machine" : "", state.directory));
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  if (::ftruncate(state.lock.get(), 0) != 0 ||
      !write_fully(state.lock.get(), fmt::format("{} {}\n", ::getppid(), host_id())))
    return system_error(errno, "cannot write " + path);
  return state;
}

}  // namespace troupe::tools
