// troupe run PROGRAM ARGS…
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <optional>
#include <utility>

#include "core/base/test_timer.h"
#include "core/config/find_cluster.h"
#include "core/os/child_process.h"
#include "core/os/process.h"
#include "core/os/process_tree.h"
#include "tools/client/timeline.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/cluster/local_cluster.h"
#include "tools/troupe/cluster/resource_options.h"

namespace troupe::tools {
namespace {

constexpr int kForwarded[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2};

struct Options {
  std::optional<std::string> head;
  int nodes = 1;
  bool nodes_given = false;
  bool local = false, forgets = false;
  std::string timeline;
  ResourceOptions resources;
  std::vector<std::string> program;
};

struct Cluster {
  std::string address, token_hex;
};

// The cluster that the options, the environment or the cluster file name; none: start one. A cluster that was
// named on purpose must answer; one from the file that does not is of the past.
std::optional<Cluster> current_cluster(const Options& options) {
  if (options.local) return {};
  const char* named = std::getenv("TROUPE_HEAD");
  bool on_purpose = options.head || (named != nullptr && *named != 0);
  auto found = find_cluster(options.head);
  bool is_user = has_user_token();
  if (!found && !on_purpose && !is_user) return {};
  if (!found) throw Failed(found.error());
  try {
    HeadClient client(options.head);
    client.wait(client.admin().statusRequest().send());
  } catch (const HeadFailed&) {
    if (on_purpose || is_user) throw;
    return {};
  }
  if (options.nodes_given || options.resources.given()) {
    std::fprintf(stderr,
                 "troupe run: using the cluster at %s, so --nodes and the resource options are ignored; use "
                 "--local to start a temporary cluster\n",
                 found->text().c_str());
  }
  return Cluster{found->text(), found->token.text()};
}

// Signals meant for the program are taken in here and passed on.
UniqueFd take_signals(sigset_t& set) {
  sigemptyset(&set);
  sigaddset(&set, SIGCHLD);
  for (int number : kForwarded) sigaddset(&set, number);
  ::sigprocmask(SIG_BLOCK, &set, nullptr);
  return UniqueFd(::signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK));
}

pid_t start_program(const Options& options, const std::string& path, const Cluster& cluster) {
  SpawnOptions program;
  program.executable = path;
  program.arguments = options.program;
  program.environment =
      overlay_environment({"TROUPE_HEAD=" + cluster.address, "TROUPE_TOKEN=" + cluster.token_hex}, {});
  program.new_group = false;  // it may read the terminal, whose keys reach it directly
  program.death_signal = SIGKILL;
  auto pid = spawn_process(program);
  if (!pid) throw Failed(pid.error());
  return *pid;
}

// How long a program may go on in a local cluster that can do nothing more for it.
const auto kLastPatience = test_timer("TROUPE_TEST_ORPHAN_SECONDS", std::chrono::seconds(10));

// Until `main_child` has ended; its wait status. Of the others `on_other` hears, which says whether the child
// may go on: else it is ended when it has not done so by itself. When `lifeline` ends the child is killed.
int attend(int signals, int lifeline, pid_t main_child, const std::function<bool(pid_t, int)>& on_other) {
  bool may_go_on = true;
  std::optional<std::chrono::steady_clock::time_point> end;
  for (;;) {
    std::optional<int> main_status;
    for (auto [pid, status] : reap_children()) {
      if (pid == main_child)
        main_status = status;
      else if (!on_other(pid, status) && std::exchange(may_go_on, false))
        end = std::chrono::steady_clock::now() + kLastPatience;
    }
    if (main_status) return *main_status;
    int limit = -1;
    if (end) {
      auto left = std::chrono::ceil<std::chrono::milliseconds>(*end - std::chrono::steady_clock::now());
      limit = static_cast<int>(std::max<long long>(left.count(), 0));
    }
    pollfd waits[2] = {{signals, POLLIN, 0}, {lifeline, POLLIN, 0}};
    int ready = ::poll(waits, 2, limit);
    if (ready == 0) {
      std::fprintf(stderr, "troupe run: the local cluster has stopped; terminating the program\n");
      ::kill(main_child, SIGTERM);
      end.reset();
    }
    if (ready <= 0) continue;
    if (waits[1].revents != 0) {
      ::kill(main_child, SIGKILL);
      lifeline = -1;
    }
    signalfd_siginfo info;
    while (::read(signals, &info, sizeof info) == sizeof info) {
      // What the terminal sends goes to its whole group already.
      if (info.ssi_signo != SIGCHLD && info.ssi_code != SI_KERNEL) {
        ::kill(main_child, static_cast<int>(info.ssi_signo));
      }
    }
  }
}

// The signal that has come before there was a program to pass it on to; 0: none.
int interrupted(sigset_t set) {
  timespec now{};
  sigdelset(&set, SIGCHLD);
  return std::max(::sigtimedwait(&set, nullptr, &now), 0);
}

// The part that does the work. It is the reaper of all that the program starts, and tidies up when `lifeline`
// ends.
int work(const Options& options, const std::string& path, std::optional<Cluster> cluster, UniqueFd lifeline) {
  become_subreaper();
  sigset_t set;
  UniqueFd signals = take_signals(set);
  std::optional<LocalCluster> local;
  if (!cluster) {
    local.emplace(options.nodes, options.resources.arguments(),
                  options.forgets ? LocalCluster::State::forgotten : LocalCluster::State::durable);
    cluster = Cluster{local->address(), local->token().hex()};
  }
  if (int number = interrupted(set); number != 0) return 128 + number;
  std::uint64_t recorded = 0;  // before
  if (!options.timeline.empty()) {
    ::setenv("TROUPE_TIMELINE", "1", 1);
    ::setenv("TROUPE_TOKEN", cluster->token_hex.c_str(), 1);
    HeadClient client(cluster->address);
    recorded = end_of_timeline(client);
  }
  pid_t program = start_program(options, path, *cluster);
  int status = attend(signals.get(), lifeline.get(), program, [&](pid_t pid, int how) {
    return !local || !local->ended(pid, how) || local->can_go_on();
  });
  kill_children_except(local ? local->pids() : std::vector<pid_t>());
  if (options.timeline.empty()) return shell_status(status);
  try {
    HeadClient client(cluster->address);
    write_timeline(client, options.timeline, 0, recorded);
  } catch (const std::exception& failure) {
    std::fprintf(stderr, "troupe run: cannot write the timeline: %s\n", failure.what());
    if (status == 0) return kFailed;
  }
  return shell_status(status);
}

int run(Options options, const App& app) {
  options.program = app.remaining();
  if (!options.program.empty() && options.program[0].rfind("-", 0) == 0) {
    std::string name = options.program[0].substr(0, options.program[0].find('='));
    throw UsageError("unknown option " + name + " before the program's name" + similar_option(app, name));
  }
  if (options.program.empty()) throw UsageError("PROGRAM is required, as in `troupe run ./my_program`");
  auto path = find_program(options.program[0]);
  if (!path) throw Failed(path.error());
  (void)options.resources.resources();  // bad ones are reported before anything starts
  auto cluster = current_cluster(options);
  // The work is done by a child, so that somebody is left to end everything if this process is killed.
  auto lifeline = open_pipe();
  if (!lifeline) throw Failed(lifeline.error());
  std::fflush(nullptr);
  SpawnOptions in_this_group;
  in_this_group.new_group = false;
  auto child = fork_process(in_this_group, "cannot start a process");
  if (!child) throw Failed(child.error());
  (*child == 0 ? lifeline->writer : lifeline->reader).reset();
  if (*child == 0) return work(options, *path, std::move(cluster), std::move(lifeline->reader));
  sigset_t set;
  UniqueFd signals = take_signals(set);
  return shell_status(attend(signals.get(), -1, *child, [](pid_t, int) { return true; }));
}

}  // namespace

