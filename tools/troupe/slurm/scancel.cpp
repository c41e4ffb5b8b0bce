// scancel
#include <fmt/core.h>

#include <csignal>
#include <thread>

#include "tools/troupe/slurm/commands.h"
#include "tools/troupe/slurm/job_listing.h"

namespace troupe::tools::slurm_commands {
namespace {

constexpr SlurmOption kScancelOptions[] = {
    {"--batch", 'b', none},   {"--clusters", 'M'}, {"--full", 'f', none}, {"--jobname"},
    {"--me", 0, none},        {"--name", 'n'},     {"--nodelist", 'w'},   {"--partition", 'p'},
    {"--quiet", 'Q', none},   {"--signal", 's'},   {"--states", 't'},     {"--user", 'u'},
    {"--verbose", 'v', none},
};

constexpr std::chrono::seconds kSignalTimeout(10);
constexpr std::chrono::milliseconds kSignalRetryInterval(100);

// A job counts as running before its nodes have confirmed its start. Until they have, the head sends nothing.
void signal_when_started(HeadClient& client, const jobs::JobIds& ids, int signal) {
  const auto deadline = std::chrono::steady_clock::now() + kSignalTimeout;
  for (;; std::this_thread::sleep_for(kSignalRetryInterval)) {
    try {
      jobs::signal_jobs(client, {.ids = ids}, signal);
      return;
    } catch (const HeadFailed& failure) {
      if (failure.kind() != ErrorKind::invalid_argument || std::chrono::steady_clock::now() > deadline) throw;
    }
  }
}

// Without --batch or --full, only the tasks of srun get the signal. A job that is not a Slurm script has no
// steps, so its command gets it.
void send_signal(HeadClient& client, const CommandLine& line, const std::vector<jobs::BatchJob>& selected,
                 int signal) {
  jobs::JobIds scripts;
  jobs::JobIds steps;
  for (const jobs::BatchJob& job : selected) {
    if (job.state == JobState::waiting) {
      if (job.is_in_array() || line.operands().empty()) continue;
      throw Failed(fmt::format("job {} is pending, so it cannot receive a signal", job.id));
    }
    if (line.has("--batch") || line.has("--full") || !job.spec->is_slurm_script) scripts.push_back(job.id);
    if (job.spec->is_slurm_script && (line.has("--full") || !line.has("--batch"))) steps.push_back(job.id);
  }
  if (scripts.empty() && steps.empty() && !line.operands().empty())
    throw Failed("no selected job is running, so none can receive a signal");
  if (!steps.empty()) signal_when_started(client, steps, signal | kSignalForSteps);
  if (!scripts.empty()) signal_when_started(client, scripts, signal);
}

}  // namespace

int run_scancel(const Words& words) {
  CommandLine line(words, kScancelOptions);
  JobQuery query = read_job_query(line);
  for (const std::string& name : line.list("--jobname")) query.names.push_back(name);
  for (const std::string& operand : line.operands())
    for (const std::string& id : split_list(operand)) query.ids.push_back(id);
  bool has_filter = !query.users.empty() || !query.partitions.empty() || !query.names.empty() ||
                    !query.nodes.empty() || !query.states.empty();
  if (query.ids.empty() && (!has_filter || !line.operands().empty()))
    throw Failed("No job identification provided");
  int signal = jobs::find_signal(line.value("--signal", "KILL"));
  if (signal == 0) GivenOption{"--signal", line.value("--signal")}.refuse("a name such as USR1, or a number");
  query.only_unfinished = true;
  if (query.ids.empty() && query.users.empty()) query.users = {own_user()};

  jobs::JobSession session = open_session();
  FoundJobs found = find_jobs(session, query);
  // Programs cancel jobs that have long finished, so this is not a failure in Slurm either.
  for (const std::string& id : found.unknown_ids)
    if (!line.has("--quiet")) fmt::print(stderr, "scancel: warning: job {} not found\n", id);
  if (signal != SIGKILL) {
    send_signal(session.client(), line, found.jobs, signal);
    return kOk;
  }
  jobs::JobFilter filter;
  for (const jobs::BatchJob& job : found.jobs) filter.ids.push_back(job.id);
  if (filter.ids.empty()) return kOk;
  std::signal(SIGTERM, SIG_IGN);  // A job that cancels itself must still see this command succeed.
  auto max_grace = line.has("--signal") ? std::optional(std::chrono::milliseconds(0)) : std::nullopt;
  session.retry([&](HeadClient& client) { return jobs::stop_work(client, filter, max_grace); });
  if (line.has("--verbose"))
    for (std::uint64_t id : filter.ids) fmt::print(stderr, "scancel: Terminating job {}\n", id);
  return kOk;
}

}  // namespace troupe::tools::slurm_commands
