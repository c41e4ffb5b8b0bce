#include "actors/serve/scheduler/host.h"

#include <fmt/core.h>

#include <algorithm>
#include <ctime>
#include <numeric>

#include "actors/serve/deployment/model_options.h"
#include "actors/serve/protocol/plain.h"
#include "actors/serve/registry/registry.h"
#include "actors/serve/replica/load_model.h"
#include "actors/serve/replica/place_replicas.h"
#include "actors/serve/scheduler/rows.h"
#include "troupe/http.h"

namespace troupe::serve {
namespace {

using namespace std::chrono_literals;

constexpr auto kAdaptInterval = 100ms;
constexpr auto kIdleAdaptInterval = 500ms;
constexpr std::uint64_t kDefaultPriority = UINT64_MAX / 2;  // 1 is the highest.

std::uint64_t ns(std::chrono::nanoseconds time) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(time.count(), 0));
}

}  // namespace

struct Host::Work {
  std::uint64_t ticket = 0;
  std::uint64_t priority = kDefaultPriority;
  Values inputs;
  std::int64_t rows = 1;
  std::uint64_t kind = 0;  // As in BatchQueue.
  Clock::time_point arrived = Clock::now();
  IsUnwanted is_unwanted;
  OnOutcome on_outcome;
  Task task;  // If it is set, it runs instead of an inference.
  // These are guarded by the host's lock.
  Clock::time_point deadline;
  Clock::time_point started = Clock::time_point::max();
  bool is_late = false;
  bool has_left = false;
  std::atomic<bool> is_answered{false};  // The timer thread may answer while the request runs.
};

Host::Host(const VersionShare& share, const Deployment& deployment,
           const std::shared_ptr<SpareReservations>& spare, const std::stop_token& unwanted)
    : version_(Registry(blobs_).read(share.record)),
      deployment_(deployment),
      options_(model_options(deployment, share, version_, blobs_)),
      model_(deployment.is_placed()
                 ? std::make_unique<WorkerPool>(place_replicas(version_, deployment, options_, spare),
                                                unwanted, options_)
                 : load_model(version_, blobs_, options_, unwanted)),
      pool_(dynamic_cast<WorkerPool*>(model_.get())),
      computes_here_(model_->is_quick() && deployment.batch_rows == 0),
      queue_(
          {deployment.batch_rows, std::chrono::microseconds(deployment.batch_delay_us), deployment.queue}) {}

Host::~Host() {
  {
    std::lock_guard lock(mutex_);
    ends_ = true;
  }
  for (auto* all : {&has_work_, &has_deadline_, &has_replicas_}) all->notify_all();
  if (timer_.joinable()) timer_.join();
  for (std::thread& thread : threads_) thread.join();
  for (auto& [ticket, work] : waiting_) finish(*work, {{}, 503, "the model was unloaded; retry the request"});
  if (!waiting_.empty()) traffic_.set_queue_length(0);
}

std::shared_ptr<Dispatcher> Host::make_dispatcher() {
  if (pool_ == nullptr || !pool_->has_engines()) return nullptr;
  return std::make_shared<Dispatcher>(Dispatcher::Options{
      deployment_.name, deployment_.queue, std::chrono::milliseconds(deployment_.timeout_ms),
      std::chrono::milliseconds(deployment_.stream_timeout_ms), uses_engine(), &traffic_,
      [this](int status, Clock::duration time) { count(status, time); }});
}

TokenMeter& Host::tokens() {
  std::call_once(tokens_created_, [this] {
    tokens_.emplace(deployment_.name, version_.number);
    has_tokens_ = true;
  });
  return *tokens_;
}

std::size_t Host::in_progress() const {
  return waiting_.size() + running_.size() + (dispatcher_ ? dispatcher_->in_progress() : 0);
}

Host::Load Host::load() const {
  std::lock_guard lock(mutex_);
  std::size_t all = in_progress();
  std::size_t waiting = std::min(all, waiting_.size() + (dispatcher_ ? dispatcher_->waiting() : 0));
  return {all - waiting, waiting};
}

