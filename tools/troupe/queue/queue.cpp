// troupe queue list, set
#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "actors/jobs/queries.h"
#include "actors/support/checked.h"
#include "core/text/strings.h"
#include "gcs/head/wire.h"
#include "gcs/jobs/records.h"
#include "tools/client/queue_table.h"
#include "tools/client/table.h"
#include "tools/client/views.h"
#include "tools/config/queue_file.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"

namespace troupe::tools {
namespace {

using nlohmann::ordered_json;

struct QueueOptions {
  std::optional<std::string> head;
  std::string file;
  bool json = false;
};

int list(const QueueOptions& options) {
  HeadClient client(options.head);
  auto answer = client.wait(client.admin().queuesRequest().send());
  if (options.json) {
    for (auto view : answer.getQueues()) {
      ordered_json line = {{"queue", view.getQueue().getName().cStr()},
                           {"parent", view.getQueue().getParent().cStr()},
                           {"weight", view.getQueue().getWeight()},
                           {"waiting", view.getWaiting()},
                           {"running", view.getRunning()},
                           {"share", view.getShare()}};
      line["nodes"] = read_texts(view.getNodes());
      line["node_names"] = read_texts(view.getQueue().getNodeNames());
      line["labels"] = read_texts(view.getQueue().getNodeLabels());
      line.update(ordered_json(queue_bounds(view.getQueue())));
      std::printf("%s\n", text::dump_json(line).c_str());
    }
    return kOk;
  }
  std::fputs(show_queues(answer, jobs::count_waiting_jobs(client)).c_str(), stdout);
  return kOk;
}

void send(HeadClient& client, const gcs::QueueTree& tree) {
  auto request = client.admin().setQueuesRequest();
  request.setHalfLifeMs(tree.half_life);
  auto queues = request.initQueues(static_cast<unsigned>(tree.queues.size()));
  for (unsigned i = 0; i < queues.size(); ++i) gcs::write(queues[i], tree.queues[i]);
  client.wait(request.send());
}

std::vector<std::string> find_removed_queues(wire::Admin::QueuesResults::Reader current,
                                             const gcs::QueueTree& tree) {
  std::vector<std::string> removed;
  for (auto view : current.getQueues()) {
    std::string name = view.getQueue().getName();
    if (name != gcs::kDefaultQueue && std::ranges::count(tree.queues, name, &gcs::Queue::name) == 0)
      removed.push_back(name);
  }
  return removed;
}

void warn_about_remaining_jobs(HeadClient& client, const std::string& queue) {
  std::size_t count =
      jobs::count_jobs(client, {.states = {JobState::waiting, JobState::running}, .queue = queue});
  if (count == 0) return;
  fmt::print(
      stderr,
      "warning: the removed queue {0} has {1}, to which the settings of the default queue now apply; see "
      "`troupe job list --queue {0}`\n",
      queue, count_of(count, "unfinished job", "unfinished jobs"));
}

void warn_about_remaining_gangs(wire::Admin::QueuesResults::Reader current, const std::string& queue) {
  std::size_t count = 0;
  for (auto gang : current.getGangs()) {
    bool is_of_job = gcs::job_of_gang({gang.getSpec().getGang()}).value != 0;
    if (!gang.getRemoved() && !is_of_job && gang.getSpec().getQueue() == queue.c_str()) ++count;
  }
  if (count == 0) return;
  fmt::print(stderr,
             "warning: the removed queue {} has {}, to which the settings of the default queue now apply\n",
             queue, count_of(count, "gang", "gangs"));
}

void replace_queues(const QueueOptions& options, const gcs::QueueTree& tree) {
  HeadClient client(options.head);
  auto before = client.wait(client.admin().queuesRequest().send());
  send(client, tree);
  auto current = client.wait(client.admin().queuesRequest().send());
  for (const std::string& queue : find_removed_queues(before, tree)) {
    warn_about_remaining_jobs(client, queue);
    warn_about_remaining_gangs(current, queue);
  }
}

int set_queues(const QueueOptions& options) {
  replace_queues(options, read_queues(options.file));
  return list(options);
}

template <int (*F)(const QueueOptions&)>
Run add_one(App& app) {
  auto options = std::make_shared<QueueOptions>();
  add_head_option(app, options->head);
  if (F == set_queues) {
    app.add_option(
           "FILE", options->file,
           "YAML file that defines all queues, with their nodes, weights, quotas, limits and time limits")
        ->required();
    set_help(app, {.examples = {"troupe queue set queues.yaml"}});
  } else {
    app.add_flag("--json", options->json, "print one JSON object per queue");
    set_help(app, {.examples = {"troupe queue list"}});
  }
  return [options] { return F(*options); };
}

}  // namespace

Run add_queue(App& app) {
  constexpr Command kCommands[] = {
      {"list", "list the queues, their shares and limits, and the reasons why jobs are waiting",
       add_one<list>},
      {"set", "replace the cluster's queues with those in a file", add_one<set_queues>},
  };
  set_help(app, {.examples = {"troupe queue set queues.yaml", "troupe queue list"}});
  return add_command_group(app, kCommands);
}

}  // namespace troupe::tools
