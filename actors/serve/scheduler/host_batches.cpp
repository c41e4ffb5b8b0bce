// The part of Host that runs inference requests, alone and in batches.
#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <numeric>

#include "actors/serve/scheduler/host_work.h"
#include "actors/serve/scheduler/rows.h"
#include "troupe/http.h"

namespace troupe::serve {
namespace {

std::uint64_t ns(std::chrono::nanoseconds time) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(time.count(), 0));
}

// A loader that takes requests one by one reports the failure of one as its status and its message.
std::optional<Outcome> failure_in(const Values& response) {
  if (response.size() != 1 || response[0].name != ".error" || response[0].texts.size() != 2)
    return std::nullopt;
  const std::vector<std::string>& texts = response[0].texts;
  return texts[0] == "400" ? Outcome{{}, 400, texts[1]} : Outcome{{}, 500, "the model failed: " + texts[1]};
}

}  // namespace

struct Host::Batch {
  std::uint64_t kind = 0;
  std::vector<const Values*> requests{};
  std::vector<std::int64_t> rows{};
  std::vector<Values> responses{};  // One for each request, or none if the requests must run alone.

  std::int64_t total_rows() const { return std::accumulate(rows.begin(), rows.end(), std::int64_t{0}); }
};

void Host::classify(Work& work) const {
  if (deployment_.batch_rows == 0) return;
  if (const std::optional<RepositoryModel>& model = description_.model) {
    const Shape& shape = work.inputs.front().shape;
    if (!model->has_dynamic_batching || shape.empty() || shape[0] > model->max_batch_size) return;
    work.rows = std::clamp<std::int64_t>(shape[0], 1, deployment_.batch_rows);
    work.kind = 1;
  } else if (auto rows = rows_of(work.inputs, signature())) {
    work.rows = *rows;
    work.kind = batch_kind_of(work.inputs);
  }
  if (!audit_.allows_batches()) work.kind = 0;
}

// It bypasses the statistics.
Outcome Host::call_model(const Values& inputs) try {
  Outcome out;
  out.outputs = model_->predict(inputs);
  if (std::string wrong = check_outputs(out.outputs, signature()); !wrong.empty()) return {{}, 500, wrong};
  return out;
} catch (const std::exception& failure) {
  return outcome_of(failure);
}

void Host::count_model_call(const Outcome& outcome, std::int64_t rows, Clock::duration time) {
  counts_.computed_ns += ns(time);
  ++counts_.batches;
  if (outcome.is_model_exit()) ++counts_.errors;
  if (outcome.status != 200) return;
  auto size = static_cast<std::size_t>(rows);
  counts_.rows += size;
  traffic_.count_batch(size);
  if (size < counts_.by_rows.size()) {
    ++counts_.by_rows[size].batches;
    counts_.by_rows[size].ns += ns(time);
  }
}

Outcome Host::run(const Values& inputs, std::uint64_t kind) {
  auto begin = Clock::now();
  Outcome out = call_model(inputs);
  std::int64_t rows = rows_of(inputs, signature()).value_or(1);
  count_model_call(out, rows, Clock::now() - begin);
  if (out.status != 200) return out;
  if (kind != 0) observe_form(kind, out.outputs, rows);
  keep_sample(inputs);
  return out;
}

void Host::refuse_batching(const std::string& why) {
  if (why.empty() || !audit_.refuse(why)) return;
  std::printf("%s: %s\n", deployment_.name.c_str(), batching_refusal().c_str());
  std::fflush(stdout);
}

std::string Host::batching_refusal() const {
  if (audit_.allows_batches()) return "";
  return fmt::format(
      "batching is turned off for version {}, because a response could depend on other requests: {}",
      version_.number, audit_.refusal());
}

void Host::observe_form(std::uint64_t kind, const Values& outputs, std::int64_t rows) {
  if (takes_requests_ || !is_audited_) return;
  refuse_batching(describe_missing_rows(outputs, rows));
  refuse_batching(audit_.check_form(kind, outputs));
}

Outcome Host::run_batch(Batch& batch) {
  Outcome all = call_model(takes_requests_ ? pack_requests(batch.requests) : join_rows(batch.requests));
  if (all.status != 200) return all;
  observe_form(batch.kind, all.outputs, batch.total_rows());
  if (takes_requests_)
    batch.responses = unpack_responses(std::move(all.outputs));
  else if (describe_missing_rows(all.outputs, batch.total_rows()).empty())
    batch.responses = split_rows(std::move(all.outputs), batch.rows);
  if (batch.responses.size() != batch.requests.size()) batch.responses.clear();
  return {};
}

void Host::extend_deadlines(std::span<Work* const> works, Clock::duration by) {
  std::lock_guard lock(mutex_);
  for (Work* work : works) set_deadline(*work, work->deadline + by);
}