void Host::scale(std::uint32_t replicas, const Scaling& scaling) {
  if (computes_here_) return;
  std::lock_guard lock(mutex_);
  scaler_.reset();
  if (scaling.max > 0) scaler_.emplace(scaling, std::max(replicas, replicas_.load()));
  wanted_ = scaler_ ? scaler_->replicas() : std::max<std::uint32_t>(replicas, 1);
  adapt();
  if (!timer_.joinable()) timer_ = std::thread([this] { run_timer_thread(); });
  has_deadline_.notify_all();
}

void Host::limit_replicas(std::optional<std::uint32_t> max) {
  if (computes_here_) return;
  std::lock_guard lock(mutex_);
  cap_ = max;
  adapt();
  has_deadline_.notify_all();
}

void Host::set_rerouting(bool reroutes) {
  std::vector<std::shared_ptr<Work>> moved;
  {
    std::lock_guard lock(mutex_);
    reroutes_ = reroutes;
    if (dispatcher_) dispatcher_->set_rerouting(reroutes);
    if (!reroutes) return;
    for (auto& [ticket, work] : std::exchange(waiting_, {})) {
      queue_.remove(ticket, work->priority);
      moved.push_back(std::move(work));
    }
    queue_changed();
  }
  std::ranges::sort(moved, {}, &Work::ticket);
  for (const auto& work : moved) finish(*work, rerouted_outcome());
}

std::uint32_t Host::ready_replicas() const {
  if (pool_ == nullptr || !pool_->has_engines()) return replicas();
  auto ready = std::ranges::count_if(pool_->engines(), &Engine::is_ready);
  return std::min(replicas(), static_cast<std::uint32_t>(ready));
}

std::uint32_t Host::wanted_replicas() const {
  std::lock_guard lock(mutex_);
  return wanted_;
}

bool Host::is_unavailable() const {
  return pool_ != nullptr && pool_->size() == 0 && !pool_->failure().empty();
}

void Host::adapt() {
  if (scaler_) wanted_ = scaler_->update(Clock::now(), in_progress());
  // A model that has failed at zero replicas keeps trying, because a load balancer sends it no requests.
  std::uint32_t target = std::min(std::max(wanted_, is_unavailable() ? 1U : 0U), cap_.value_or(UINT32_MAX));
  std::uint32_t loaded = target;
  active_ = target;
  if (pool_ != nullptr) {
    // A thread that has a batch, but no worker yet, would make the pool start a new one.
    pool_->resize(target == 0 && working_ > 0 ? 1 : target);
    loaded = std::min(target, static_cast<std::uint32_t>(pool_->size()));
    // Without replicas, one thread tries to load one, and reports a failure to the clients.
    active_ = loaded == 0 && target > 0 && !pool_->is_growing() ? 1 : loaded;
  }
  if (pool_ != nullptr && dispatcher_)
    dispatcher_->set_engines(pool_->engines(), is_unavailable() && !pool_->is_growing());
  replicas_ = loaded;
  while (threads_.size() < active_)
    threads_.emplace_back(
        [this, number = static_cast<std::uint32_t>(threads_.size())] { run_replica_thread(number); });
  has_replicas_.notify_all();
}

void Host::queue_changed() {
  is_full_ = queue_.is_full();
  traffic_.set_queue_length(queue_.waiting());
}

Outcome Host::run(const Values& inputs) {
  auto begin = Clock::now();
  Outcome out;
  try {
    out.outputs = model_->predict(inputs);
    if (std::string wrong = check_outputs(out.outputs, signature()); !wrong.empty()) out = {{}, 500, wrong};
  } catch (const std::exception& failure) {
    out = outcome_of(failure);
  }
  auto end = Clock::now();
  counts_.computed_ns += ns(end - begin);
  ++counts_.batches;
  if (out.status != 200) return out;
  auto rows = static_cast<std::size_t>(rows_of(inputs, signature()).value_or(1));
  counts_.rows += rows;
  traffic_.count_batch(rows);
  if (rows < counts_.by_rows.size()) {
    ++counts_.by_rows[rows].batches;
    counts_.by_rows[rows].ns += ns(end - begin);
  }
  if (samples_.is_due(Route::infer, end)) samples_.add({inputs});
  return out;
}

