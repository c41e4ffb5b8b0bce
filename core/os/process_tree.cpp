#include "core/os/process_tree.h"

#include <fmt/core.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <set>
#include <sstream>

#include "core/os/files.h"

namespace troupe {
namespace {

using ChildrenByParent = std::multimap<pid_t, pid_t>;

std::istringstream read_proc_file(const std::string& path) {
  auto content = read_file(path);
  return std::istringstream(content ? *content : std::string());
}

ChildrenByParent scan_all_processes() {
  ChildrenByParent children;
  std::error_code error;
  for (std::filesystem::directory_iterator at("/proc", error), end; !error && at != end;
       at.increment(error)) {
    pid_t pid = std::atoi(at->path().filename().c_str());
    if (pid <= 0) continue;
    // The format is "PID (NAME) STATE PARENT ...", and the name can contain anything.
    std::string line = read_proc_file(at->path() / "stat").str();
    std::size_t name_end = line.rfind(") ");
    if (name_end != std::string::npos && name_end + 4 < line.size())
      children.emplace(std::atoi(line.c_str() + name_end + 4), pid);
  }
  return children;
}

void add_listed_children(pid_t parent, ChildrenByParent& to) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(fmt::format("/proc/{}/task", parent), error), end;
       !error && at != end; at.increment(error)) {
    std::istringstream list = read_proc_file(at->path() / "children");
    for (pid_t child = 0; list >> child;) to.emplace(parent, child);
  }
}

// The kernel's lists of children are cheaper than a scan, but they can skip a child while another one exits.
std::vector<pid_t> find_descendants(const std::vector<pid_t>& roots, bool scans,
                                    std::size_t limit = SIZE_MAX) {
  ChildrenByParent children = scans ? scan_all_processes() : ChildrenByParent();
  std::vector<pid_t> found = roots;
  std::set<pid_t> seen(roots.begin(), roots.end());
  for (std::size_t i = 0; i < found.size() && found.size() - roots.size() < limit; ++i) {
    if (!scans) add_listed_children(found[i], children);
    auto [first, last] = children.equal_range(found[i]);
    for (; first != last; ++first) {
      if (seen.insert(first->second).second) found.push_back(first->second);
    }
  }
  found.erase(found.begin(), found.begin() + std::ssize(roots));
  found.resize(std::min(found.size(), limit));
  return found;
}

}  // namespace

void become_subreaper() { ::prctl(PR_SET_CHILD_SUBREAPER, 1); }

std::vector<pid_t> children_of_this_process() {
  ChildrenByParent all = scan_all_processes();
  std::vector<pid_t> children;
  for (auto [first, last] = all.equal_range(::getpid()); first != last; ++first)
    children.push_back(first->second);
  return children;
}

void kill_children_except(const std::vector<pid_t>& keep) {
  constexpr int kMaxGenerations = 100;
  // Each round reaps one generation, whose children then belong to this process if it is a subreaper.
  for (int round = 0; round < kMaxGenerations; ++round) {
    std::vector<pid_t> children = children_of_this_process();
    std::erase_if(children, [&](pid_t pid) { return std::ranges::count(keep, pid) > 0; });
    if (children.empty()) return;
    for (pid_t pid : children) {
      ::kill(-pid, SIGKILL);
      ::kill(pid, SIGKILL);
      ::waitpid(pid, nullptr, 0);
    }
  }
}

std::vector<ChildExit> reap_children() {
  std::vector<ChildExit> exits;
  for (ChildExit exit{}; (exit.pid = ::waitpid(-1, &exit.wait_status, WNOHANG | __WALL)) > 0;)
    exits.push_back(exit);
  return exits;
}

bool has_children() {
  siginfo_t info{};
  return ::waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT | __WALL) == 0;
}

ProcessWatcher::ProcessWatcher(std::initializer_list<int> termination_signals) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGCHLD);
  for (int number : termination_signals) sigaddset(&set, number);
  ::pthread_sigmask(SIG_BLOCK, &set, nullptr);
  signals_.reset(::signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK));
}

ProcessEvents ProcessWatcher::take_events() {
  ProcessEvents events;
  for (bool may_have_exits = true; may_have_exits;) {
    for (const ChildExit& exit : reap_children()) events.exits.push_back(exit);
    events.has_children = has_children();
    may_have_exits = false;
    for (signalfd_siginfo info{}; ::read(signals_.get(), &info, sizeof info) > 0;) {
      if (info.ssi_signo == SIGCHLD)
        may_have_exits = true;
      else
        events.is_terminated = true;
    }
  }
  return events;
}

void signal_descendants(std::initializer_list<int> signals) {
  for (pid_t pid : find_descendants({::getpid()}, true)) {
    for (int number : signals) ::kill(pid, number);
  }
}

std::vector<pid_t> list_descendants(const std::vector<pid_t>& roots, std::size_t limit) {
  static const bool has_lists = ::access("/proc/thread-self/children", R_OK) == 0;
  return find_descendants(roots, !has_lists, limit);
}

int shell_status(int wait_status) {
  return WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : 128 + WTERMSIG(wait_status);
}

}  // namespace troupe
