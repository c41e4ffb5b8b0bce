#include "gcs/providers/local.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>

#include "core/config/home.h"
#include "core/config/written_files.h"
#include "core/control/kj_error.h"
#include "core/os/child_process.h"
#include "core/os/fd.h"
#include "core/os/files.h"
#include "gcs/providers/node_command.h"

namespace troupe::gcs {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kOldDirectories = 8;
constexpr const char *kPid = "/pid", *kLog = "/node.log";

// A node locks its directory while it runs (tools/troupe/cluster/node.cpp).
bool is_locked(const std::string& directory) {
  UniqueFd lock(::open((directory + "/lock").c_str(), O_RDWR | O_CLOEXEC));
  return lock && ::flock(lock.get(), LOCK_EX | LOCK_NB) != 0;
}

// No agent will return to this directory. Its jobs' supervisors stop their commands when the file is missing.
void abandon_tasks(const std::string& directory) { ::unlink((directory + "/tasks/lock").c_str()); }

// Returns the last two lines of a node's log, because a hint may follow its exit message.
std::string exit_message(const std::string& path) {
  constexpr std::streamoff kTail = 4096;
  std::ifstream in(path, std::ios::ate);
  in.seekg(std::max<std::streamoff>(0, static_cast<std::streamoff>(in.tellg()) - kTail));
  std::string previous, last;
  for (std::string line; std::getline(in, line);) {
    if (!line.empty()) previous = std::exchange(last, line);
  }
  return previous.empty() ? last : previous + " | " + last;
}

// A node that was killed may have left the only copy of a journal.
bool has_journals(const fs::path& directory) {
  std::error_code failed;
  for (fs::recursive_directory_iterator at(directory / "journals", failed), end; !failed && at != end;
       at.increment(failed))
    if (at->path().filename() == "journal") return true;
  return false;
}

// A node that has just started has not locked its directory yet.
void remove_old_directories(const std::string& directory, const auto& children) {
  std::vector<std::pair<fs::file_time_type, fs::path>> ended;
  std::error_code bad;
  for (fs::directory_iterator at(directory, bad), end; !bad && at != end; at.increment(bad)) {
    std::error_code gone;
    if (!children.contains(at->path().filename()) && !is_locked(at->path()))
      ended.emplace_back(at->last_write_time(gone), at->path());
  }
  std::sort(ended.rbegin(), ended.rend());
  for (std::size_t i = kOldDirectories; i < ended.size(); ++i)
    if (!has_journals(ended[i].second) && keep_written_files_below(ended[i].second))
      fs::remove_all(ended[i].second, bad);
}

}  // namespace

Result<pid_t> LocalProvider::start(const std::string& name, const NodeType& type) {
  std::string directory = path(name);
  if (auto made = make_private_directory(options_.directory); !made) return made.error();
  remove_old_directories(options_.directory, children_);
  if (auto made = make_private_directory(directory); !made) return made.error();
  UniqueFd log(::open((directory + kLog).c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  UniqueFd null(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  if (!log || !null) return system_error(errno, "cannot write to " + directory);
  SpawnOptions spawn;
  spawn.executable = options_.executable;
  spawn.arguments = node_arguments(name, type);
  spawn.arguments.insert(spawn.arguments.begin(), "troupe");
  spawn.arguments.insert(spawn.arguments.end(), {"--state", directory});
  if (options_.arguments) {
    for (std::string& one : options_.arguments()) spawn.arguments.push_back(std::move(one));
  }
  spawn.arguments.insert(spawn.arguments.end(), type.options.begin(), type.options.end());
  spawn.environment = overlay_environment({}, {"TROUPE_HEAD"});
  spawn.fds = {{null.get(), 0}, {log.get(), 1}, {log.get(), 2}};
  auto node = ChildProcess::spawn(spawn);
  if (!node) return node.error();
  // If the head exits before this, the next one finds the node when it has joined, or the node gives up.
  if (auto written = replace_file(directory + kPid, std::to_string(node->pid()), {.syncs = false}); !written)
    return written.error();
  return node->release();  // It outlives this head.
}

kj::Promise<void> LocalProvider::launch(const std::string& name, const NodeType& type) {
  find_children();
  if (auto known = children_.find(name); known != children_.end() && known->second.ending.empty())
    return kj::READY_NOW;
  auto pid = start(name, type);
  if (!pid) return kj_exception(Error(ErrorKind::internal, pid.error().message));
  children_[name] = {.pid = *pid};
  return kj::READY_NOW;
}

kj::Promise<void> LocalProvider::end(const std::string& name) {
  find_children();
  auto at = children_.find(name);
  if (at == children_.end()) return kj::READY_NOW;
  Child& child = at->second;
  reap(name, child);
  if (child.ending.empty())
    ::kill(child.pid, std::exchange(child.is_signaled, true) ? SIGKILL : SIGTERM);
  else
    children_.erase(at);
  return kj::READY_NOW;
}

kj::Promise<std::vector<Machine>> LocalProvider::list() {
  find_children();
  std::vector<Machine> all;
  for (auto& [name, child] : children_) {
    reap(name, child);
    bool runs = child.ending.empty();
    all.push_back({name, runs ? Machine::State::running : Machine::State::ended,
                   runs ? "process " + std::to_string(child.pid) : child.ending});
  }
  return kj::mv(all);
}

void LocalProvider::find_children() {
  if (std::exchange(has_scanned_, true)) return;
  std::error_code bad;
  for (fs::directory_iterator at(options_.directory, bad), end; !bad && at != end; at.increment(bad)) {
    pid_t pid = 0;
    std::ifstream(at->path().string() + kPid) >> pid;
    if (pid > 0 && is_locked(at->path()))
      children_[at->path().filename()] = {.pid = pid, .is_adopted = true};
    else if (pid > 0)
      abandon_tasks(at->path());
  }
}

void LocalProvider::reap(const std::string& name, Child& child) {
  if (!child.ending.empty()) return;
  if (child.is_adopted) {
    if (!is_locked(path(name))) child.ending = "it exited";
  } else if (std::optional<int> status = reap_child(child.pid)) {
    child.ending = "it " + describe_exit(*status);
  }
  if (child.ending.empty()) return;
  abandon_tasks(path(name));
  if (std::string last = exit_message(path(name) + kLog); !last.empty()) child.ending += ": " + last;
}

}  // namespace troupe::gcs