void Host::count(int status, Clock::duration time) {
  ++(status == 200 ? counts_.answered : counts_.failed);
  if (status >= 500 && status != 504) ++counts_.errors;
  counts_.last_unix_ms = static_cast<std::uint64_t>(std::time(nullptr)) * 1000;
  traffic_.count(status, time);
}

void Host::finish(Work& work, Outcome outcome, std::optional<int> counted_status) {
  if (work.is_answered.exchange(true)) return;
  if (!outcome.is_rerouted) count(counted_status.value_or(outcome.status), Clock::now() - work.arrived);
  work.on_outcome(std::move(outcome));
}

void Host::predict(Values inputs, std::uint64_t priority, std::chrono::microseconds timeout,
                   IsUnwanted is_unwanted, OnOutcome on_outcome) {
  if (computes_here_) {
    auto arrived = Clock::now();
    Outcome out = run(inputs);
    count(out.status, Clock::now() - arrived);
    return on_outcome(std::move(out));
  }
  auto work = std::make_shared<Work>();
  if (auto rows = rows_of(inputs, signature()); rows && deployment_.batch_rows > 0) {
    work->rows = *rows;
    work->kind = batch_kind_of(inputs);
  }
  work->inputs = std::move(inputs);
  if (priority > 0) work->priority = priority;
  work->is_unwanted = std::move(is_unwanted);
  work->on_outcome = std::move(on_outcome);
  std::chrono::microseconds limit = std::chrono::milliseconds(deployment_.timeout_ms);
  enqueue(work, timeout.count() > 0 ? std::min(limit, timeout) : limit);
}

void Host::generate(std::string request, const std::shared_ptr<GenerationClient>& client,
                    PromptPrefixes prompt) {
  if (computes_here_) return client->finish({{}, 400, "this model does not support text generation"});
  auto keep_sample = [this, request] {
    if (samples_.is_due(Route::generate, Clock::now())) samples_.add({{}, request});
  };
  if (dispatcher_) {
    return dispatch({.path = "/generate", .body = std::move(request), .is_stream = client->is_stream()},
                    std::move(prompt), std::make_shared<ChunkReader>(client, std::move(keep_sample)));
  }
  auto task = [this, client, keep_sample = std::move(keep_sample), request = std::move(request)](Work& work) {
    model_->generate(request, [&](const std::string& chunk) { return pass_chunk(work, *client, chunk); });
    if (!work.is_answered) keep_sample();
    return 200;
  };
  enqueue_task(
      std::move(task), [client] { return client->is_unwanted(); },
      [client](const Outcome& outcome) { client->finish(outcome); });
}

void Host::dispatch(EngineRequest request, PromptPrefixes prompt, std::shared_ptr<ResponseReader> reader) {
  dispatcher_->submit(std::move(request), std::move(prompt), std::move(reader));
  // A model at zero replicas starts one at once.
  if (replicas_ == 0) has_deadline_.notify_one();
}

// The deadline is suspended while the chunk is passed on, so the timer thread does not answer meanwhile.
bool Host::pass_chunk(Work& work, GenerationClient& client, const std::string& chunk) {
  std::unique_lock lock(mutex_);
  if (work.is_late) return false;
  Clock::time_point deadline = std::exchange(work.deadline, Clock::time_point::max());
  lock.unlock();
  bool wants_more = client.add(chunk);
  if (client.is_stream()) {
    deadline = std::min(Clock::now() + std::chrono::milliseconds(deployment_.timeout_ms),
                        work.arrived + std::chrono::milliseconds(deployment_.stream_timeout_ms));
  }
  lock.lock();
  set_deadline(work, deadline);
  return wants_more;
}

