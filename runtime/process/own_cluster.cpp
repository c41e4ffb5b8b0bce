#include "runtime/process/own_cluster.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "core/config/cluster_file.h"
#include "core/config/find_cluster.h"
#include "core/config/home.h"
#include "core/os/process.h"

namespace troupe {
namespace {

using Clock = std::chrono::steady_clock;
constexpr std::chrono::seconds kStart{95};  // `troupe local` gives up before
constexpr const char* kPlace[] = {"TROUPE_HEAD", "TROUPE_TOKEN"};

bool is_set(const char* variable) {
  const char* value = std::getenv(variable);
  return value != nullptr && *value != '\0';
}

bool is_refused() {
  const char* wish = std::getenv("TROUPE_LOCAL");
  return (wish != nullptr && std::string(wish) == "0") || is_set("TROUPE_HEAD") || has_user_token();
}

// Its head listened on loopback.
bool is_of_this_machine_alone() {
  auto folder = home();
  auto file = folder ? read_cluster_file(*folder) : Result<ClusterFile>(folder.error());
  return file && file->address.rfind("127.", 0) == 0 && file->address.find(',') == std::string::npos;
}

// Whoever wrote the cluster file then has ended; one that ended since may be about to be replaced.
bool is_from_before_the_boot() {
  auto folder = home();
  struct stat file {};
  if (!folder || ::stat((*folder + "/cluster").c_str(), &file) != 0) return false;
  std::ifstream in("/proc/stat");
  for (std::string key; in >> key; in.ignore(1 << 16, '\n')) {
    long long booted = 0;
    if (key == "btime" && in >> booted) return file.st_mtime < booted;
  }
  return false;
}

std::atomic<int> own_cluster_count = 0;

Result<std::string> command() {
  if (auto found = find_troupe_command()) return *found;
  return Error(ErrorKind::not_found,
               "no cluster is running, and the `troupe` command needed to start one was not found next to "
               "this program or in PATH: install it there, or set TROUPE_HEAD to the address of a cluster");
}

}  // namespace

std::optional<std::string> find_troupe_command() {
  std::error_code none;
  auto beside = std::filesystem::path(own_executable()).parent_path() / "troupe";
  if (std::filesystem::exists(beside, none)) return beside.string();
  auto found = find_program("troupe");
  return found ? std::optional(*found) : std::nullopt;
}

bool OwnCluster::is_needed() {
  if (is_refused()) return false;
  auto found = find_cluster();
  if (!found && found.error().kind == ErrorKind::not_found) return true;
  return is_from_before_the_boot() && is_of_this_machine_alone();
}

bool OwnCluster::is_needed_after_all() {
  if (is_refused() || !is_of_this_machine_alone()) return false;
  auto folder = home();
  auto file = folder ? read_cluster_file(*folder) : Result<ClusterFile>(folder.error());
  if (file) remove_cluster_file(*folder, file->head_pid);
  return true;
}

OwnCluster::OwnCluster(pid_t pid, UniqueFd lifeline, UniqueFd output)
    : pid_(pid), lifeline_(std::move(lifeline)), output_(std::move(output)) {
  ++own_cluster_count;
}

bool OwnCluster::exists() { return own_cluster_count > 0; }

Result<std::unique_ptr<OwnCluster>> OwnCluster::start() {
  auto program = command();
  if (!program) return program.error();
  int in[2], out[2];
  if (::pipe2(in, O_CLOEXEC) != 0) return system_error(errno, "cannot create a pipe");
  UniqueFd in_end(in[0]), lifeline(in[1]);
  if (::pipe2(out, O_CLOEXEC) != 0) return system_error(errno, "cannot create a pipe");
  UniqueFd output(out[0]), out_end(out[1]);
  SpawnOptions options;
  options.executable = *program;
  options.arguments = {"troupe", "local"};
  options.environment = overlay_environment({}, {});
  options.fds = {{in_end.get(), 0}, {out_end.get(), 1}};
  auto pid = spawn_process(options);
  if (!pid) return pid.error();
  out_end.reset();
  std::unique_ptr<OwnCluster> made(new OwnCluster(*pid, std::move(lifeline), std::move(output)));
  if (auto read = made->read_place(); !read) return read.error();
  std::fprintf(stderr,
               "troupe: no cluster found; starting a local cluster that runs until this program exits\n");
  return made;
}

// Two lines, NAME=VALUE. What went wrong it has said on standard error.
Result<void> OwnCluster::read_place() {
  std::string text;
  auto end = Clock::now() + kStart;
  while (text.empty() || text.find('\n', text.find('\n') + 1) == text.npos) {
    auto left = std::chrono::duration_cast<std::chrono::milliseconds>(end - Clock::now()).count();
    pollfd wait{output_.get(), POLLIN, 0};
    int ready = ::poll(&wait, 1, static_cast<int>(std::max<long long>(left, 0)));
    if (ready < 0 && errno == EINTR) continue;
    char bytes[512];
    ssize_t n = ready > 0 ? ::read(output_.get(), bytes, sizeof bytes) : 0;
    if (n <= 0)
      return Error(ErrorKind::unavailable, "no cluster found, and a local cluster could not be started");
    text.append(bytes, static_cast<std::size_t>(n));
  }
  std::size_t at = 0;
  for (const char* name : kPlace) {
    auto equals = text.find('=', at), line_end = text.find('\n', at);
    ::setenv(name, text.substr(equals + 1, line_end - equals - 1).c_str(), 1);
    at = line_end + 1;
  }
  return {};
}

OwnCluster::~OwnCluster() {
  --own_cluster_count;
  lifeline_.reset();
  while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
  }
  for (const char* name : kPlace) ::unsetenv(name);
}

}  // namespace troupe
