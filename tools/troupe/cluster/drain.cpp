// troupe drain NODE
#include <chrono>
#include <cstdio>
#include <thread>

#include "tools/troupe/cli/duration_option.h"
#include "tools/troupe/client/head_client.h"

namespace troupe::tools {
namespace {

struct Options {
  std::optional<std::string> head;
  std::string node, in;
  bool undo = false;
};

// Of the actors there; none: the node has gone.
std::optional<unsigned> actors_on(HeadClient& client, const std::string& name) {
  auto answer = client.wait(client.admin().nodesRequest().send());
  for (auto node : answer.getNodes())
    if (node.getAlive() && node.getName() == name.c_str()) return node.getActors();
  return std::nullopt;
}

int drain(const Options& options) {
  std::int64_t notice = options.in.empty() ? -1 : duration_of("--in", options.in).count();
  HeadClient client(options.head);
  auto request = client.admin().drainRequest();
  request.setNode(options.node);
  request.setOn(!options.undo);
  request.setNoticeMs(notice);
  client.wait(request.send());
  const char* node = options.node.c_str();
  if (options.undo || notice < 0) {
    std::printf("node %s takes %s\n", node, options.undo ? "actors again" : "nothing new");
    return kOk;
  }
  // What is ended at the last moment needs a little longer to be gone.
  constexpr std::chrono::seconds kLast{30};
  auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(notice) + kLast;
  std::optional<unsigned> before;
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    auto left = actors_on(client, options.node);
    if (!left || *left == 0) break;
    if (before != left) std::fprintf(stderr, "%u actors or gangs are left on %s\n", *left, node);
    before = left;
    if (std::chrono::steady_clock::now() > end)
      throw Failed("what runs on node " + options.node + " does not end: `troupe list actors` shows it");
  }
  std::printf("node %s is empty, and takes nothing new\n", node);
  return kOk;
}

}  // namespace

Run add_drain(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("node", options->node, "its name")->required();
  app.add_option(
      "--in", options->in,
      "what runs there leaves within this time, such as 30s, and goes on elsewhere if it may; else it stays");
  app.add_flag("--undo", options->undo, "the node takes actors again");
  add_head_option(app, options->head);
  return [options] { return drain(*options); };
}

}  // namespace troupe::tools
