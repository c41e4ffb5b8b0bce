// troupe job: its commands, and list, stop, wait
#include <algorithm>
#include <cstdio>
#include <ctime>
#include <memory>
#include <nlohmann/json.hpp>

#include "actors/jobs/job_keeper.h"
#include "core/text/units.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/table.h"
#include "tools/troupe/client/head_client.h"
#include "tools/troupe/job/visit.h"

namespace troupe::tools {
namespace {

using jobs::JobKeeper;
using jobs::JobPhase;
using jobs::JobState;
using nlohmann::ordered_json;

std::string show_time(const JobState& job) {
  if (job.began == 0) return "-";
  std::int64_t end = job.has_ended() ? job.ended : static_cast<std::int64_t>(std::time(nullptr));
  return text::format_duration(static_cast<double>(end - job.began));
}

// What the head says of the places of those who wait, by their names.
std::map<std::string, std::string> reasons_to_wait(const std::optional<std::string>& head) {
  HeadClient client(head);
  auto request = client.admin().actorsRequest();
  request.setLimit(0);
  auto answer = client.wait(request.send());
  std::map<std::string, std::string> out;
  for (auto actor : answer.getActors())
    if (actor.getWaiting().size() > 0) out[actor.getName()] = jobs::with_numbers(actor.getWaiting());
  return out;
}

void print_json(const std::map<std::uint64_t, JobState>& all) {
  for (const auto& [number, job] : all) {
    ordered_json line = {{"job", number},
                         {"name", job.plan.name},
                         {"state", to_string(job.phase)},
                         {"node", job.node},
                         {"command", job.plan.command},
                         {"status", job.status},
                         {"attempts", job.attempts},
                         {"submitted", job.submitted},
                         {"began", job.began},
                         {"ended", job.ended},
                         {"note", job.note}};
    std::printf("%s\n", line.dump(-1, ' ', false, ordered_json::error_handler_t::replace).c_str());
  }
}

int list(const std::optional<std::string>& head, bool as_json) {
  auto all = JobVisit(head).jobs();
  if (as_json) return print_json(all), kOk;
  Table table({"JOB", "NAME", "STATE", "NODE", "TIME", "SUBMITTED", "NOTE"});
  auto is_unexplained = [](const JobState& job) {
    return job.phase == JobPhase::waiting && job.note.empty();
  };
  if (std::any_of(all.begin(), all.end(), [&](const auto& one) { return is_unexplained(one.second); })) {
    auto reasons = reasons_to_wait(head);
    for (auto& [number, job] : all)
      if (is_unexplained(job)) job.note = reasons[jobs::runner_name(number)];
  }
  for (const auto& [number, job] : all)
    table.add({std::to_string(number), job.plan.name, to_string(job.phase), job.node.empty() ? "-" : job.node,
               show_time(job), show_age(job.submitted), job.note.empty() ? "-" : job.note});
  std::fputs(table.text().c_str(), stdout);
  return kOk;
}

Run add_job_list(CLI::App& app) {
  auto as_json = std::make_shared<bool>(false);
  auto head = std::make_shared<std::optional<std::string>>();
  add_head_option(app, *head);
  app.add_flag("--json", *as_json, "print one JSON object per job");
  set_help(app, {.examples = {"troupe job list"}});
  return [head, as_json] { return list(*head, *as_json); };
}

using Numbers = std::vector<std::uint64_t>;

// The status is that of the first that has failed.
int wait(const JobVisit& visit, const Numbers& numbers) {
  for (std::uint64_t number : numbers) (void)visit.job(number);
  int status = kOk;
  for (std::uint64_t number : numbers) {
    int its = visit.wait_for(number);
    if (status == kOk) status = its;
  }
  return status;
}

int stop(const JobVisit& visit, const Numbers& numbers) {
  for (std::uint64_t number : numbers) (void)visit.job(number);
  auto keeper = find<JobKeeper>(jobs::kKeeperName);
  for (std::uint64_t number : numbers) keeper.call<&JobKeeper::stop>(number).get();
  for (std::uint64_t number : numbers) (void)visit.wait_for(number);
  return kOk;
}

template <int (*F)(const JobVisit&, const Numbers&)>
Run add_numbered(CLI::App& app) {
  auto words = std::make_shared<std::vector<std::string>>();
  auto head = std::make_shared<std::optional<std::string>>();
  app.add_option("JOB", *words, "job numbers")->required();
  add_head_option(app, *head);
  set_help(app, {.examples = {command_path(app) + " 7", command_path(app) + " 7 8 9"}});
  return [words, head] {
    Numbers numbers;
    for (const std::string& word : *words) numbers.push_back(job_number(word));
    return F(JobVisit(*head), numbers);
  };
}

}  // namespace

Run add_job(CLI::App& app) {
  constexpr Command kCommands[] = {
      {"submit", "submit a command to run on the cluster", add_job_submit},
      {"list", "list submitted jobs and their states", add_job_list},
      {"logs", "show the output of a job", add_job_logs},
      {"stop", "stop jobs and all processes that they started", add_numbered<stop>},
      {"wait", "wait for jobs to finish, and exit with the status of the first listed job that failed",
       add_numbered<wait>},
  };
  set_help(app,
           {.examples = {"troupe job submit --gpus 1 -- python3 train.py", "troupe job logs --follow 7"}});
  return add_family(app, kCommands);
}

}  // namespace troupe::tools
