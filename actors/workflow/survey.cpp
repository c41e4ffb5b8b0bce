#include "actors/workflow/survey.h"

#include <fmt/core.h>

#include <algorithm>
#include <random>

#include "actors/support/checked.h"
#include "actors/workflow/dependencies.h"
#include "actors/workflow/evidence.h"
#include "actors/workflow/items.h"

namespace troupe::workflow {
namespace {

constexpr int kMaxFollowingRounds = 10;
constexpr const char* kUpToDateForEarlierRelease =
    "it is up to date, as far as an earlier release has tracked it";

}  // namespace

std::string file_problem_in(const std::function<void()>& work) {
  try {
    work();
    return "";
  } catch (const Failure& failure) {
    return failure.error().message;
  } catch (const std::filesystem::filesystem_error& error) {
    return fmt::format("{}: {}", error.path1().string(), error.code().message());
  }
}

std::string new_job_name(const std::string& step) {
  std::random_device random;
  return fmt::format("{}-{:06x}{:06x}", step, random() & 0xffffff, random() & 0xffffff);
}

Survey::Survey(Workflow workflow, const History& history)
    : workflow_{.file = workflow.file},
      history_(history),
      digests_(workflow, [this](const std::string& path) { return observed_.is_added_to_output(path); }),
      store_(workflow_, history, digests_),
      finder_(inherited_variables()),
      observations_(workflow_),
      observed_(workflow_, history, finder_, digests_) {
  load(std::move(workflow));
}

void Survey::load(Workflow workflow) {
  std::map<std::string, StepStatus> known;
  for (std::size_t index = 0; index < statuses_.size(); ++index)
    known[workflow_.steps[index].name] = std::move(statuses_[index]);
  if (workflow.former_name.empty()) workflow.former_name = workflow_.former_name;
  workflow_ = std::move(workflow);
  add_observed_needs(workflow_, [this](const Step& step) {
    const StepRecord* last = step.is_job() ? history_.find(step.name) : nullptr;
    if (last == nullptr || last->observation) return parts_of(observation_of(last), kNeedPart);
    Values inputs = parts_of(last->fingerprint, kInputPart);  // Release 0.4 found them in scripts.
    for (auto& [path, use] : inputs) use.clear();
    return inputs;
  });
  statuses_.clear();
  std::set<std::string> names, awaiting;
  for (const Step& step : workflow_.steps) {
    statuses_.push_back(std::move(known[step.name]));
    names.insert(step.name);
    if (step.awaits_items()) awaiting.insert(step.name);
  }
  absent_.clear();
  for (const auto& [name, record] : history_.steps) {
    if (!names.contains(name) && !awaiting.contains(group_of(name)) && record.is_result() && record.digests)
      absent_[key_of(record.fingerprint)] = name;
  }
}

std::vector<StepReport> Survey::reports() const {
  std::vector<StepReport> reports;
  for (std::size_t index = 0; index < statuses_.size(); ++index) {
    const StepStatus& status = statuses_[index];
    if (workflow_.steps[index].is_selected)
      reports.push_back({workflow_.steps[index].name, status.state,
                         status.job == 0 ? std::nullopt : std::optional(status.job), status.message});
  }
  return reports;
}

void Survey::refresh() {
  digests_.forget();
  refresh_names();
}

void Survey::refresh_names() {
  finder_ = NameFinder(finder_.inherited());
  just_reviewed_.clear();
}

void Survey::refresh_for_verification() {
  std::set<std::string> reviewed = just_reviewed_;
  refresh();
  just_reviewed_ = std::move(reviewed);
}

std::string Survey::expand(std::size_t index) {
  return file_problem_in([&] {
    ItemLists items = items_;
    items[workflow_.steps[index].name] = find_items(workflow_, workflow_.steps[index], history_);
    load(load_workflow(workflow_.text, workflow_.file, workflow_.request, items));
    items_ = std::move(items);
  });
}

void Survey::start_over() {
  items_.clear();
  statuses_.clear();
  load(load_workflow(workflow_.text, workflow_.file, workflow_.request));
}

std::optional<StepStatus> Survey::find_obstacle(std::size_t index) {
  std::optional<StepStatus> obstacle;
  for (std::size_t needed : workflow_.steps[index].needs) {
    StepState state = statuses_[needed].state;
    if (state == StepState::succeeded) continue;
    const std::string& name = workflow_.steps[needed].name;
    bool has_ended = state != StepState::pending && state != StepState::running;
    if (has_ended && workflow_.steps[index].observed_needs.contains(name) && may_have_other_needs(index))
      continue;
    if (has_ended)
      return StepStatus{StepState::skipped, fmt::format("it needs {} ({})", name, name_of(state))};
    if (!obstacle) obstacle = {StepState::pending, "it waits for " + name};
  }
  return obstacle;
}

std::string Survey::find_hopeless_input(std::size_t index) {
  for (const std::string& input : workflow_.steps[index].inputs) {
    std::string path = workflow_.path_of(input);
    if (finder_.files().kind_of(path) != FileKind::missing) continue;
    auto is_produced = [&](const std::string& alias) {
      auto may_produce = [&](const Step& step) {
        return step.group && std::ranges::any_of(step.group->outputs, [&](const std::string& pattern) {
                 return step.awaits_items() ? may_overlap(pattern, alias)
                                            : is_within(fixed_directory_of(pattern), alias);
               });
      };
      return !workflow_.producers.overlapping(alias).empty() ||
             std::ranges::any_of(workflow_.steps, may_produce);
    };
    if (std::ranges::none_of(finder_.files().aliases_of(path), is_produced)) return input;
  }
  return "";
}

Evidence Survey::gather(std::size_t index, const std::set<std::string>& written) {
  Evidence evidence = gather_evidence(workflow_, index, written, finder_, digests_);
  // A running job may have added a file to a directory that has not been seen in this state before.
  auto is_new_directory = [&](const auto& input) {
    auto digest = evidence.fingerprint.find(input_part(input.first));
    return digest != evidence.fingerprint.end() && digest->second.starts_with("directory") &&
           followed_directories_.insert(digest->second).second;
  };
  for (int round = 0; round < kMaxFollowingRounds &&
                      std::ranges::count_if(evidence.inputs, is_new_directory) > 0 && follow_jobs();
       ++round)
    evidence = gather_evidence(workflow_, index, written, finder_, digests_);
  for (std::size_t earlier : workflow_.steps[index].after) {
    const Step& step = workflow_.steps[earlier];
    const StepStatus& status = statuses_[earlier];
    evidence.fingerprint[fmt::format("{} {}", kResultPart, step.name)] = status.result_id;
    if (!step.is_job() && !status.jobs_id.empty())
      evidence.fingerprint[fmt::format("{}s behind {}", kResultPart, step.name)] = status.jobs_id;
  }
  return evidence;
}

void Survey::pass_on(std::size_t index, const StepRecord& result) {
  const Step& step = workflow_.steps[index];
  StepStatus& status = statuses_[index];
  status.result_id = result.job_name;
  status.jobs_id = step.is_job() && result.origin == Origin::current ? result.job_name : "";
  if (step.is_job()) return;
  std::set<std::string> behind;
  for (std::size_t needed : step.needs) {
    if (step.gate || group_of(workflow_.steps[needed].name) == step.name)
      behind.insert(statuses_[needed].jobs_id);
  }
  behind.erase("");
  for (const std::string& id : behind) status.jobs_id = digest_of_text(status.jobs_id + id);
}

Assessment Survey::assess(std::size_t index, bool is_forced, bool may_adopt) {
  const Step& step = workflow_.steps[index];
  if (step.group)
    return {{Action::keep, fmt::format("it has {} item{}", step.group->size.value_or(0),
                                       step.group->size == 1 ? "" : "s")}};
  Assessment found;
  std::string problem = file_problem_in([&] {
    const StepRecord* record = history_.find(step.name);
    found.evidence = gather(index, record == nullptr ? std::set<std::string>() : record->written);
    if (!found.evidence.missing_input.empty())
      throw_invalid("the input {} does not exist", found.evidence.missing_input);
    if (!step.gate) return assess_job(index, is_forced, may_adopt, found);
    GateResult result = evaluate_gate(*step.gate, read_small_file(workflow_, step.gate->file));
    found.decision = {result.is_open ? Action::keep : Action::close, result.description};
    for (const auto& [part, digest] : found.evidence.fingerprint)
      found.record.job_name = digest_of_text(found.record.job_name + digest);
  });
  if (!problem.empty()) found.decision = {Action::fail, problem};
  return found;
}

std::string Survey::find_outdated_decision(std::size_t index) {
  const Step& step = workflow_.steps[index];
  StepState state = statuses_[index].state;
  if (state != StepState::succeeded && state != StepState::closed) return "";
  if (step.gate) {
    Action opposite = state == StepState::closed ? Action::keep : Action::close;
    return assess(index).decision.action == opposite ? "its file has changed since it was evaluated" : "";
  }
  auto known = items_.find(step.name);
  if (!step.group || known == items_.end()) return "";
  bool may_shrink = step.group->source == Group::Source::files;
  std::vector<std::string> now = known->second;
  file_problem_in([&] { now = find_items(workflow_, step, history_); });
  std::set<std::string> before(known->second.begin(), known->second.end());
  bool is_same = (may_shrink || now.size() == before.size()) &&
                 std::ranges::all_of(now, [&](const std::string& item) { return before.contains(item); });
  return is_same ? "" : "its items have changed since they were read";
}

// What release 0.3 did not track counts as unchanged, unless it is newer than the journal or its step has
// run.
StepRecord Survey::upgraded(StepRecord record, const Evidence& evidence) const {
  for (const auto& [part, digest] : evidence.fingerprint) {
    if (part.starts_with(kVariablePart) || part == kNamePart) record.fingerprint[part] = digest;
  }
  for (const auto& [path, input] : evidence.inputs) {
    const StepRecord* producer = history_.find(input.producer);
    bool is_newer = (record.is_result() && !record.digests && input.modified > history_.modified) ||
                    (producer != nullptr && producer->origin == Origin::current);
    if (!input.is_declared && !is_newer)
      record.fingerprint.emplace(input_part(path), evidence.fingerprint.at(input_part(path)));
  }
  std::erase_if(record.fingerprint, [&](const auto& entry) {
    return entry.first.starts_with(kInputPart) && !evidence.fingerprint.contains(entry.first) &&
           is_present(workflow_.path_of(entry.first.substr(kInputPart.size())));
  });
  return record;
}

void Survey::check_outputs(Assessment& found) {
  StepRecord& record = found.record;
  Values digests = record.digests.value_or(Values());
  for (const std::string& output : record.outputs) {
    bool is_known = digests.contains(output);
    Snapshot now =
        digests_.of_output(workflow_.path_of(output), is_known && !digests[output].starts_with(kLinkDigest));
    if (now.digest.empty() || !std::filesystem::exists(workflow_.path_of(output))) {
      found.decision = {Action::start, "the output " + output + " is missing"};
    } else if (is_known ? now.digest != digests[output] : now.modified > history_.modified) {
      found.decision = {Action::start, "the output " + output + " has changed"};
      found.is_overwritten = true;
      return;
    }
    digests[output] = now.digest;
  }
  if (found.decision.action != Action::keep) return;
  if (std::string target = find_changed_target(record); !target.empty()) {
    found.decision = {Action::start, "the target " + target + " of an output has changed"};
    found.is_overwritten = true;
    return;
  }
  if (record.origin != Origin::earlier_release) return;
  record.origin = Origin::upgraded;
  record.digests = digests;
  record.targets = find_targets(record);
  found.decision = {Action::record, kUpToDateForEarlierRelease};
}

// Without the name of the step, --adopt takes neither what a failed job has left nor a step without outputs.
bool Survey::find_adoption(std::size_t index, Assessment& found) {
  const Step& step = workflow_.steps[index];
  std::vector<std::string> names = workflow_.request.adopt;
  if (!is_listed(names, step)) return false;
  std::erase(names, kAllSteps);
  bool is_named = is_listed(names, step);
  const StepRecord* last = history_.find(step.name);
  if (!is_named && (step.outputs.empty() || (last != nullptr && last->state != StepState::succeeded)))
    return false;
  StepRecord record{
      .state = StepState::succeeded,
      .job_name = new_job_name(step.name),
      .fingerprint = found.evidence.fingerprint,
      .outputs = step.outputs,
      .prepared = store_.find_prepared(step.outputs, true),
      .written = found.record.written,
      .observation = observations_.add(observed_.refreshed(index, observation_of(&found.record), true))};
  record_outputs(record, 0);
  if (record.state != StepState::succeeded && is_named)
    throw_invalid("--adopt requires all outputs of the step, but one is missing");
  if (record.state != StepState::succeeded) return false;
  if (last != nullptr && last->state == StepState::succeeded && last->digests == record.digests &&
      last->targets == record.targets) {
    record.job_name = last->job_name;
    record.origin = std::max(last->origin, Origin::upgraded);
  }
  found.record = std::move(record);
  found.decision = {Action::record, "its outputs are adopted, although " + found.decision.reason};
  return true;
}

bool Survey::find_earlier_result(std::size_t index, Assessment& found) {
  auto results = history_.results.find(definition_key_of(found.evidence.fingerprint));
  if (results == history_.results.end()) return false;
  std::string key = key_of(found.evidence.fingerprint);
  return std::any_of(results->second.rbegin(), results->second.rend(), [&](const StepRecord& stored) {
    StepRecord earlier = with_observation(stored, found.evidence);
    return key_of(earlier.fingerprint) == key && find_observed_change(index, earlier).reason.empty() &&
           take_result(workflow_.steps[index], earlier, key_of(stored.fingerprint), found);
  });
}

bool Survey::take_result(const Step& step, const StepRecord& earlier, const std::string& key,
                         Assessment& found) {
  auto renamed = absent_.find(key);
  if (!find_changed_target(earlier).empty()) return false;
  const StepRecord* last = history_.find(step.name);
  bool is_renamed = renamed != absent_.end() && history_.steps.at(renamed->second).is_result();
  bool is_last = last != nullptr && last->is_result() && last->job_name == earlier.job_name;
  bool must_move = false;
  for (const auto& [output, digest] : earlier.digests.value_or(Values())) {
    if (store_.is_in_place(output, digest)) continue;
    if (!store_.has(output, digest)) return false;
    must_move = true;
  }
  auto exists = [this](const std::string& output) {
    return std::filesystem::exists(workflow_.path_of(output));
  };
  if (!must_move && !std::ranges::all_of(step.outputs, exists)) return false;
  if (!step.is_restorable && (must_move || (!is_renamed && !is_last))) return false;
  found.record = earlier;
  found.record.fingerprint = found.evidence.fingerprint;
  found.record.prepared = store_.find_prepared(step.outputs, !must_move);
  found.record.was_overwritten = last != nullptr && last->was_overwritten;
  if (is_renamed) found.former_name = renamed->second;
  if (must_move) {
    found.decision = {Action::restore, found.decision.reason};
  } else {
    found.decision = {Action::record, "it is up to date"};
  }
  return true;
}

void Survey::assess_job(std::size_t index, bool is_forced, bool may_adopt, Assessment& found) {
  const Step& step = workflow_.steps[index];
  const StepRecord* last = history_.find(step.name);
  if (last != nullptr)
    found.record = with_observation(
        last->origin == Origin::earlier_release ? upgraded(*last, found.evidence) : *last, found.evidence);
  found.decision = decide(last == nullptr ? nullptr : &found.record, found.evidence.fingerprint);
  found.has_changed = found.record.fingerprint != found.evidence.fingerprint;
  if (!found.has_changed && !is_forced) {
    ObservedChange change = find_observed_change(index, found.record);
    found.has_changed = !change.reason.empty();
    found.has_edited_file = change.is_edit;
    if (found.has_changed) found.decision = {Action::start, change.reason};
  }
  if (found.decision.action == Action::resume && step.resumed.empty()) found.decision.action = Action::start;
  if (found.decision.action == Action::keep) check_outputs(found);
  if (found.decision.action == Action::keep && last != nullptr && !last->observation)
    found.decision.reason = kUpToDateForEarlierRelease;
  if (is_forced) found.decision = {Action::start, step.runs_always ? "it always runs" : "it is forced"};
  if ((found.decision.action != Action::start && found.decision.action != Action::resume) ||
      (!is_forced && may_adopt && find_adoption(index, found)) ||
      (!is_forced && found.decision.action == Action::start && find_earlier_result(index, found))) {
    std::ranges::move(observed_.warnings_of(observation_of(&found.record)),
                      std::back_inserter(found.evidence.warnings));
    return;
  }
  bool resumes = found.decision.action == Action::resume;
  Observation known = observed_.refreshed(index, observation_of(&found.record), resumes);
  if (resumes) known[kResumedPart] = "";
  found.record = {.fingerprint = found.evidence.fingerprint,
                  .outputs = step.outputs,
                  .prepared = store_.find_prepared(step.outputs),
                  .written = found.record.written,
                  .touched = found.record.touched,
                  .was_overwritten = found.record.was_overwritten,
                  .observation = observations_.add(step.is_observed ? std::move(known) : Observation())};
  for (const auto& [path, input] : found.evidence.inputs) found.record.stamps[path] = input.stamp;
}

Values Survey::find_targets(const StepRecord& record) {
  auto is_output = [this](const std::string& path) {
    const auto* producer = workflow_.producers.containing(path);
    auto contains_path = [&](const std::string& output) {
      return is_within(path, workflow_.path_of(output));
    };
    return producer != nullptr &&
           std::ranges::any_of(workflow_.steps[producer->second].outputs, contains_path);
  };
  Values targets;
  FileView files;
  for (const std::string& output : record.outputs) {
    std::string path = workflow_.path_of(output);
    if (record.prepared.contains(output) || !std::filesystem::is_symlink(path)) continue;
    std::vector<std::string> aliases = files.aliases_of(path);
    std::string target = join_path(parent_of(path), std::filesystem::read_symlink(path).native());
    // The text of the link misleads if ".." follows another link.
    if (std::error_code missing; !std::filesystem::equivalent(target, path, missing)) target = aliases.back();
    if (!is_output(target) && !is_output(aliases.back()))
      targets[workflow_.shortened(target)] = digests_.of_output(target, true).digest;
  }
  return targets;
}

std::string Survey::find_changed_target(const StepRecord& record) {
  for (const auto& [target, digest] : record.targets) {
    if (digests_.of_output(workflow_.path_of(target), true).digest != digest) return target;
  }
  return "";
}

// If `ended` is not 0, no output may have changed after that time.
void Survey::record_outputs(StepRecord& record, std::int64_t ended) {
  Values digests;
  for (const std::string& output : record.outputs) {
    std::string path = workflow_.path_of(output);
    bool is_prepared = record.prepared.contains(output);
    if (record.state == StepState::succeeded && !std::filesystem::exists(path)) {
      record.state = StepState::failed;
      record.message = "the command succeeded, but did not create the output " + output;
    }
    Snapshot snapshot = digests_.of_output(path, is_prepared);
    digests[output] = snapshot.digest;
    if (ended != 0 && snapshot.changed > ended)
      record.stale_reason = "the output " + output + " changed after the job had ended";
  }
  record.digests = std::move(digests);
  if (record.state == StepState::succeeded) record.targets = find_targets(record);
}

}  // namespace troupe::workflow
