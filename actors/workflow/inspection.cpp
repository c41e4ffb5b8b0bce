// Predicts what a run would do with each step.
#include <fmt/core.h>

#include <algorithm>

#include "actors/workflow/executor.h"
#include "actors/workflow/items.h"

namespace troupe::workflow {
namespace {

class Inspector {
 public:
  Inspector(Workflow workflow, History history, Jobs& jobs)
      : history_(std::move(history)), survey_(std::move(workflow), history_), jobs_(jobs) {}

  Inspection run() && {
    survey_.follow_jobs();
    orphans_ = find_orphans(survey_.workflow(), history_);
    for (std::size_t index = 0; index < survey_.statuses().size();) {
      const Step& step = survey_.workflow().steps[index];
      if (!step.is_selected || inspected_.contains(step.name)) {
        ++index;
      } else if (!step.awaits_items() || survey_.find_obstacle(index) || has_orphan(index)) {
        inspect_step(index);
      } else if (std::string problem = survey_.expand(index); !problem.empty()) {
        survey_.statuses()[index] = {StepState::failed, problem};
        inspected_.insert(step.name);
      } else {
        orphans_ = find_orphans(survey_.workflow(), history_);
        index = 0;
      }
    }
    survey_.digests().save();
    return {survey_.reports(), std::move(warnings_)};
  }

 private:
  bool has_orphan(std::size_t index) const {
    return std::ranges::any_of(
        orphans_, [&](const Orphan& orphan) { return std::ranges::count(orphan.users, index) > 0; });
  }

  void inspect_step(std::size_t index) {
    const Step& step = survey_.workflow().steps[index];
    inspected_.insert(step.name);
    const StepRecord* record = step.is_job() ? history_.find(step.name) : nullptr;
    if (record != nullptr && record->state == StepState::running)
      history_.steps[step.name] =
          survey_.conclude(index, *record, jobs_.find(record->job_name), "", false).record;
    StepStatus& status = survey_.statuses()[index];
    if (record != nullptr && record->state == StepState::running) {
      status = {StepState::running, record->message.empty() ? "" : "waiting: " + record->message};
    } else if (std::optional<StepStatus> obstacle = survey_.find_obstacle(index)) {
      status = *obstacle;
    } else if (has_orphan(index)) {
      status = {StepState::pending, "it has files that no step produces any longer"};
    } else {
      assess(index, record);
    }
    if (record != nullptr) status.job = jobs_.find_id(record->job_name);
  }

  void assess(std::size_t index, const StepRecord* record) {
    Assessment found = survey_.assess(index);
    for (const std::string& warning : found.evidence.warnings) {
      if (known_warnings_.insert(warning).second)
        warnings_.push_back(fmt::format("{}: warning: {}", survey_.workflow().steps[index].name, warning));
    }
    const auto& [action, reason] = found.decision;
    StepStatus& status = survey_.statuses()[index] = {StepState::pending, reason};
    if (action == Action::keep || action == Action::record) {
      status.state = StepState::succeeded;
      survey_.pass_on(index, found.record);
    } else if (action == Action::close || action == Action::fail) {
      status.state = action == Action::close ? StepState::closed : StepState::failed;
    } else if (action == Action::restore) {
      status.message += "; an earlier result can be restored";
    } else if (record != nullptr && record->state == StepState::failed && has_same_inputs(*record, found)) {
      status = {StepState::failed, record->message};
    }
  }

  // Release 0.3 recorded fewer parts.
  static bool has_same_inputs(const StepRecord& record, const Assessment& found) {
    const Fingerprint& now = found.evidence.fingerprint;
    return record.origin == Origin::earlier_release ? std::ranges::includes(now, record.fingerprint)
                                                    : !found.has_changed;
  }

  History history_;
  Survey survey_;
  Jobs& jobs_;
  std::vector<Orphan> orphans_;
  std::set<std::string> inspected_, known_warnings_;
  std::vector<std::string> warnings_;
};

}  // namespace

Inspection inspect(Workflow workflow, History history, Jobs& jobs) {
  return Inspector(std::move(workflow), std::move(history), jobs).run();
}

}  // namespace troupe::workflow