// Its time does not count against the requests or the version. If one fails alone, all run alone.
void Host::audit(Batch& batch, std::span<Work* const> waiting) {
  constexpr std::chrono::hours kSuspension{24 * 365};
  if (!is_audited_ || batch.responses.empty()) return;
  std::vector<std::size_t> chosen = audit_.choose(batch.kind, batch.requests);
  std::erase_if(chosen, [&](std::size_t i) { return failure_in(batch.responses[i]).has_value(); });
  bool agrees = audit_.allows_batches();
  if (agrees && chosen.empty()) return;
  auto begin = Clock::now();
  extend_deadlines(waiting, kSuspension);
  for (auto i = chosen.begin(); agrees && i != chosen.end(); ++i) {
    Outcome alone = call_model(*batch.requests[*i]);
    std::string difference =
        alone.status == 200 ? describe_difference(alone.outputs, batch.responses[*i]) : "";
    if (!difference.empty())
      refuse_batching(difference + "; `batching: {verify: false}` suits a model that is random");
    agrees = alone.status == 200 && audit_.allows_batches();
  }
  extend_deadlines(waiting, Clock::now() - begin - kSuspension);
  if (!agrees)
    batch.responses.clear();
  else if (chosen.size() > 1)
    audit_.confirm(batch.kind, batch.requests);
}

// The model may reject these requests, and is then tested only with those of its clients.
void Host::test_batching() {
  if (deployment_.batch_rows == 0 || !is_audited_) return;
  std::vector<Values> requests = generate_requests(signature());
  Batch batch;
  for (const Values& request : requests) {
    std::int64_t rows = request.front().shape[0];
    if (batch.total_rows() + rows > deployment_.batch_rows) continue;
    Outcome alone = call_model(request);
    if (alone.is_lost) return;
    if (alone.status != 200) continue;
    batch.kind = batch_kind_of(request);
    observe_form(batch.kind, alone.outputs, rows);
    batch.requests.push_back(&request);
    batch.rows.push_back(rows);
  }
  if (batch.requests.size() < 2 || !audit_.allows_batches()) return;
  run_batch(batch);
  audit(batch, {});
}

Host::Clock::duration Host::compute(const std::vector<std::shared_ptr<Work>>& batch) {
  telemetry::Span computing("batch", "serve");
  if (computing) computing.describe(std::to_string(batch.size()) + " requests to " + version_.name());
  std::vector<Work*> together;
  auto now = Clock::now();
  for (const auto& work : batch) {
    counts_.waited_ns += ns(now - work->arrived);
    traffic_.count_queue_time(now - work->arrived);
    if (work->has_left)
      finish(*work, {{}, 499, "the client disconnected"});
    else if (work->task)
      run_task(*work);
    else
      together.push_back(work.get());
  }
  Clock::duration audit_time{};
  // The kind of a batch is only a hash.
  auto is_alike = [&](const Work* work) {
    return takes_requests_ || are_alike(work->inputs, together[0]->inputs);
  };
  if (together.size() > 1 && audit_.allows_batches() && std::ranges::all_of(together, is_alike) &&
      answer_together(together, audit_time))
    return audit_time;
  for (Work* work : together)
    if (!work->is_answered) finish(*work, run(work->inputs, work->kind));
  return audit_time;
}

// Returns false if the requests must run alone. A single one may have caused the batch to fail.
bool Host::answer_together(std::span<Work* const> alike, Clock::duration& audit_time) {
  Batch batch{alike[0]->kind};
  for (Work* work : alike) {
    batch.requests.push_back(&work->inputs);
    batch.rows.push_back(work->rows);
  }
  auto begin = Clock::now();
  Outcome all = run_batch(batch);
  count_model_call(all, batch.total_rows(), Clock::now() - begin);
  if (all.is_lost) {  // A retry would crash the next replica too.
    for (Work* work : alike) finish(*work, all);
    return true;
  }
  begin = Clock::now();
  audit(batch, alike);
  audit_time = Clock::now() - begin;
  if (batch.responses.empty()) return false;
  if (!failure_in(batch.responses[0])) keep_sample(alike[0]->inputs);
  HttpBurst burst;
  for (std::size_t i = 0; i < alike.size(); ++i) {
    std::optional<Outcome> failure = failure_in(batch.responses[i]);
    finish(*alike[i], failure ? std::move(*failure) : Outcome{std::move(batch.responses[i]), 200, {}});
  }
  return true;
}

void Host::predict_in_slices(Values inputs, IsUnwanted is_unwanted, OnOutcome on_outcome) {
  if (deployment_.batch_rows == 0 || rows_of(inputs, signature()).value_or(0) <= deployment_.batch_rows)
    return predict(std::move(inputs), 0, {}, std::move(is_unwanted), std::move(on_outcome));
  auto task = [this, slices = slice_rows(std::move(inputs), deployment_.batch_rows)](Work& work) {
    std::vector<Values> responses;
    for (const Values& slice : slices) {
      Outcome part = run(slice);
      if (part.status == 200) part.why = describe_missing_rows(part.outputs, slice[0].shape[0]);
      if (part.why.empty() && !responses.empty() && !are_alike(responses[0], part.outputs))
        part.why = "the model's outputs have other shapes or datatypes in each batch";
      if (!part.why.empty() || work.is_answered) {
        if (part.status == 200) part.status = 500;
        finish(work, std::move(part));
        return 500;
      }
      responses.push_back(std::move(part.outputs));
    }
    std::vector<const Values*> parts;
    parts.reserve(responses.size());
    for (const Values& response : responses) parts.push_back(&response);
    finish(work, {join_rows(parts), 200, {}});
    return 200;
  };
  enqueue_task(std::move(task), std::move(is_unwanted), std::move(on_outcome));
}

}  // namespace troupe::serve
