#include "gcs/deadlocks/deadlock.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <tuple>

#include "gcs/deadlocks/cluster_graph.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxDescribedSteps = 20;

// Turns the knots of a graph into deadlocks.
class KnotReader {
 public:
  KnotReader(const ControlStore& core, const ClusterWaits& waits)
      : core_(core), waits_(waits), cluster_(core, waits) {}

  std::vector<Deadlock> deadlocks() const {
    std::vector<Deadlock> found;
    for (const std::vector<Vertex>& knot : cluster_.graph().knots())
      if (std::optional<Deadlock> deadlock = read(knot)) found.push_back(std::move(*deadlock));
    return found;
  }

 private:
  using Kind = Prospect::Kind;
  using Vertex = WaitGraph::Vertex;

  // Failing a request for resources loses no work, so those rank above all calls.
  struct Candidate {
    bool asks_for_resources = false;
    Time since = 0;
    std::uint64_t target = 0;
    Vertex vertex = 0;
    Deadlock::Request request = {};

    auto youth() const { return std::tuple(asks_for_resources, since, target); }
  };

  std::optional<Deadlock> read(const std::vector<Vertex>& knot) const {
    Deadlock deadlock;
    std::optional<Candidate> youngest;
    for (Vertex vertex : knot) {
      if (auto step = step_of(vertex); step && !deadlock.jobs.contains(step->job))
        deadlock.jobs[step->job] = name_job(step->job).subject;
      const Prospect& prospect = cluster_.prospect(vertex);
      deadlock.times_out |= prospect.kind == Kind::wait_ends && cluster_.wait_of(prospect).has_long_timeout;
      std::optional<Candidate> candidate = candidate_of(vertex);
      if (!candidate) continue;
      deadlock.fingerprint += std::hash<JobId>()({candidate->request.key + cluster_.prospect(vertex).id});
      if (!youngest || youngest->youth() < candidate->youth()) youngest = candidate;
    }
    if (!youngest) return std::nullopt;
    deadlock.youngest = youngest->request;
    for (Vertex vertex : cluster_.graph().cycle_through(youngest->vertex)) {
      std::optional<Deadlock::Step> step = step_of(vertex);
      if (!step) continue;
      if (!deadlock.cycle.empty() && deadlock.cycle.back().subject == step->subject)
        deadlock.cycle.pop_back();
      deadlock.cycle.push_back(std::move(*step));
    }
    if (deadlock.cycle.size() > 1 && deadlock.cycle.back().subject == deadlock.cycle.front().subject)
      deadlock.cycle.pop_back();
    return deadlock;
  }

  // ---- the youngest request ----

  // Returns when the target asked for resources, if it is still waiting for them.
  std::optional<Time> requested_at(const WaitTarget& target) const {
    if (target.kind == WaitTarget::Kind::job) {
      const BatchJob* job = core_.batch().job({target.id});
      return job != nullptr && job->state == JobState::waiting ? std::optional(job->submitted) : std::nullopt;
    }
    if (const GangRecord* gang = core_.gang({target.id})) return gang->submitted;
    if (core_.placement().waits({target.id})) return core_.actor({target.id})->enqueued_at;
    return std::nullopt;
  }

  // A wait for a job can only be ended by stopping that job, which must be pending and have the same owner.
  std::optional<Candidate> job_candidate(Vertex vertex, JobId waiter, JobId awaited) const {
    auto selected = core_.batch().select({.ids = {awaited}});
    const std::string* owner = core_.owner_of(waiter);
    if (!selected || owner == nullptr || *owner != *core_.owner_of(awaited)) return std::nullopt;
    auto pending = std::ranges::find(*selected, JobState::waiting, &BatchJob::state);
    if (pending == selected->end()) return std::nullopt;
    return Candidate{true, (*pending)->submitted, awaited.value, vertex, {(*pending)->id, {}, awaited.value}};
  }

  std::optional<Candidate> candidate_of(Vertex vertex) const {
    const Prospect& prospect = cluster_.prospect(vertex);
    if (prospect.kind == Kind::job_is_awaited) return job_candidate(vertex, {prospect.id}, {prospect.first});
    if (prospect.kind != Kind::request_is_met) return std::nullopt;
    const ProcessId process{prospect.id};
    const AwaitedRequest& request = cluster_.wait_of(prospect).requests[prospect.second];
    const WaitTarget& last = request.targets.back();
    if (last.kind == WaitTarget::Kind::threads) return std::nullopt;
    if (last.kind == WaitTarget::Kind::job)
      return job_candidate(vertex, core_.process(process)->job, {last.id});
    auto seen = waits_.first_seen.find({process, request.key});
    Candidate candidate{false,
                        seen == waits_.first_seen.end() ? 0 : seen->second,
                        last.id,
                        vertex,
                        {{}, process, request.key}};
    for (const WaitTarget& target : request.targets) {
      std::optional<Time> since = requested_at(target);
      if (since && candidate.youth() < std::tuple(true, *since, target.id))
        std::tie(candidate.asks_for_resources, candidate.since, candidate.target) =
            std::tuple(true, *since, target.id);
    }
    return candidate;
  }

