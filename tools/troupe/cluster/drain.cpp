// troupe drain NODE
#include <fmt/core.h>

#include <chrono>
#include <cstdio>
#include <thread>
#include <utility>

#include "actors/jobs/queries.h"
#include "core/cluster/vacancy.h"
#include "tools/client/table.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"

namespace troupe::tools {
namespace {

struct DrainOptions {
  std::optional<std::string> head;
  std::string node;
  std::string reason;
  std::optional<std::chrono::milliseconds> in;
  bool undo = false;
};

// Returns the number of actors on the node, or nothing if the node has left.
std::optional<unsigned> actors_on(HeadClient& client, const std::string& name) {
  auto answer = client.wait(client.admin().nodesRequest().send());
  for (auto node : answer.getNodes())
    if (node.getAlive() && node.getName() == name.c_str()) return node.getActors();
  return std::nullopt;
}

capnp::Response<wire::Admin::VacateResults> ask_to_vacate(HeadClient& client, const std::string& name) {
  auto request = client.admin().vacateRequest();
  request.setNode(name);
  return client.wait(request.send());
}

// Returns what remains on the node, or nothing. The wait ends when no object has moved for a while.
std::optional<std::string> move_objects(HeadClient& client, const std::string& node) {
  using Clock = std::chrono::steady_clock;
  constexpr std::chrono::seconds kStall{60};
  constexpr std::chrono::seconds kReleaseTime{3};  // The references of killed processes expire by then.
  auto begin = Clock::now();
  auto progress = begin;
  for (std::uint64_t before = 0; actors_on(client, node);
       std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    auto reply = ask_to_vacate(client, node);
    Vacancy vacancy{reply.getLeft(), reply.getHeld()};
    auto now = Clock::now();
    if (vacancy.left == 0 && vacancy.held == 0) break;
    if (vacancy.left == 0 && now - begin >= kReleaseTime)
      return fmt::format("programs on its machine still use {} of its store",
                         count_of(vacancy.held, "object", "objects"));
    if (before == 0 && vacancy.left > 0)
      std::fprintf(stderr, "moving %s from %s\n", count_of(vacancy.left, "object", "objects").c_str(),
                   node.c_str());
    if (std::exchange(before, vacancy.left) != vacancy.left) progress = now;
    if (now - progress > kStall) {
      throw Failed(
          fmt::format("node {} still has the only copy of {}; the other nodes may lack disk space, which "
                      "`troupe memory` shows",
                      node, count_of(vacancy.left, "object", "objects")));
    }
  }
  return std::nullopt;
}

// The head moves the journals by itself. The wait ends when none has moved for a while.
void wait_for_journals(HeadClient& client, const std::string& node) {
  constexpr std::chrono::minutes kStall{2};
  auto progress = std::chrono::steady_clock::now();
  for (std::uint64_t before = 0;; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    auto reply = ask_to_vacate(client, node);
    if (reply.getJournals() == 0) return;
    std::string journals = count_of(reply.getJournals(), "durable actor", "durable actors");
    auto now = std::chrono::steady_clock::now();
    if (before == 0)
      std::fprintf(stderr, "moving the journals of %s from %s\n", journals.c_str(), node.c_str());
    if (std::exchange(before, reply.getJournals()) != reply.getJournals()) progress = now;
    if (now - progress < kStall) continue;
    throw Failed(
        fmt::format("node {0} still has the only copy of the state of {1}{2}{3}. Such actors do not run "
                    "until their journals have moved, or until `troupe drain {0} --undo`",
                    node, journals, reply.hasJournalProblem() ? "; " : "", reply.getJournalProblem().cStr()));
  }
}

int drain(const DrainOptions& options) {
  if (options.undo && !options.reason.empty()) throw UsageError("--reason cannot be combined with --undo");
  std::int64_t notice = options.in ? options.in->count() : -1;
  HeadClient client(options.head);
  auto request = client.admin().drainRequest();
  request.setNode(options.node);
  request.setOn(!options.undo);
  request.setNoticeMs(notice);
  request.setReason(options.reason);
  client.wait(request.send());
  const char* node = options.node.c_str();
  if (options.undo || notice < 0) {
    std::printf("node %s accepts %s\n", node, options.undo ? "new work again" : "no new work");
    return kOk;
  }
  // Processes that are killed at the end of the grace period need some more time to exit.
  constexpr std::chrono::seconds kExitMargin{30};
  auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(notice) + kExitMargin;
  std::string before;
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    auto left = actors_on(client, options.node);
    if (!left) break;
    std::size_t jobs =
        jobs::count_jobs(client, {.states = {JobState::running, JobState::stopping}, .node = options.node});
    if (*left == 0 && jobs == 0) break;
    std::string remaining = jobs > 0 ? fmt::format("{} still running", count_of(jobs, "job is", "jobs are"))
                                     : fmt::format("{} actors or placement groups remain", *left);
    if (before != remaining) std::fprintf(stderr, "%s on %s\n", remaining.c_str(), node);
    before = remaining;
    if (std::chrono::steady_clock::now() > end)
      throw Failed(
          fmt::format("node {0} is not empty after the deadline; see `troupe list actors --node {0}` and "
                      "`troupe job list --active --node {0}`",
                      options.node));
  }
  std::optional<std::string> remainder = move_objects(client, options.node);
  wait_for_journals(client, options.node);
  if (remainder)
    std::printf("node %s has no work and accepts no new work, but %s; stopping it loses them\n", node,
                remainder->c_str());
  else
    std::printf("node %s is empty and accepts no new work\n", node);
  return kOk;
}

}  // namespace

Run add_drain(App& app) {
  auto options = std::make_shared<DrainOptions>();
  app.add_option("NODE", options->node, "name of the node")->required();
  add_duration(app, options->in,
               {"--in", "DURATION",
                "deadline for evicting the node's actors and jobs, which restart on other nodes if they can",
                "no eviction"});
  add_value(app, options->reason, {"--reason", "REASON", "reason, which the list of nodes shows", "none"});
  app.add_flag("--undo", options->undo,
               "schedule new work on the node again, and return it and its GPUs to service");
  set_help(app,
           {.examples = {"troupe drain gpu-3 --in 30s --reason 'new fan'", "troupe drain gpu-3 --undo"}});
  add_head_option(app, options->head);
  return [options] { return drain(*options); };
}

}  // namespace troupe::tools
