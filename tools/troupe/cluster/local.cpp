// troupe local
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "core/os/fd.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/cluster/local_cluster.h"
#include "tools/troupe/cluster/resource_options.h"

namespace troupe::tools {
namespace {

// Until the input ends, a signal asks for the end, or the cluster can do no more.
int wait_until_released(LocalCluster& cluster, int signals) {
  for (;;) {
    pollfd waits[2] = {{signals, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
    if (::poll(waits, 2, -1) < 0 && errno != EINTR) return kFailed;
    signalfd_siginfo info;
    while (::read(signals, &info, sizeof info) == sizeof info) {
      if (info.ssi_signo != SIGCHLD) return kOk;
    }
    int status = 0;
    for (pid_t pid; (pid = ::waitpid(-1, &status, WNOHANG)) > 0;) {
      if (cluster.ended(pid, status) && !cluster.can_go_on()) return kFailed;
    }
    char bytes[512];
    if (waits[1].revents != 0 && ::read(STDIN_FILENO, bytes, sizeof bytes) <= 0) return kOk;
  }
}

int run_local_cluster(int nodes, const ResourceOptions& resources) {
  (void)resources.resources();  // bad ones are reported before anything starts
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  sigset_t set;
  sigemptyset(&set);
  for (int number : {SIGCHLD, SIGINT, SIGTERM, SIGHUP}) sigaddset(&set, number);
  ::sigprocmask(SIG_BLOCK, &set, nullptr);
  ::signal(SIGPIPE, SIG_IGN);  // whoever started this may be gone: then there is something to tidy up
  UniqueFd signals(::signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK));
  LocalCluster cluster(nodes, resources.arguments());
  std::printf("TROUPE_HEAD=%s\nTROUPE_TOKEN=%s\n", cluster.address().c_str(), cluster.token().hex().c_str());
  std::fflush(stdout);
  return wait_until_released(cluster, signals.get());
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
  return [nodes, resources] { return run_local_cluster(*nodes, *resources); };
}

}  // namespace troupe::tools