  // ---- the description ----

  Deadlock::Step name_job(JobId id) const {
    if (const BatchJob* job = core_.batch().job(id))
      return {id, fmt::format("job {} ({})", id.value, core_.batch().spec(*job).name), {}};
    const JobRecord* program = core_.job(id);
    return {
        id, fmt::format("program {} ({})", id.value, program != nullptr ? program->info.name : "ended"), {}};
  }

  Deadlock::Step name_actor_or_gang(std::uint64_t id) const {
    if (JobId job = job_of_gang({id})) return name_job(job);
    if (const GangRecord* gang = core_.gang({id}))
      return {gang->job, fmt::format("placement group {}", to_string(ActorId{id})), {}};
    const ActorRecord* actor = core_.actor({id});
    if (actor == nullptr) return {{}, fmt::format("actor {}", to_string(ActorId{id})), {}};
    return {actor->job, fmt::format("actor {} ({})", to_string(ActorId{id}), actor->spec->class_name), {}};
  }

  Deadlock::Step name_waiter(const Prospect& wait) const {
    const ProcessRecord& process = *core_.process({wait.id});
    ActorId actor = cluster_.wait_of(wait).actor;
    if (!actor && !process.light && !process.hosted.empty()) actor = process.hosted.first()->spec->actor;
    return actor ? name_actor_or_gang(actor.value) : name_job(process.job);
  }

  std::string describe_shortage(Vertex grant) const {
    if (!cluster_.has_shortage(grant)) return "waits for";
    const Shortage& shortage = cluster_.shortage(grant);
    if (shortage.limited_queue.empty())
      return fmt::format("needs {} but is blocked by", shortage.lacking.describe());
    return fmt::format("needs {} within the {} of queue {} but is blocked by", shortage.lacking.describe(),
                       shortage.is_of_user ? "user_limit" : "limit", shortage.limited_queue);
  }

  std::optional<Deadlock::Step> step_of(Vertex vertex) const {
    const Prospect& prospect = cluster_.prospect(vertex);
    auto with = [](Deadlock::Step step, std::string relation) {
      step.relation = std::move(relation);
      return step;
    };
    switch (prospect.kind) {
      case Kind::request_is_met:
        return with(name_waiter(prospect), "waits for");
      case Kind::call_returns:
      case Kind::actor_serves:
        return with(name_actor_or_gang(prospect.id), "waits for");
      case Kind::is_granted:
        return with(name_actor_or_gang(prospect.id), describe_shortage(vertex));
      case Kind::is_released:
        return with(name_actor_or_gang(prospect.id), "is kept for");
      case Kind::program_acts:
      case Kind::program_ends:
      case Kind::job_ends:
      case Kind::job_is_awaited:
        return with(name_job({prospect.id}), "waits for");
      default:
        return std::nullopt;
    }
  }

  const ControlStore& core_;
  const ClusterWaits& waits_;
  const ClusterGraph cluster_;
};

}  // namespace

std::string Deadlock::describe(const std::function<bool(JobId)>& is_visible) const {
  auto name = [&](const Step& step) { return is_visible(step.job) ? step.subject : "another user's work"; };
  std::string text = name(cycle.front());
  for (std::size_t i = 0; i < std::min(cycle.size(), kMaxDescribedSteps); ++i) {
    text += fmt::format("{} {} {}", i == 0 ? "" : ", which",
                        is_visible(cycle[i].job) ? cycle[i].relation : "waits for",
                        name(cycle[(i + 1) % cycle.size()]));
  }
  if (cycle.size() > kMaxDescribedSteps)
    text += fmt::format(", and so on through {} more", cycle.size() - kMaxDescribedSteps);
  std::vector<std::string> others;
  for (const auto& [job, its_name] : jobs)
    if (is_visible(job) && std::ranges::count(cycle, job, &Step::job) == 0 &&
        others.size() < kMaxDescribedSteps)
      others.push_back(its_name);
  return others.empty() ? text : fmt::format("{} (it also involves {})", text, fmt::join(others, ", "));
}

std::vector<Deadlock> find_deadlocks(const ControlStore& core, const ClusterWaits& waits) {
  return KnotReader(core, waits).deadlocks();
}

}  // namespace troupe::gcs
