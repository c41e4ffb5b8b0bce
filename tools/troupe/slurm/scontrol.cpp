// scontrol
#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <csignal>
#include <map>

#include "core/os/process.h"
#include "core/text/strings.h"
#include "gcs/jobs/admission.h"
#include "runtime/slurm/hostlist.h"
#include "tools/troupe/slurm/columns.h"
#include "tools/troupe/slurm/commands.h"
#include "tools/troupe/slurm/job_listing.h"
#include "tools/troupe/slurm/node_listing.h"

namespace troupe::tools::slurm_commands {
namespace {

constexpr SlurmOption kScontrolOptions[] = {
    {"--all", 'a', none},      {"--clusters", 'M'},    {"--details", 'd', none},
    {"--oneliner", 'o', none}, {"--quiet", 'Q', none},
};
constexpr const char* kScontrolForms =
    "show job|node|partition|config|hostnames|hostlist, requeue, hold, release, update or ping";

// Each string is a line of KEY=VALUE pairs.
using Record = std::vector<std::string>;

Record job_record(const JobLine& row) {
  const JobSpec& spec = row.spec();
  bool is_range = row.indexes.size() > 1;
  std::string array = row.indexes.empty() ? ""
                                          : fmt::format(" ArrayJobId={} ArrayTaskId={}", row.job->submission,
                                                        row.array_indexes());
  Record record = {
      fmt::format("JobId={}{} JobName={}", is_range ? row.job->submission : row.job->id, array, spec.name),
      fmt::format("UserId={} Priority={}", row.user(), spec.priority),
      fmt::format("JobState={} Reason={} Dependency={}", state_of(*row.job).name, row.reason(),
                  or_null(row.dependencies())),
      fmt::format("Requeue={:d} Restarts={} BatchFlag={:d} ExitCode={}", !spec.no_requeue, row.restarts(),
                  !spec.interactive, row.exit_code()),
      fmt::format("RunTime={} TimeLimit={}", long_duration(row.elapsed()),
                  spec.time_limit == 0 ? "UNLIMITED" : long_duration(spec.time_limit)),
      "SubmitTime=" + date_and_time(row.job->submitted_ms, "Unknown"),
      fmt::format("StartTime={} EndTime={}", date_and_time(row.start(), "Unknown"),
                  date_and_time(row.expected_end(), "Unknown")),
      "Partition=" + spec.queue,
      "ExcNodeList=" + or_null(slurm::compress_hostlist(spec.excluded_nodes)),
      "NodeList=" + row.nodes(),
      fmt::format("NumNodes={} NumCPUs={}", spec.nodes, row.cpus()),
      "TRES=" + trackable_resources(spec.resources, spec.nodes),
      "Command=" + or_null(row.command()),
      "WorkDir=" + row.workdir(),
      "StdErr=" + row.output_file(true),
      "StdOut=" + row.output_file(false)};
  if (row.attempt() != nullptr) record.push_back("BatchHost=" + row.attempt()->nodes.front());
  if (!spec.comment.empty()) record.push_back("Comment=" + spec.comment);
  return record;
}

std::string node_resources(std::int64_t cpus, std::int64_t memory, std::int64_t gpus) {
  return fmt::format("cpu={},mem={}M{}", cpus, memory, gpus == 0 ? "" : fmt::format(",gres/gpu={}", gpus));
}

Record node_record(const SlurmNode& node, const SlurmCluster& cluster) {
  constexpr const char* kStates[] = {"DOWN", "MIXED+DRAIN", "IDLE+DRAIN", "MIXED", "ALLOCATED", "IDLE"};
  std::vector<std::string> partitions;
  for (const Partition& partition : cluster.partitions)
    if (std::ranges::binary_search(partition.nodes, node.name, {}, &SlurmNode::name))
      partitions.push_back(partition.name);
  Record record = {"NodeName=" + node.name,
                   fmt::format("CPUAlloc={} CPUTot={}", node.used_cpus, node.cpus),
                   "AvailableFeatures=" + or_null(node.features),
                   "Gres=" + or_null(node.gpus == 0 ? "" : fmt::format("gpu:{}", node.gpus)),
                   fmt::format("NodeAddr={} NodeHostName={}", node.address, node.name),
                   fmt::format("RealMemory={} AllocMem={}", node.memory, node.used_memory),
                   fmt::format("State={}", kStates[static_cast<std::size_t>(node.state)]),
                   fmt::format("Partitions={}", fmt::join(partitions, ",")),
                   "CfgTRES=" + node_resources(node.cpus, node.memory, node.gpus),
                   "AllocTRES=" + node_resources(node.used_cpus, node.used_memory, node.used_gpus)};
  if (!node.reason.empty()) record.push_back("Reason=" + node.reason);
  return record;
}

Record partition_record(const Partition& partition) {
  SlurmNode sum;
  for (const SlurmNode& node : partition.nodes) {
    sum.cpus += node.cpus;
    sum.memory += node.memory;
    sum.gpus += node.gpus;
  }
  return {"PartitionName=" + partition.name,
          fmt::format("Default={}", partition.is_default ? "YES" : "NO"),
          "DefaultTime=" + (partition.default_time == 0 ? "NONE" : long_duration(partition.default_time)),
          "MaxNodes=UNLIMITED MaxTime=" +
              (partition.max_time == 0 ? "UNLIMITED" : long_duration(partition.max_time)),
          "Nodes=" + or_null(hostlist_of(partition.nodes)),
          fmt::format("State=UP TotalCPUs={} TotalNodes={}", sum.cpus, partition.nodes.size()),
          "TRES=" + node_resources(sum.cpus, sum.memory, sum.gpus)};
}

std::vector<jobs::BatchJob> find_named_jobs(jobs::JobSession& session, const Words& lists) {
  JobQuery query;
  for (const std::string& list : lists)
    for (const std::string& id : split_list(list)) query.ids.push_back(id);
  if (query.ids.empty()) throw_invalid("expected a job ID, got nothing");
  FoundJobs found = find_jobs(session, query);
  if (!found.unknown_ids.empty()) throw Failed("Invalid job id specified: " + found.unknown_ids.front());
  return std::move(found.jobs);
}

std::vector<Record> find_records(const std::string& kind, const std::string& name) {
  jobs::JobSession session = open_session();
  std::vector<Record> records;
  if (kind == "job") {
    std::vector<jobs::BatchJob> found =
        name.empty() ? find_jobs(session, {.only_unfinished = true}).jobs : find_named_jobs(session, {name});
    for (const JobLine& row : make_lines(found, true)) records.push_back(job_record(row));
    return records;
  }
  const SlurmCluster cluster = describe_cluster(session);
  auto add_named = [&](const auto& all, const auto& describe) {
    const std::vector<std::string> names = checked(slurm::expand_hostlist(name));
    for (const auto& one : all)
      if (names.empty() || std::ranges::count(names, one.name) > 0) records.push_back(describe(one));
    if (records.size() < names.size())
      throw Failed(fmt::format("{} {} not found; see sinfo", kind, text::one_line(name)));
  };
  if (kind == "node")
    add_named(cluster.nodes, [&](const SlurmNode& node) { return node_record(node, cluster); });
  else
    add_named(cluster.partitions, partition_record);
  return records;
}

// Returns whether the words are a supported form.
bool show(const Words& words, bool is_one_line) {
  if (words.empty() || words.size() > 2) return false;
  std::string kind = text::lowercase(words[0].substr(0, words[0].find('=')));
  std::string name =
      words.size() == 2 ? words[1] : words[0].substr(std::min(words[0].size(), kind.size() + 1));
  if (text::is_one_of(kind, {"hostname", "hostnames", "hostlist", "hostlistsorted"})) {
    Words names =
        checked(slurm::expand_hostlist(words.size() == 2 ? name : environment_value("SLURM_JOB_NODELIST")));
    if (kind == "hostlistsorted") std::ranges::sort(names);
    if (kind.starts_with("hostlist")) names = {slurm::compress_hostlist(names)};
    for (const std::string& host : names) fmt::print("{}\n", host);
    return true;
  }
  if (kind == "config") {
    fmt::print("{:<23} = {}\n{:<23} = {}\n{:<23} = {} sec\n{:<23} = {}\n", "ClusterName", kClusterName,
               "MaxArraySize", gcs::kMaxArraySize, "MinJobAge", kMinJobAgeMs / 1000, "SLURM_VERSION",
               kSlurmVersion);
    return true;
  }
  if (kind == "jobid") kind = "job";
  if (kind.ends_with('s')) kind.pop_back();
  if (!text::is_one_of(kind, {"job", "node", "partition"})) return false;
  for (Record& record : find_records(kind, name)) {
    for (std::string& line : record) line = text::one_line(line, std::string::npos);
    fmt::print("{}{}", fmt::join(record, is_one_line ? " " : "\n   "), is_one_line ? "\n" : "\n\n");
  }
  return true;
}

jobs::JobFilter filter_of(const std::vector<jobs::BatchJob>& selected) {
  jobs::JobFilter filter;
  for (const jobs::BatchJob& job : selected) filter.ids.push_back(job.id);
  return filter;
}

// For an array, it is enough that the action applies to one of its jobs.
void change_named_jobs(const std::string& action, const Words& lists) {
  jobs::JobSession session = open_session();
  std::vector<jobs::BatchJob> selected = find_named_jobs(session, lists);
  // A job that requeues itself must still see this command succeed, or it would report a failure.
  std::signal(SIGTERM, SIG_IGN);
  auto* change = action == "requeue"   ? jobs::requeue_jobs
                 : action == "release" ? jobs::release_jobs
                                       : jobs::hold_jobs;
  jobs::JobIds changed = change(session.client(), filter_of(selected));
  std::map<std::uint64_t, const jobs::BatchJob*> refused_jobs;  // By submission.
  for (const jobs::BatchJob& job : selected) refused_jobs.emplace(job.submission, &job);
  for (const jobs::BatchJob& job : selected) {
    bool needs_no_change = action == "release" ? !job.has_finished() : action != "requeue" && job.held;
    if (needs_no_change || std::ranges::binary_search(changed, job.id)) refused_jobs.erase(job.submission);
  }
  if (refused_jobs.empty()) return;
  const jobs::BatchJob& job = *refused_jobs.begin()->second;
  throw Failed(
      fmt::format("cannot {} job {}, whose state is {}{}", action, job.id, state_of(job).name,
                  action == "requeue" ? "; it must be a running batch job without --no-requeue" : ""));
}

void update_job(const std::map<std::string, std::string>& settings) {
  jobs::JobSession session = open_session();
  std::vector<jobs::BatchJob> selected = find_named_jobs(session, {settings.at("jobid")});
  jobs::JobUpdate update;
  for (const auto& [key, value] : settings) {
    if (key == "timelimit") {
      bool is_relative = value.starts_with('+') || (value.starts_with('-') && value != "-1");
      auto limit = jobs::parse_slurm_time({"TimeLimit", value.substr(is_relative ? 1 : 0)});
      std::int64_t ms = limit ? limit->count() : 0;
      std::int64_t current = selected.front().spec->time_limit;
      update.time_limit_ms = !is_relative ? ms : value.front() == '+' ? current + ms : current - ms;
      if (is_relative &&
          (current == 0 || *update.time_limit_ms <= 0 || selected.front().spec != selected.back().spec))
        GivenOption{"TimeLimit", value}.refuse(
            "an absolute limit, or a change that leaves one job a positive limit");
    } else if (key == "partition") {
      update.queue = value;
    } else if (key == "priority" || key == "nice") {
      update.priority = (key == "nice" ? -1 : 1) * jobs::parse_slurm_integer({key, value});
    } else if (key != "jobid") {
      GivenOption{"update", key}.refuse("TimeLimit, Partition, Priority or Nice after JobId");
    }
  }
  if (jobs::update_jobs(session.client(), filter_of(selected), update).empty())
    throw Failed("the job has already finished");
}

void update_nodes(std::map<std::string, std::string> settings) {
  const std::string state = text::lowercase(settings["state"]);
  if (!text::is_one_of(state, {"drain", "resume", "undrain"}))
    GivenOption{"State", state}.refuse("DRAIN, RESUME or UNDRAIN");
  for (const auto& [key, value] : settings)
    if (!text::is_one_of(key, {"nodename", "state", "reason"}))
      GivenOption{"update", key}.refuse("State or Reason after NodeName");
  jobs::JobSession session = open_session();
  for (const std::string& node : checked(slurm::expand_hostlist(settings["nodename"]))) {
    auto request = session.client().admin().drainRequest();
    request.setNode(node);
    request.setOn(state == "drain");
    request.setNoticeMs(-1);  // Running jobs stay.
    request.setReason(settings["reason"]);
    session.client().wait(request.send());
  }
}

bool update(const Words& words) {
  std::map<std::string, std::string> settings;
  for (const std::string& word : words) {
    std::size_t equals = word.find('=');
    if (equals == std::string::npos) return false;
    std::string key = text::lowercase(word.substr(0, equals));
    settings[key == "job" ? "jobid" : key == "node" ? "nodename" : key] = word.substr(equals + 1);
  }
  if (settings.size() < 2 || settings.contains("jobid") == settings.contains("nodename")) return false;
  if (settings.contains("jobid"))
    update_job(settings);
  else
    update_nodes(settings);
  return true;
}

}  // namespace

int run_scontrol(const Words& words) {
  CommandLine line(words, kScontrolOptions);
  const Words& operands = line.operands();
  const std::string action = operands.empty() ? "" : text::lowercase(operands.front());
  const Words rest(operands.begin() + (operands.empty() ? 0 : 1), operands.end());
  if ((action == "show" && show(rest, line.has("--oneliner"))) || (action == "update" && update(rest)))
    return kOk;
  if (text::is_one_of(action, {"requeue", "hold", "uhold", "release"})) {
    change_named_jobs(action, rest);
    return kOk;
  }
  if (action != "ping")
    throw_invalid("expected {}, got `{}`", kScontrolForms, text::one_line(text::quoted_command(operands)));
  jobs::JobSession session{std::optional<std::string>()};
  fmt::print("Slurmctld(primary) at {} is UP\n", kClusterName);
  return kOk;
}

}  // namespace troupe::tools::slurm_commands
