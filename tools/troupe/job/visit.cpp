#include "tools/troupe/job/visit.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <thread>

#include "actors/jobs/job_keeper.h"
#include "runtime/worker/heritage.h"
#include "tools/troupe/cli/table.h"
#include "tools/troupe/fleet/view.h"
#include "troupe/errors.h"

namespace troupe::tools {
namespace {

using namespace std::chrono_literals;
using jobs::JobPhase;
using jobs::JobState;

constexpr auto kLook = 100ms;
constexpr auto kPatience = 20s;  // with whoever knows the jobs

bool is_node_coming(const std::optional<std::string>& head) {
  HeadClient client(head);
  auto fleet = ask_for_fleet(client);
  for (auto one : fleet.getInstances()) {
    bool is_new = one.getPhase() == "joined" && std::time(nullptr) - one.getSinceUnix() < kPatience.count();
    if (is_new || is_on_its_way(one)) return true;
  }
  return false;
}

}  // namespace

std::uint64_t job_number(const std::string& word) {
  std::string digits = word.rfind("job:", 0) == 0 ? word.substr(4) : word;
  std::uint64_t number = 0;
  auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  if (error != std::errc() || end != digits.data() + digits.size())
    throw UsageError(fmt::format("JOB: expected a job number from `troupe job list`, got \"{}\"", word));
  return number;
}

std::string JobVisit::submit(const jobs::JobPlan& plan) const {
  auto keeper = spawn<jobs::JobKeeper>(ActorOptions()
                                           .name(jobs::kKeeperName)
                                           .get_or_create()
                                           .detached()
                                           .durable(Durable().journal(JournalPlace::store())));
  keeper.call<&jobs::JobKeeper::submit>(number(), plan, static_cast<std::int64_t>(std::time(nullptr))).get();
  std::string waiting;
  try {
    (void)jobs::spawn_runner(number(), plan, &waiting);
  } catch (const InvalidArgument&) {
    keeper.call<&jobs::JobKeeper::forget>(number()).get();
    throw;
  }
  return waiting;
}

std::map<std::uint64_t, JobState> JobVisit::jobs() const {
  try {
    auto all = find<jobs::JobKeeper>(jobs::kKeeperName).call<&jobs::JobKeeper::jobs>();
    for (int turn = 0; !all.wait_for(kPatience) && is_node_coming(head_); ++turn) {
      if (turn == 0)
        std::fputs("waiting for a node to start, which the job manager needs; see `troupe status`\n", stderr);
    }
    return all.get(kLook);
  } catch (const NotFound&) {
    return {};  // nothing was ever submitted
  } catch (const DeadlineExceeded&) {
    throw Failed(
        "the job manager (actor troupe.jobs) is not responding: it is busy or has no node; see `troupe "
        "status`");
  }
}

JobState JobVisit::job(std::uint64_t number) const {
  auto all = jobs();
  auto found = all.find(number);
  if (found == all.end()) throw Failed(fmt::format("job {} not found; see `troupe job list`", number));
  return found->second;
}

jobs::JobOutput JobVisit::output(std::uint64_t number) const {
  return find<jobs::JobKeeper>(jobs::kKeeperName).call<&jobs::JobKeeper::output>(number).get(kPatience);
}

int JobVisit::wait_for(std::uint64_t number) const {
  for (;; std::this_thread::sleep_for(kLook)) {
    JobState job;
    try {
      job = this->job(number);
    } catch (const Unavailable&) {
      continue;  // the head begins anew
    }
    if (!job.has_ended()) continue;
    std::fprintf(stderr, "job %llu %s%s%s\n", static_cast<unsigned long long>(number), to_string(job.phase),
                 job.note.empty() ? "" : ": ", one_line(job.note, std::string::npos).c_str());
    return job.phase == JobPhase::succeeded ? kOk : std::max(job.status, 1);
  }
}

RuntimeOptions JobVisit::options(const std::optional<std::string>& head) {
  // The keeper that this command may start runs everybody's jobs: not at this one's nice level.
  ::setenv(kHeritageVariable, "", 1);
  return RuntimeOptions().head(head.value_or("")).own_cluster(false);
}

}  // namespace troupe::tools
