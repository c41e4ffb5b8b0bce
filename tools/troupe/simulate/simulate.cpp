// troupe simulate: a trace of jobs under the scheduler's policies, in simulated time.
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <nlohmann/json.hpp>

#include "actors/support/checked.h"
#include "core/os/files.h"
#include "tools/client/table.h"
#include "tools/config/queue_file.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/command.h"
#include "tools/troupe/simulate/chart.h"

namespace troupe::tools {
namespace {

struct SimulateOptions {
  std::string cluster, trace, chart;
  std::vector<std::string> policies{"fair"};
  std::optional<std::chrono::milliseconds> grace_period, topology_wait;
  bool json = false, ignores_topology = false;
};

const std::map<std::string, gcs::Policy> kPolicies = {{"fifo", gcs::Policy::fifo},
                                                      {"backfill", gcs::Policy::backfill},
                                                      {"fair", gcs::Policy::fair},
                                                      {"shortest", gcs::Policy::shortest},
                                                      {"attained", gcs::Policy::attained}};

double seconds(double milliseconds) { return milliseconds / 1000; }

std::string in_seconds(double milliseconds) {
  char text[32];
  std::snprintf(text, sizeof text, "%.0f s", seconds(milliseconds));
  return text;
}

std::size_t count_ended(const gcs::Replay& replay) {
  return static_cast<std::size_t>(std::count_if(replay.jobs.begin(), replay.jobs.end(),
                                                [](const gcs::ReplayedJob& job) { return job.ended >= 0; }));
}

nlohmann::json to_json(const std::string& policy, const gcs::Replay& replay,
                       const std::vector<gcs::TraceJob>& trace) {
  nlohmann::json jobs = nlohmann::json::array();
  for (std::size_t i = 0; i < trace.size(); ++i) {
    const gcs::ReplayedJob& job = replay.jobs[i];
    nlohmann::json one{{"job_id", trace[i].name},
                       {"submit_time", seconds(static_cast<double>(job.submitted))},
                       {"preemptions", job.preempted}};
    if (job.ended >= 0) {
      one["start_time"] = seconds(static_cast<double>(job.started));
      one["end_time"] = seconds(static_cast<double>(job.ended));
    } else {
      one["reason"] = job.reason;
    }
    jobs.push_back(std::move(one));
  }
  auto part = [&](double which) { return seconds(static_cast<double>(replay.percentile(which))); };
  return {{"policy", policy},
          {"ended", count_ended(replay)},
          {"average_completion_s", seconds(replay.average())},
          {"completion_s", {{"p50", part(0.5)}, {"p90", part(0.9)}, {"p99", part(0.99)}}},
          {"makespan_s", seconds(static_cast<double>(replay.makespan()))},
          {"utilisation", replay.utilization()},
          {"preemptions", replay.preemptions},
          {"multi_node_starts", replay.multi_node_starts},
          {"split_starts", replay.split_starts},
          {"jobs", std::move(jobs)}};
}

void print_rest(const gcs::Replay& replay, const std::vector<gcs::TraceJob>& trace) {
  std::size_t rest = trace.size() - count_ended(replay);
  if (rest == 0) return;
  for (std::size_t i = 0; i < trace.size(); ++i) {
    if (replay.jobs[i].ended >= 0) continue;
    std::printf("%zu of %zu jobs never ran; the first is job %s: %s\n", rest, trace.size(),
                trace[i].name.c_str(), replay.jobs[i].reason.c_str());
    return;
  }
}

int simulate(const SimulateOptions& options) {
  ClusterPlan cluster = read_cluster(options.cluster);
  auto trace = gcs::read_trace(checked(read_file(options.trace)), options.trace);
  if (!trace) throw Failed(trace.error());
  std::vector<gcs::Replay> replays;
  Table table({"POLICY", "AVERAGE", "MEDIAN", "P90", "P99", "MAKESPAN", "UTILIZATION", "PREEMPTIONS"});
  for (const std::string& policy : options.policies) {
    gcs::ReplaySettings settings{kPolicies.at(policy), cluster.queues, cluster.nodes,
                                 options.grace_period ? options.grace_period->count() : 0};
    settings.ignores_topology = options.ignores_topology;
    settings.topology_wait = options.topology_wait ? options.topology_wait->count() : 0;
    const auto& replay = replays.emplace_back(gcs::replay(*trace, settings));
    if (options.json) std::printf("%s\n", to_json(policy, replay, *trace).dump().c_str());
    auto part = [&](double which) { return in_seconds(static_cast<double>(replay.percentile(which))); };
    table.add({policy, in_seconds(replay.average()), part(0.5), part(0.9), part(0.99),
               in_seconds(static_cast<double>(replay.makespan())),
               std::to_string(std::lround(replay.utilization() * 100)) + " %",
               std::to_string(replay.preemptions)});
  }
  if (!options.json) {
    std::printf("%s", table.text().c_str());
    for (std::size_t i = 0; i < replays.size(); ++i) {
      if (replays[i].multi_node_starts > 0)
        std::printf("%s: %zu of %zu starts on several nodes spanned more racks than needed\n",
                    options.policies[i].c_str(), replays[i].split_starts, replays[i].multi_node_starts);
    }
    print_rest(replays.front(), *trace);
  }
  if (!trace->empty() && count_ended(replays.front()) == 0) return kFailed;
  if (!options.chart.empty()) {
    std::vector<Panel> panels;
    panels.reserve(replays.size());
    for (std::size_t i = 0; i < replays.size(); ++i) panels.push_back({options.policies[i], &replays[i]});
    bool gpus = std::any_of(cluster.nodes.begin(), cluster.nodes.end(),
                            [](const Resources& node) { return node.units("gpu") > 0; });
    std::ofstream out(options.chart);
    if (!(out << draw_replays(panels, gpus ? "GPUs" : "CPUs") << std::flush))
      throw Failed("cannot write " + options.chart + ": " + std::strerror(errno));
  }
  return kOk;
}

}  // namespace

Run add_simulate(App& app) {
  auto options = std::make_shared<SimulateOptions>();
  add_value(app, options->cluster,
            {"--cluster", "FILE", "YAML file with the nodes and, optionally, the queues"})
      ->required();
  add_value(app, options->trace, {"--trace", "FILE", "CSV file with one row per job"})->required();
  std::vector<std::string> names;
  names.reserve(std::size(kPolicies));
  for (const auto& [name, policy] : kPolicies) names.push_back(name);
  limit_to(
      add_value(app, options->policies, {"--policy", "POLICY...", "scheduling policies to compare", "fair"}),
      names)
      ->expected(1, static_cast<int>(names.size()));
  add_duration(app, options->grace_period,
               {"--grace-period", "DURATION", "time for which a preempted job keeps its resources", "0s"},
               {.max = std::chrono::seconds(1'000'000'000), .plain_number_unit = std::chrono::seconds(1)});
  add_duration(app, options->topology_wait,
               {"--topology-wait", "DURATION",
                "time for which a job that is next in line waits for the fewest racks", "0s"},
               {.max = std::chrono::seconds(1'000'000'000)});
  app.add_flag("--ignore-topology", options->ignores_topology,
               "place jobs without regard to racks, for comparison")
      ->excludes("--topology-wait");
  add_value(app, options->chart, {"--svg", "FILE", "output file for a chart of the load", "no chart"});
  app.add_flag("--json", options->json, "print one JSON object per policy, including every job");
  set_help(app,
           {.notes = {"A minimal cluster file is `nodes: [{count: 4, gpus: 8, cpus: 96}]`.",
                      "Add `rack_size: 16` to such an entry to divide its nodes into racks.",
                      "The trace needs the columns job_id, num_gpu, submit_time and duration.",
                      "The columns num_cpu, queue, priority and estimate are optional.",
                      "Times in the trace are in seconds."},
            .examples = {"troupe simulate --cluster cluster.yaml --trace trace.csv --policy fair fifo"}});
  return [options] { return simulate(*options); };
}

}  // namespace troupe::tools