Run add_run(App& app) {
  auto options = std::make_shared<Options>();
  app.prefix_command();
  set_help(app, {.arguments = "PROGRAM [ARG...]",
                 .notes = {"Options must come before PROGRAM, which receives all later arguments.",
                           "The program finds the cluster through TROUPE_HEAD and TROUPE_TOKEN.",
                           "If no cluster is running, a temporary one is started for the program.",
                           "--nodes, --forget and the resource options apply only to a temporary cluster."},
                 .examples = {"troupe run ./my_program --epochs 10",
                              "troupe run --local --nodes 2 --cpus 4 ./my_program"}});
  add_head_option(app, options->head);
  auto* nodes =
      add_integer(app, options->nodes, {"--nodes", "N", "number of nodes in the temporary cluster"}, 1, 1000);
  app.add_flag("--local", options->local, "start a temporary cluster even if a cluster is running");
  app.add_flag(
      "--forget", options->forgets,
      "start a temporary cluster without the durable actors of earlier runs, and keep none of its own");
  add_value(app, options->timeline,
            {"--timeline", "FILE", "output file for a timeline trace of the program", "no trace"});
  options->resources.add_to(app);
  return [options, nodes, &app] {
    options->nodes_given = nodes->count() > 0;
    return run(*options, app);
  };
}

}  // namespace troupe::tools
