// The part of Survey that concludes jobs, and that applies what they were observed to use.
#include <fmt/core.h>

#include <algorithm>

#include "actors/workflow/attempt.h"
#include "actors/workflow/evidence.h"
#include "actors/workflow/survey.h"

namespace troupe::workflow {

const Observation& Survey::observation_of(const StepRecord* record) {
  const Observation* found = observations_.find(record == nullptr ? "" : record->observation.value_or(""));
  return found != nullptr ? *found : *observations_.find("");
}

ObservedChange Survey::find_observed_change(std::size_t index, const StepRecord& record) {
  if (!workflow_.steps[index].is_observed || just_reviewed_.contains(record.job_name)) return {};
  if (observations_.find(record.observation.value_or("")) == nullptr)
    return {"the record of the files that it has read is missing"};
  return observed_.find_change(index, observation_of(&record));
}

// Release 0.4 found imported modules and their variables by name. They count as if it had observed them.
StepRecord Survey::with_observation(StepRecord record, const Evidence& evidence) {
  if (record.observation) return record;
  Observation observation;
  std::erase_if(record.fingerprint, [&](const auto& entry) {
    std::string part = entry.first;
    if (evidence.fingerprint.contains(part)) return false;
    if (part.starts_with(kInputPart))
      observation[std::string(kNeedPart) + part.substr(kInputPart.size())] = "";
    if (part.starts_with(kParameterPart)) part.replace(0, kParameterPart.size(), kVariablePart);
    if (part == kNamePart) part = std::string(kVariablePart) + kStepVariable;
    return (part.starts_with(kInputPart) || part.starts_with(kVariablePart)) &&
           observation.emplace(part, entry.second).second;
  });
  record.observation = observations_.add(std::move(observation));
  return record;
}

// After an edit, the step may no longer read what its last job has read.
bool Survey::may_have_other_needs(std::size_t index) {
  const StepRecord* last = history_.find(workflow_.steps[index].name);
  bool is_edited = false;
  file_problem_in([&] {
    if (last == nullptr) return;
    Evidence evidence = gather(index, last->written);
    is_edited = last->fingerprint != evidence.fingerprint || find_observed_change(index, *last).is_edit;
  });
  return is_edited;
}

bool Survey::follow_jobs() {
  std::size_t known = observed_.count_additions();
  for (const auto& [name, record] : history_.steps) {
    if (record.state == StepState::running) observed_.follow(name, record.job_name);
  }
  if (observed_.count_additions() == known) return false;
  digests_.forget();
  return true;
}

void Survey::review_job(std::size_t index, const JobView* job, Conclusion& conclusion) {
  StepRecord& record = conclusion.record;
  const observation::Accesses* accesses = observed_.follow(workflow_.steps[index].name, record.job_name);
  Evidence now = gather_evidence(workflow_, index, {}, finder_, digests_);
  std::set<std::string> changed_before = record.touched;
  for (auto& [path, input] : now.inputs) {
    if (input.is_declared) continue;
    input.is_written = accesses != nullptr && observed_.has_written(*accesses, workflow_.path_of(path));
    // It takes no second job to show who has changed such a file, or a log that other steps write.
    if (input.is_written || history_.written.contains(path)) record.touched.insert(path);
  }
  if (!record.observation) {
    std::erase_if(record.stamps, [&](const auto& entry) {
      return !now.inputs.contains(entry.first) && is_present(workflow_.path_of(entry.first));
    });
  }
  conclusion.repeats |= review_inputs(record, now);
  if (accesses == nullptr) return;
  JobReview review = observed_.review(index, *accesses, observation_of(&record), now,
                                      modification_time(attempt_file(workflow_, record.job_name)));
  record.observation = observations_.add(std::move(review.observation));
  conclusion.has_learned = review.has_learned;
  auto unfinished = std::ranges::find_if(review.producers, [this](std::size_t producer) {
    return statuses_[producer].state != StepState::succeeded;
  });
  conclusion.waits = unfinished != review.producers.end();
  if (review.stale_reason.empty() && review.producers.empty()) just_reviewed_.insert(record.job_name);
  if (!review.stale_reason.empty()) record.stale_reason = review.stale_reason;
  // A file that changes during every job, such as a log, must not keep the step from finishing. The digest
  // stands for its name, which may not be valid in JSON.
  if (!review.changed_file.empty()) record.touched.insert(digest_of_text(review.changed_file));
  conclusion.repeats |=
      !review.stale_reason.empty() && !changed_before.contains(digest_of_text(review.changed_file));
  if (record.state != StepState::failed || job == nullptr || job->was_stopped || !review.has_learned) {
    conclusion.waits &= record.state == StepState::succeeded;
  } else if (conclusion.waits || (!review.stale_reason.empty() && review.changed_file.empty())) {
    record.state = StepState::pending;
    if (conclusion.waits)
      record.stale_reason = fmt::format("its job needed an output of the step {}, which had not finished",
                                        workflow_.steps[*unfinished].name);
  }
}

Conclusion Survey::conclude(std::optional<std::size_t> index, StepRecord started,
                            const std::optional<JobView>& job, const std::string& run, bool was_watched) {
  Conclusion conclusion{std::move(started)};
  StepRecord& record = conclusion.record;
  record.state = job && (!job->was_stopped || record.run == run) ? job->state : StepState::pending;
  record.message = job ? job->message : "the cluster does not know its job";
  if (record.state == StepState::running) return conclusion;
  std::int64_t ended = 0;
  if (job && record.state == StepState::succeeded && !was_watched)
    ended = latest_end_of(attempt_file(workflow_, record.job_name), job->duration_ms);
  std::string problem = file_problem_in([&] {
    std::string name = record.job_name.substr(0, record.job_name.rfind('-'));
    std::size_t known = observed_.count_additions();
    observed_.follow(name, record.job_name);
    if (observed_.count_additions() != known) digests_.forget();
    observed_.settle_additions(name, record);
    record_outputs(record, ended);
    conclusion.repeats = !record.stale_reason.empty();
    if (record.origin == Origin::earlier_release) return;
    if (index) return review_job(*index, job ? &*job : nullptr, conclusion);
    record.stale_reason = "it was not in the file when its job ended";
  });
  observed_.forget(record.job_name);
  if (!problem.empty() && record.state == StepState::succeeded) {
    record.state = StepState::failed;
    record.message = problem;
  }
  record.stamps.clear();
  conclusion.repeats &= record.state == StepState::succeeded;
  return conclusion;
}

}  // namespace troupe::workflow
