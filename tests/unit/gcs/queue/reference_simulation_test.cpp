// Compares the scheduler's policies with a simulation that shares no code with them. The simulation advances
// second by second on one node and follows the textbook definition of each policy.
#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "gcs/queue/replay.h"
#include "tests/unit/gcs/amounts.h"

namespace troupe::gcs {
namespace {

constexpr int kNodeGpus = 8;

struct SimulatedJob {
  int gpus = 0;
  int submitted = 0;
  int duration = 0;
  int ran = 0;
  bool is_running = false;
  int preemptions = 0;
  int finished = -1;

  int remaining() const { return duration - ran; }
};
using JobList = std::vector<SimulatedJob*>;

// Poisson arrivals of mostly small and short jobs, at about the capacity of the node.
std::vector<SimulatedJob> generate_jobs(unsigned seed) {
  std::mt19937 random(seed);
  std::vector<SimulatedJob> jobs;
  int now = 0;
  for (int i = 0; i < 60; ++i) {
    now += 1 + static_cast<int>(std::exponential_distribution<>(1.0 / 120)(random));
    int gpus = 1 << std::discrete_distribution<>({5, 2, 2, 1})(random);
    int duration = 1 + static_cast<int>(std::lognormal_distribution<>(5.3, 1.2)(random));
    jobs.push_back({gpus, now, duration});
  }
  return jobs;
}

// First come, first served. With `backfill` (EASY), a later job starts if it does not delay the first job
// that is waiting.
void start_in_order(const JobList& active, bool backfill) {
  auto free_after = [&](int seconds) {
    int free = kNodeGpus;
    for (const SimulatedJob* job : active)
      free -= job->is_running && job->remaining() > seconds ? job->gpus : 0;
    return free;
  };
  const SimulatedJob* blocked = nullptr;
  int wait = 0;
  for (SimulatedJob* job : active) {
    if (job->is_running) continue;
    bool delays = blocked != nullptr && job->duration > wait && free_after(wait) - job->gpus < blocked->gpus;
    job->is_running = job->gpus <= free_after(0) && !delays;
    if (job->is_running || blocked != nullptr) continue;
    if (!backfill) return;
    blocked = job;
    while (free_after(wait) < job->gpus) ++wait;
  }
}

// Runs the jobs with the lowest rank that fit, and preempts the others.
template <class Rank>
void run_by_rank(JobList active, Rank rank) {
  std::stable_sort(active.begin(), active.end(), [&](auto* a, auto* b) { return rank(*a) < rank(*b); });
  int free = kNodeGpus;
  for (SimulatedJob* job : active) {
    bool fits = job->gpus <= free;
    job->preemptions += job->is_running && !fits ? 1 : 0;
    job->is_running = fits;
    free -= fits ? job->gpus : 0;
  }
}

// The thresholds are multiples of eight GPU-seconds, so that each job crosses them at a whole second.
const std::vector<double> kLevels = {400, 1600, 6400};

void simulate(std::vector<SimulatedJob>& jobs, Policy policy) {
  auto remaining_work = [](const SimulatedJob& job) { return job.gpus * job.remaining(); };
  auto service_level = [](const SimulatedJob& job) {
    return std::count_if(kLevels.begin(), kLevels.end(),
                         [&](double level) { return job.gpus * job.ran >= level; });
  };
  bool has_changed = false;
  for (int now = 0; std::any_of(jobs.begin(), jobs.end(), [](auto& job) { return job.finished < 0; });
       ++now) {
    JobList active;
    for (SimulatedJob& job : jobs) {
      if (job.submitted <= now && job.finished < 0) active.push_back(&job);
      has_changed = has_changed || job.submitted == now;
    }
    if (policy == Policy::attained)
      run_by_rank(active, service_level);
    else if (has_changed && policy == Policy::shortest)
      run_by_rank(active, remaining_work);
    else if (has_changed)
      start_in_order(active, policy == Policy::backfill);
    has_changed = false;
    for (SimulatedJob* job : active) {
      job->ran += job->is_running ? 1 : 0;
      if (job->remaining() > 0) continue;
      job->finished = now + 1;
      has_changed = true;
    }
  }
}

class ReferenceSimulation : public ::testing::TestWithParam<Policy> {};

TEST_P(ReferenceSimulation, AgreesOnEveryJobOfGeneratedTraces) {
  for (unsigned seed = 1; seed <= 20; ++seed) {
    std::vector<SimulatedJob> jobs = generate_jobs(seed);
    std::vector<TraceJob> trace(jobs.size());
    for (std::size_t i = 0; i < jobs.size(); ++i) {
      trace[i].gpus = jobs[i].gpus;
      trace[i].submitted = Time{jobs[i].submitted} * 1000;
      trace[i].duration = Time{jobs[i].duration} * 1000;
    }
    ReplaySettings settings{GetParam(), {}, {amounts(0, kNodeGpus)}};
    settings.queues.levels = kLevels;
    Replay actual = replay(trace, settings);
    simulate(jobs, GetParam());
    for (std::size_t i = 0; i < jobs.size(); ++i) {
      ASSERT_EQ(actual.jobs[i].ended, Time{jobs[i].finished} * 1000) << "seed " << seed << ", job " << i;
      ASSERT_EQ(actual.jobs[i].preempted, jobs[i].preemptions) << "seed " << seed << ", job " << i;
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Policies, ReferenceSimulation,
                         ::testing::Values(Policy::fifo, Policy::backfill, Policy::shortest,
                                           Policy::attained));

}  // namespace
}  // namespace troupe::gcs
