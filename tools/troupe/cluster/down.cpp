// troupe down
#include <algorithm>
#include <cstdio>

#include "tools/troupe/client/head_client.h"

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
  throw Failed("the head at " + head + " was replaced by the one at " + now +
               ": name that to end it; if the old one still runs, kill its process");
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
  } catch (const Failed&) {
    if (!client.wait_for_end(0 * kj::SECONDS)) throw;
  }
  if (!client.wait_for_end(20 * kj::SECONDS))
    throw Failed("the head was told to end but still runs after 20 s");
  std::puts(options.head_only ? "the head has ended; nodes and programs wait for the next one"
                              : "the cluster has ended");
  return kOk;
}

}  // namespace

Run add_down(CLI::App& app) {
  auto options = std::make_shared<Options>();
  add_head_option(app, options->head);
  auto* forget = app.add_flag("--forget", options->forget,
                              "end detached durable actors for good; else they are there again when the "
                              "cluster is started on the same state");
  app.add_flag("--head-only", options->head_only,
               "end the head alone, for a planned restart: nodes and programs go on and wait for it")
      ->excludes(forget);
  return [options] { return down(*options); };
}

}  // namespace troupe::tools
