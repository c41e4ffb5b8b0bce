// troupe down
#include <fmt/core.h>

#include <algorithm>
#include <cstdio>

#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"

namespace troupe::tools {
namespace {

struct Options {
  std::optional<std::string> head;
  bool forget = false, head_only = false;
};

// Other commands follow a head to its successor. Who ends the head at an address means that one.
void expect_no_successor(const std::string& head) {
  auto found = find_cluster(head);
  if (!found || std::ssize(found->addresses) <= std::count(head.begin(), head.end(), ',') + 1) return;
  std::string now = found->addresses.back().text();
  throw Failed(
      fmt::format("the head at {0} was replaced by the head at {1}: use --head {1} to shut that down; if the "
                  "old head is still running, kill its process",
                  head, now));
}

kj::Promise<void> ask(HeadClient& client, const Options& options) {
  if (options.head_only) return client.admin().leaveRequest().send().ignoreResult();
  auto request = client.admin().shutdownRequest();
  request.setForget(options.forget);
  return request.send().ignoreResult();
}

int down(const Options& options) {
  if (options.head) expect_no_successor(*options.head);
  HeadClient client(options.head);
  try {
    client.wait(ask(client, options).then([] { return true; }));
  } catch (const HeadFailed&) {
    if (!client.wait_for_end(0 * kj::SECONDS)) throw;
  }
  while (!client.wait_for_end(20 * kj::SECONDS)) {
    std::fputs(
        "waiting for the head to exit; it first stops the jobs of autoscaled nodes and copies their files, "
        "and "
        "its log names any obstacle\n",
        stderr);
  }
  std::puts(options.head_only ? "the head has shut down; nodes and drivers are waiting for the next head"
                              : "the cluster has shut down");
  return kOk;
}

}  // namespace

Run add_down(App& app) {
  auto options = std::make_shared<Options>();
  add_head_option(app, options->head);
  auto* forget = app.add_flag("--forget", options->forget,
                              "delete all durable actors, which are otherwise kept for a cluster that "
                              "starts with the same state");
  app.add_flag("--head-only", options->head_only,
               "shut down only the head, for a planned restart; nodes and drivers keep running")
      ->excludes(forget);
  set_help(app, {.examples = {"troupe down", "troupe down --head-only"}});
  return [options] { return down(*options); };
}

}  // namespace troupe::tools