void Host::handle(Request request, Response& response, IsUnwanted is_unwanted, OnOutcome on_outcome) {
  if (options_.choice.format == "dense") {
    response = model_->handle(request);
    return on_outcome({});
  }
  auto task = [this, inputs = to_values(std::move(request)), &response](Work&) {
    response = to_response(model_->predict(inputs));
    if (response.status < 400 && samples_.is_due(Route::plain, Clock::now())) samples_.add({inputs});
    return response.status < 500 ? 200 : response.status;
  };
  enqueue_task(std::move(task), std::move(is_unwanted), std::move(on_outcome));
}

void Host::enqueue_task(Task task, IsUnwanted is_unwanted, OnOutcome on_outcome) {
  auto work = std::make_shared<Work>();
  work->on_outcome = std::move(on_outcome);
  work->is_unwanted = std::move(is_unwanted);
  work->task = std::move(task);
  enqueue(work, std::chrono::milliseconds(deployment_.timeout_ms));
}

std::optional<Outcome> Host::refusal_of(const Work& work, std::chrono::microseconds timeout) const {
  if (reroutes_) return rerouted_outcome();
  if (deployment_.batch_rows > 0 && work.rows > deployment_.batch_rows) {
    return Outcome{{},
                   400,
                   fmt::format("inference request batch-size must be <= {} for {}", deployment_.batch_rows,
                               deployment_.name)};
  }
  if (queue_.is_full())
    return Outcome{{}, 429, fmt::format("the request queue of {} is full", deployment_.name)};
  auto wait = queue_.expected_wait(std::max(static_cast<int>(active_), 1));
  if (!queue_.has_estimate() || wait <= timeout) return std::nullopt;
  return Outcome{
      {}, 429, fmt::format("the request would time out: the expected queue time is about {}ms", wait / 1ms)};
}

void Host::set_deadline(Work& work, Clock::time_point deadline) {
  work.deadline = deadline;
  if (deadline >= wake_at_) return;
  wake_at_ = deadline;
  has_deadline_.notify_one();
}

void Host::enqueue(const std::shared_ptr<Work>& work, std::chrono::microseconds timeout) {
  std::unique_lock lock(mutex_);
  if (std::optional<Outcome> refusal = refusal_of(*work, timeout)) {
    lock.unlock();
    return finish(*work, std::move(*refusal));
  }
  work->ticket = ++last_ticket_;
  queue_.add({work->ticket, work->rows, work->arrived, work->kind}, work->priority);
  waiting_.emplace(work->ticket, work);
  queue_changed();
  set_deadline(*work, work->arrived + timeout);
  // A model at zero replicas starts one at once.
  if (wanted_ == 0) has_deadline_.notify_one();
  bool is_update = queue_.may_be_due_earlier();
  lock.unlock();  // Otherwise, the thread that wakes up would block on it.
  if (is_update) has_work_.notify_one();
}

void Host::run_replica_thread(std::uint32_t number) {
  std::unique_lock lock(mutex_);
  while (!ends_) {
    if (number >= active_) {
      if (active_ > 0) has_work_.notify_one();  // It may have been woken up instead of an active thread.
      has_replicas_.wait(lock);
      continue;
    }
    auto decision = queue_.next(Clock::now(), active_ > working_ ? active_ - working_ : 1);
    if (decision.batch.empty()) {
      if (decision.wake)
        has_work_.wait_until(lock, *decision.wake);
      else
        has_work_.wait(lock);
      continue;
    }
    std::vector<std::shared_ptr<Work>> batch;
    for (std::uint64_t ticket : decision.batch) {
      auto found = waiting_.extract(ticket);
      Work& work = *found.mapped();
      // It has not been answered, because late requests leave the queue first.
      work.started = Clock::now();
      work.has_left = work.is_unwanted && work.is_unwanted();
      batch.push_back(found.mapped());
      running_.insert(std::move(found));
    }
    queue_changed();
    if (queue_.waiting() > 0) has_work_.notify_one();
    ++working_;
    lock.unlock();
    auto begin = Clock::now();
    compute(batch);
    lock.lock();
    --working_;
    auto computed = std::ranges::count(batch, false, &Work::has_left);
    queue_.computed(static_cast<std::size_t>(computed), Clock::now() - begin);
    for (std::uint64_t ticket : decision.batch) running_.erase(ticket);
  }
}

