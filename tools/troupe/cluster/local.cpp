// troupe local
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "core/os/fd.h"
#include "core/os/process_tree.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/cluster/local_cluster.h"
#include "tools/troupe/cluster/resource_options.h"

namespace troupe::tools {
namespace {

// Waits until standard input closes, a termination signal arrives, or the cluster fails.
int wait_until_released(LocalCluster& cluster, ProcessWatcher& watcher) {
  for (;;) {
    pollfd waits[2] = {{watcher.descriptor(), POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
    if (::poll(waits, 2, -1) < 0 && errno != EINTR) return kFailed;
    ProcessEvents events = watcher.take_events();
    bool has_failed = false;
    for (const ChildExit& exit : events.exits)
      has_failed |= cluster.ended(exit.pid, exit.wait_status) && !cluster.can_go_on();
    if (events.is_terminated || has_failed) return events.is_terminated ? kOk : kFailed;
    char bytes[512];
    if (waits[1].revents != 0 && ::read(STDIN_FILENO, bytes, sizeof bytes) <= 0) return kOk;
  }
}

int run_local_cluster(int nodes, const ResourceOptions& resources, LocalCluster::State state) {
  (void)resources.resources();  // Reports invalid resources before anything starts.
  become_subreaper();
  ProcessWatcher watcher({SIGINT, SIGTERM, SIGHUP});
  ::signal(SIGPIPE, SIG_IGN);  // The cleanup must run even if the parent process has exited.
  LocalCluster cluster(nodes, resources.arguments(), state);
  std::printf("TROUPE_HEAD=%s\nTROUPE_TOKEN=%s\n", cluster.address().c_str(), cluster.token().hex().c_str());
  std::fflush(stdout);
  return wait_until_released(cluster, watcher);
}

}  // namespace

Run add_local(App& app) {
  auto nodes = std::make_shared<int>(1);
  auto resources = std::make_shared<ResourceOptions>();
  set_help(app, {.notes = {"The command prints TROUPE_HEAD and TROUPE_TOKEN for the new cluster.",
                           "The cluster shuts down when the command's standard input is closed."},
                 .examples = {"troupe local --nodes 2 --cpus 4"}});
  add_integer(app, *nodes, {"--nodes", "N", "number of nodes"}, 1, 1000);
  resources->add_to(app);
  auto is_current = std::make_shared<bool>(false);
  app.add_flag("--current", *is_current,
               "let other commands of this user find the cluster, and keep its state");
  auto refuses_durable = std::make_shared<bool>(false);
  app.add_flag(
      "--no-durable", *refuses_durable,
      "leave the kept durable actors to other programs, and refuse new ones that would have to be kept");
  return [nodes, resources, is_current, refuses_durable] {
    using enum LocalCluster::State;
    return run_local_cluster(*nodes, *resources,
                             *is_current        ? current
                             : *refuses_durable ? refused
                                                : durable);
  };
}

}  // namespace troupe::tools
