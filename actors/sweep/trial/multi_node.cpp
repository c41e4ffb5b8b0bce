#include "actors/sweep/trial/multi_node.h"

#include <fmt/core.h>

#include <optional>

#include "actors/sweep/storage/directory.h"
#include "actors/sweep/trial/bounded_log.h"
#include "actors/sweep/trial/program_copy.h"
#include "actors/sweep/trial/program_trial.h"
#include "actors/sweep/trial/worker.h"
#include "troupe/context.h"
#include "troupe/errors.h"
#include "troupe/gang.h"
#include "troupe/runtime.h"

namespace troupe::sweep {

class TrialFollower {
 public:
  TrialFollower(const Handle<SweepController>& controller, const std::string& source,
                const std::string& directory)
      : controller_(controller), plan_(read_plan(decode_record(source).source)), directory_(directory) {}

  // Runs the command until it exits or the call is canceled. Returns the reason for a failure, or an empty
  // string.
  std::string run(const Assignment& trial, const Rendezvous& rendezvous) {
    constexpr std::size_t kLastLines = 8;
    std::string where = fmt::format("on node rank {} ({})", rendezvous.node_rank, context().node_name());
    try {
      if (!copy_ && ProgramCopy::is_needed(directory_, plan_))
        directory_ = copy_.emplace(controller_, plan_).sweep_directory();
      std::string own = create_trial_directory(directory_, trial.trial);
      BoundedLog log(fmt::format("{}/log.{}", own, rendezvous.node_rank));
      ChildProgram program(setup_.prepare(plan_, directory_, trial, rendezvous));
      while (program.runs(std::chrono::milliseconds(50), [&](std::string_view text) { log.write(text); }))
        if (context().cancelled()) program.terminate();
      log.close();
      if (program.status() == 0) return {};
      return fmt::format("the program {} {}:\n{}", where, program.ending(), log.last_lines(kLastLines));
    } catch (const Failure& failure) {
      return fmt::format("cannot start the program {}: {}", where, failure.error().message);
    }
  }

 private:
  Handle<SweepController> controller_;
  Plan plan_;
  std::string directory_;
  std::optional<ProgramCopy> copy_;
  TrialSetup setup_;
};

}  // namespace troupe::sweep

template <>
inline constexpr auto troupe::actor<troupe::sweep::TrialFollower> =
    troupe::describe<troupe::sweep::TrialFollower>("troupe::sweep::TrialFollower")
        .constructor<troupe::Handle<troupe::sweep::SweepController>, std::string, std::string>()
        .methods<&troupe::sweep::TrialFollower::run>();

namespace troupe::sweep {

class TrialLeader {
 public:
  void run(const Handle<SweepController>& controller, std::uint32_t worker, const std::string& source,
           const std::string& directory, const std::vector<Handle<TrialFollower>>& followers) {
    std::vector<ProgramRunner::StartFollower> starts;
    starts.reserve(followers.size());
    for (const Handle<TrialFollower>& follower : followers) {
      starts.emplace_back([&follower](const Assignment& trial, const Rendezvous& rendezvous) {
        return follower.call<&TrialFollower::run>(trial, rendezvous);
      });
    }
    ProgramRunner runner(std::move(starts));
    run_trials(controller, worker, source, directory, std::bind_front(&ProgramRunner::run, &runner));
  }
};

}  // namespace troupe::sweep

template <>
inline constexpr auto troupe::actor<troupe::sweep::TrialLeader> =
    troupe::describe<troupe::sweep::TrialLeader>("troupe::sweep::TrialLeader")
        .methods<&troupe::sweep::TrialLeader::run>();

namespace troupe::sweep {
namespace {

const LibraryClasses<TrialFollower, TrialLeader> node_classes;

struct GroupResources {
  PlacementGroup group;
  Handle<TrialLeader> leader;
  std::vector<Handle<TrialFollower>> followers;
};

}  // namespace

NodeGroup start_node_group(const Plan& plan, const Handle<SweepController>& controller, std::uint32_t worker,
                           const std::string& source, const std::string& directory) {
  const Needs& needs = plan.needs;
  auto held = std::make_shared<GroupResources>();
  held->group = PlacementGroup(needs.nodes, Bundle().cpus(needs.cpus).gpus(needs.gpus).memory(needs.memory),
                               PlacementGroupOptions().spread());
  auto options = [&](int rank) {
    ActorOptions out = held->group.bundle(rank);
    out.cpus(needs.cpus).gpus(needs.gpus);
    if (needs.memory > 0) out.memory(needs.memory);
    return out;
  };
  for (int rank = 1; rank < needs.nodes; ++rank)
    held->followers.push_back(spawn<TrialFollower>(options(rank), controller, source, directory));
  held->leader = spawn<TrialLeader>(options(0));
  return {held->group.placed(),
          held->leader.call<&TrialLeader::run>(controller, worker, source, directory, held->followers), held};
}

}  // namespace troupe::sweep