void Host::run_task(Work& work) {
  try {
    int status = work.task(work);
    finish(work, {}, status);
  } catch (const std::exception& failure) {
    finish(work, outcome_of(failure));
  }
}

void Host::compute(const std::vector<std::shared_ptr<Work>>& batch) {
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
  // The kind of a batch is only a hash.
  auto is_alike = [&](const Work* work) { return are_alike(work->inputs, together[0]->inputs); };
  if (together.size() > 1 && std::ranges::all_of(together, is_alike) && answer_together(together)) return;
  for (Work* work : together)
    if (!work->is_answered) finish(*work, run(work->inputs));
}

// Returns false if the batch has failed, which a single request may have caused.
bool Host::answer_together(std::span<Work* const> alike) {
  std::vector<const Values*> parts;
  std::vector<std::int64_t> rows;
  for (Work* work : alike) {
    parts.push_back(&work->inputs);
    rows.push_back(work->rows);
  }
  Outcome all = run(join_rows(parts));
  if (all.is_lost) {  // A retry would crash the next replica too.
    for (Work* work : alike) finish(*work, all);
    return true;
  }
  std::int64_t total = std::accumulate(rows.begin(), rows.end(), std::int64_t{0});
  auto has_rows = [&](const Value& value) { return !value.shape.empty() && value.shape[0] == total; };
  if (all.status != 200 || !std::all_of(all.outputs.begin(), all.outputs.end(), has_rows)) return false;
  auto outputs = split_rows(std::move(all.outputs), rows);
  HttpBurst burst;
  for (std::size_t i = 0; i < alike.size(); ++i) finish(*alike[i], {std::move(outputs[i]), 200, {}});
  return true;
}

void Host::run_timer_thread() {
  std::unique_lock lock(mutex_);
  while (!ends_) {
    end_late_ones(lock);
    adapt();
    bool is_calm = in_progress() == 0 && active_ == wanted_ && (!scaler_ || wanted_ == 0);
    wake_at_ = Clock::now() + (is_calm ? kIdleAdaptInterval : kAdaptInterval);
    for (const auto* all : {&waiting_, &running_})
      for (const auto& [ticket, work] : *all)
        if (!work->is_late) wake_at_ = std::min(wake_at_, work->deadline);
    if (!ends_) has_deadline_.wait_until(lock, Clock::time_point(wake_at_));
  }
}

void Host::end_late_ones(std::unique_lock<std::mutex>& lock) {
  auto now = Clock::now();
  std::vector<std::shared_ptr<Work>> late;
  for (auto* all : {&waiting_, &running_})
    for (const auto& [ticket, work] : *all)
      if (now >= work->deadline && !std::exchange(work->is_late, true)) late.push_back(work);
  if (late.empty()) return;
  for (const auto& work : late) {
    if (waiting_.erase(work->ticket) > 0) queue_.remove(work->ticket, work->priority);
    // A long queue, or a client's own short deadline, is not the fault of the version.
    if (work->started <= now - std::chrono::milliseconds(deployment_.timeout_ms) / 2) ++counts_.errors;
  }
  queue_changed();
  lock.unlock();
  for (const auto& work : late) finish(*work, {{}, 504, "the request timed out waiting for the model"});
  lock.lock();
}

}  // namespace troupe::serve
