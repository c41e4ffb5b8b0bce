#include "actors/serve/scheduler/host.h"

#include <fmt/core.h>

#include <algorithm>
#include <ctime>

#include "actors/serve/deployment/model_options.h"
#include "actors/serve/model/linked_worker.h"
#include "actors/serve/protocol/plain.h"
#include "actors/serve/registry/registry.h"
#include "actors/serve/replica/load_model.h"
#include "actors/serve/replica/place_replicas.h"
#include "actors/serve/scheduler/host_work.h"
#include "core/text/strings.h"

namespace troupe::serve {
namespace {

using namespace std::chrono_literals;

constexpr auto kAdaptInterval = 100ms;
constexpr auto kIdleAdaptInterval = 500ms;
constexpr auto kCongestionPollInterval = 2ms;

}  // namespace

Host::Host(ModelGroup& group, const VersionShare& share, const Deployment& deployment,
           const std::shared_ptr<SpareReservations>& spare, const OnPeerCall& on_peer_call,
           const std::stop_token& unwanted)
    : group_(group),
      version_(Registry(blobs_).read(share.record)),
      deployment_(deployment),
      options_(model_options(deployment, share, version_, blobs_)),
      model_(deployment.is_placed() ? std::make_unique<WorkerPool>(
                                          with_links(place_replicas(version_, deployment, options_, spare),
                                                     options_, on_peer_call),
                                          unwanted, options_)
                                    : load_model(version_, blobs_, options_, unwanted, on_peer_call)),
      pool_(dynamic_cast<WorkerPool*>(model_.get())),
      computes_here_(model_->is_quick() && deployment.batch_rows == 0),
      description_(
          text::is_one_of(options_.choice.format, {"huggingface", "pt2", "python", "triton", "application"})
              ? ModelDescription::of(*model_)
              : ModelDescription()),
      takes_requests_(text::is_one_of(options_.choice.format, {"huggingface", "triton"})),
      // Dense networks are independent by construction, and the Hugging Face loader tests its own batches.
      is_audited_(deployment.verifies_batches &&
                  !text::is_one_of(options_.choice.format, {"dense", "huggingface"})),
      queue_(
          {deployment.batch_rows, std::chrono::microseconds(deployment.batch_delay_us), deployment.queue}) {
  if (deployment.batch_rows > 0) refuse_batching(description_.unbatched);
}

bool Host::can_serve(const VersionShare& share, const Deployment& update) const {
  return version_.record == share.record && group_.deployment().is_served_like(update) &&
         (share.file.empty() || share.file == options_.choice.file);
}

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
  // An engine's requests have no side effects, but one that crashes an engine must not crash all of them.
  const std::uint32_t retries = deployment_.retries.value_or(uses_engine() ? 1 : 0);
  return std::make_shared<Dispatcher>(Dispatcher::Options{
      deployment_.name, deployment_.queue, std::chrono::milliseconds(deployment_.timeout_ms),
      std::chrono::milliseconds(deployment_.stream_timeout_ms), retries, uses_engine(), &traffic_,
      [this](const Outcome& outcome, Clock::duration time) { count(outcome, time); },
      [this] { ++counts_.errors; }});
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

bool Host::is_idle() const {
  auto lingers = [](const auto& engine) { return engine->lingering() > 0; };
  Load now = load();
  return now.running + now.waiting == 0 && (!dispatcher_ || std::ranges::none_of(pool_->engines(), lingers));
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
  if (pool_ != nullptr && dispatcher_) {
    std::optional<Outcome> refusal;
    if (is_unavailable() && !pool_->is_growing()) {
      refusal = Outcome{.outputs = {},
                        .status = 503,
                        .why = "no replica could be loaded; see the server log",
                        .is_cluster_fault = pool_->has_cluster_fault()};
    }
    dispatcher_->set_engines(pool_->engines(), std::move(refusal));
  }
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

void Host::keep_sample(const Values& inputs) {
  if (samples_.is_due(Route::infer, Clock::now())) samples_.add({inputs});
}

void Host::count(int status, Clock::duration time, bool is_error) {
  ++(status == 200 ? counts_.answered : counts_.failed);
  if (is_error) ++counts_.errors;
  counts_.last_unix_ms = static_cast<std::uint64_t>(std::time(nullptr)) * 1000;
  traffic_.count(status, time);
}

// The exit of a replica is one error, however many requests it has cut off, so it is counted elsewhere.
void Host::count(const Outcome& outcome, Clock::duration time) {
  count(outcome.status, time,
        outcome.status >= 500 && outcome.status != 504 && !outcome.is_cluster_fault &&
            !outcome.is_model_exit());
}

void Host::finish(Work& work, Outcome outcome, std::optional<int> counted_status) {
  if (!outcome.is_lost && work.is_slow.exchange(false)) ++counts_.errors;
  if (work.is_answered.exchange(true)) return;
  if (counted_status)
    count(*counted_status, Clock::now() - work.arrived, *counted_status >= 500 && *counted_status != 504);
  else if (!outcome.is_rerouted)
    count(outcome, Clock::now() - work.arrived);
  work.on_outcome(std::move(outcome));
}

void Host::predict(Values inputs, std::uint64_t priority, std::chrono::microseconds timeout,
                   IsUnwanted is_unwanted, OnOutcome on_outcome, TensorStream stream) {
  if (dispatcher_ && deployment_.batch_rows == 0 && description_.links("infer"))
    return predict_over_link(inputs, priority, timeout, std::move(is_unwanted), std::move(on_outcome),
                             std::move(stream));
  if (computes_here_) {
    auto arrived = Clock::now();
    Outcome out = run(inputs);
    count(out, Clock::now() - arrived);
    return on_outcome(std::move(out));
  }
  auto work = std::make_shared<Work>();
  work->inputs = std::move(inputs);
  classify(*work);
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
  if (description_.links("generate")) {
    return dispatch(
        {.path = "", .body = std::move(request), .is_stream = client->is_stream(), .head = "generate"},
        std::move(prompt), std::make_shared<ChunkReader>(client, std::move(keep_sample)));
  }
  auto task = [this, client, keep_sample = std::move(keep_sample), request = std::move(request)](Work& work) {
    model_->generate(request, [&](const std::string& chunk) { return pass_chunk(work, *client, chunk); });
    if (work.has_expired) throw BadRequest(kStreamTimeoutMessage, 504);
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
  auto end = work.arrived + std::chrono::milliseconds(deployment_.stream_timeout_ms);
  if (client.is_stream()) {
    while (client.is_congested() && !client.is_unwanted() && Clock::now() < end)
      std::this_thread::sleep_for(kCongestionPollInterval);
    work.has_expired = wants_more && Clock::now() >= end;
    if (work.has_expired) return false;
    deadline = std::min(Clock::now() + std::chrono::milliseconds(deployment_.timeout_ms), end);
  }
  lock.lock();
  set_deadline(work, deadline);
  work.is_deadline_stream_timeout = client.is_stream() && deadline == end;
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
    begin += compute(batch);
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
    Outcome outcome = outcome_of(failure);
    if (outcome.is_model_exit()) ++counts_.errors;
    finish(work, std::move(outcome));
  }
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
  std::vector<bool> is_slow;
  for (const auto& work : late) {
    if (waiting_.erase(work->ticket) > 0) queue_.remove(work->ticket, work->priority);
    // A long queue, or a client's own short deadline, is not the fault of the version.
    is_slow.push_back(work->started <= now - std::chrono::milliseconds(deployment_.timeout_ms) / 2);
  }
  queue_changed();
  lock.unlock();
  for (std::size_t i = 0; i < late.size(); ++i) {
    // Nothing changes the deadline of a late request.
    finish(*late[i],
           {{}, 504, late[i]->is_deadline_stream_timeout ? kStreamTimeoutMessage : kRequestTimeoutMessage});
    late[i]->is_slow = is_slow[i];
  }
  lock.lock();
}

}  // namespace troupe::serve
