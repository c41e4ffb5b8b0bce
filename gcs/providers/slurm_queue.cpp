#include "gcs/providers/slurm_queue.h"

#include <fmt/core.h>

#include <set>
#include <sstream>
#include <string_view>

namespace troupe::gcs {
namespace {

// Slurm prints names unescaped, and they can contain newlines. This tag distinguishes the start of a record
// from the rest of the previous record's name.
constexpr std::string_view kRecordTag = "troupe-job|";
constexpr std::size_t kQuotedLength = 100;

// squeue prints a flag such as CONFIGURING or COMPLETING in place of the base state. New releases add flags,
// so an unknown state counts as queued: the autoscaler then neither cancels nor replaces the job.
Machine::State machine_state(const std::string& state) {
  static const std::set<std::string> kRunning = {"RUNNING",   "COMPLETING", "SUSPENDED", "STOPPED",
                                                 "SIGNALING", "STAGE_OUT",  "RESIZING"};
  static const std::set<std::string> kEnded = {"BOOT_FAIL",     "CANCELLED", "COMPLETED",
                                               "DEADLINE",      "FAILED",    "NODE_FAIL",
                                               "OUT_OF_MEMORY", "PREEMPTED", "TIMEOUT"};
  if (kRunning.contains(state)) return Machine::State::running;
  return kEnded.contains(state) ? Machine::State::ended : Machine::State::queued;
}

// Removes the first field and its separator from `rest`. Returns an empty field if there is no separator.
std::string take_field(std::string_view& rest) {
  std::size_t end = rest.find('|');
  if (end == std::string_view::npos) return {};
  std::string field(rest.substr(0, end));
  rest.remove_prefix(end + 1);
  return field;
}

Error unexpected_line(const std::string& line) {
  return Error(ErrorKind::internal,
               fmt::format("cannot parse the output of squeue: expected {}ID|STATE|NAME|REASON, got \"{}\"; "
                           "a wrapper of squeue must pass --format through",
                           kRecordTag, line.substr(0, kQuotedLength)));
}

}  // namespace

std::vector<std::string> squeue_command(const std::string& cluster) {
  std::vector<std::string> command = {"squeue", "--me", "--all", "--states=all", "--noheader"};
  command.push_back(fmt::format("--format={}%i|%T|%j|%r", kRecordTag));
  if (!cluster.empty()) command.push_back("--clusters=" + cluster);
  return command;
}

Result<std::vector<SlurmJob>> read_jobs(const std::string& text, const std::string& prefix) {
  std::vector<SlurmJob> jobs;
  std::istringstream lines(text);
  bool follows_other_job = false;
  for (std::string line; std::getline(lines, line);) {
    if (!line.starts_with(kRecordTag)) {
      // Some releases print the cluster's name in spite of --noheader.
      if (follows_other_job || line.empty() || line.starts_with("CLUSTER: ")) continue;
      return unexpected_line(line);
    }
    std::string_view rest = std::string_view(line).substr(kRecordTag.size());
    std::string id = take_field(rest);
    std::string state = take_field(rest);
    if (id.empty() || state.empty()) return unexpected_line(line);
    follows_other_job = !rest.starts_with(prefix);
    if (follows_other_job) continue;
    std::string name = take_field(rest);
    if (name.empty()) return unexpected_line(line);
    Machine machine{name.substr(prefix.size()), machine_state(state),
                    fmt::format("Slurm job {} is {}", id, state)};
    if (machine.state != Machine::State::running && !rest.empty() && rest != "None")
      machine.note += fmt::format(" ({})", rest);
    jobs.push_back({std::move(id), "", std::move(machine)});
  }
  return jobs;
}

}  // namespace troupe::gcs
