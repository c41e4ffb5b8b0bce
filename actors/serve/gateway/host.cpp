#include "actors/serve/gateway/host.h"

#include <fmt/core.h>

#include <algorithm>
#include <ctime>
#include <numeric>

#include "actors/serve/gateway/rows.h"
#include "actors/serve/model/plain.h"
#include "actors/serve/protocol/infer.h"
#include "actors/serve/replica/place_replicas.h"
#include "troupe/errors.h"
#include "troupe/http.h"

namespace troupe::serve {
namespace {

using namespace std::chrono_literals;

constexpr auto kDeadlineStep = 2ms;
constexpr auto kAdapting = 100ms;
constexpr auto kMostPatience = 30s;  // with the other replicas, once the first can compute

std::uint64_t ns(std::chrono::nanoseconds time) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(time.count(), 0));
}

Outcome describe(const std::exception& failure) {
  if (const auto* wrong = dynamic_cast<const BadRequest*>(&failure))
    return {{}, wrong->status, wrong->what()};
  const auto* ours = dynamic_cast<const Failure*>(&failure);
  if (ours == nullptr) return {{}, 500, std::string("the model failed: ") + failure.what()};
  const Error& error = ours->error();
  if (error.kind == ErrorKind::unavailable) return {{}, 503, error.message, true};
  return {{},
          500,
          "the model failed: " + error.message,
          error.kind == ErrorKind::actor_died || error.kind == ErrorKind::deadline_exceeded};
}

std::unique_ptr<Model> load(const ModelVersion& version, const Deployment& deployment, Blobs& blobs,
                            const std::stop_token& unwanted) {
  ModelOptions options{deployment.python, std::chrono::milliseconds(deployment.timeout_ms)};
  if (!deployment.is_placed()) return load_model(version, blobs, options, unwanted);
  return std::make_unique<WorkerPool>(place_replicas(version, deployment, options), unwanted);
}

}  // namespace

struct Host::Work {
  std::uint64_t ticket = 0, priority = 0;
  Values inputs;
  std::int64_t rows = 1;
  bool has_rows = false;  // that may join others
  Clock::time_point came, deadline;
  std::function<bool()> is_unwanted;
  OnOutcome on_outcome;
  std::function<void()> task;              // instead of computing the inputs
  bool is_late = false, has_left = false;  // under the host's lock
  std::atomic<bool> is_answered{false};    // by its deadline, perhaps, while it is computed
};

Host::Host(const ModelVersion& version, const Deployment& deployment, Blobs& blobs,
           const std::stop_token& unwanted)
    : version_(version),
      deployment_(deployment),
      model_(load(version, deployment, blobs, unwanted)),
      pool_(dynamic_cast<WorkerPool*>(model_.get())),
      computes_here_(model_->is_quick() && deployment.batch_rows == 0),
      queue_(
          {deployment.batch_rows, std::chrono::microseconds(deployment.batch_delay_us), deployment.queue}) {
  warm_up();
  if (computes_here_) return;
  scale(deployment.replicas, deployment.scaling);
  wait_for_replicas(unwanted);
  keeper_ = std::thread([this] { look_after(); });
}

Host::~Host() {
  {
    std::lock_guard lock(mutex_);
    ends_ = true;
  }
  for (auto* all : {&has_work_, &has_deadline_, &has_replicas_}) all->notify_all();
  if (keeper_.joinable()) keeper_.join();
  for (std::thread& thread : threads_) thread.join();
  for (auto& [ticket, work] : waiting_) finish(*work, {{}, 503, "the model was unloaded; retry the request"});
}

void Host::scale(std::uint32_t replicas, const Scaling& scaling) {
  std::lock_guard lock(mutex_);
  deployment_.replicas = replicas;
  deployment_.scaling = scaling;
  if (computes_here_) return;
  scaler_.reset();
  if (scaling.most > 0) scaler_.emplace(scaling, std::max(replicas, active_.load()));
  wanted_ = scaler_ ? scaler_->replicas() : std::max<std::uint32_t>(replicas, 1);
  adapt();
  has_deadline_.notify_all();
}

// An update changes over when the new ones can do what the old ones did.
void Host::wait_for_replicas(const std::stop_token& unwanted) {
  auto limit = Clock::now() + kMostPatience;
  std::unique_lock lock(mutex_);
  while (active_ < wanted_ && pool_->is_growing() && Clock::now() < limit && !unwanted.stop_requested()) {
    has_deadline_.wait_for(lock, kAdapting / 10);
    adapt();
  }
}

bool Host::is_settled() const {
  return active_ == wanted_ && (!scaler_ || wanted_ == deployment_.scaling.least);
}

// Replicas take part when they are there.
void Host::adapt() {
  if (scaler_) wanted_ = scaler_->update(Clock::now(), waiting_.size() + running_.size());
  std::uint32_t active = wanted_;
  if (pool_ != nullptr) {
    pool_->resize(wanted_);
    active = std::min(wanted_, static_cast<std::uint32_t>(pool_->size()));
    // One that tries, and tells why there are none.
    if (active == 0 && wanted_ > 0 && !pool_->is_growing()) active = 1;
  }
  active_ = active;
  while (threads_.size() < active)
    threads_.emplace_back([this, number = static_cast<std::uint32_t>(threads_.size())] { work(number); });
  has_replicas_.notify_all();
}

// One row of zeros: memory is there, and code has run, when the first client comes.
void Host::warm_up() {
  if (model_->signature().inputs.empty()) return;
  Values inputs = zeros_for(signature());
  try {
    Values outputs = model_->predict(inputs);
    if (std::string wrong = check(outputs); !wrong.empty())
      throw_failure(Error(ErrorKind::invalid_argument,
                          fmt::format("{} failed its warmup request: {}", version_.name(), wrong)));
    samples_.keep(inputs, {});  // the first client's request comes beside it
  } catch (const Failure& failure) {
    if (failure.error().kind != ErrorKind::actor_error) throw;
    std::printf("%s rejected the all-zero warmup request: %s\n", version_.name().c_str(), failure.what());
  } catch (const BadRequest& refusal) {
    std::printf("%s rejected the all-zero warmup request: %s\n", version_.name().c_str(), refusal.what());
  }
}

// Whoever refuses or fails on all that clients have had an answer to would fail them all.
void Host::try_with(const std::vector<Values>& samples) {
  std::string why;
  for (const Values& sample : samples) {
    InferRequest request;
    request.inputs = sample;
    try {
      match(request, signature(), deployment_.name);
    } catch (const BadRequest&) {
      return;  // it takes something else, and is meant to
    }
    try {
      why = check(model_->predict(request.inputs));
    } catch (const std::exception& failure) {
      why = describe(failure).why;
    }
    if (why.empty()) return;
  }
  if (!why.empty())
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("{} fails on all replayed recent requests: {}", version_.name(), why)));
}

// What clients are told that it gives; empty: it did.
std::string Host::check(const Values& outputs) const {
  for (const Port& port : signature().outputs) {
    auto found =
        std::find_if(outputs.begin(), outputs.end(), [&](const Value& one) { return one.name == port.name; });
    if (found == outputs.end()) return fmt::format("the model did not return the output '{}'", port.name);
    if (!fits(found->shape, port.shape) || datatype_of(*found) != port.datatype)
      return fmt::format("the model's output '{}' must be {} {}, got {} {}", port.name, port.datatype,
                         to_string(port.shape), datatype_of(*found), to_string(found->shape));
  }
  return "";
}

Outcome Host::run(const Values& inputs) {
  auto begin = Clock::now();
  Outcome out;
  try {
    out.outputs = model_->predict(inputs);
    if (std::string wrong = check(out.outputs); !wrong.empty()) out = {{}, 500, wrong};
  } catch (const std::exception& failure) {
    out = describe(failure);
  }
  auto end = Clock::now();
  counts_.computed_ns += ns(end - begin);
  ++counts_.batches;
  if (out.status != 200) return out;
  auto rows = static_cast<std::size_t>(rows_of(inputs, signature()).value_or(1));
  counts_.rows += rows;
  if (rows < counts_.by_rows.size()) {
    ++counts_.by_rows[rows].batches;
    counts_.by_rows[rows].ns += ns(end - begin);
  }
  samples_.keep(inputs, end);
  return out;
}

void Host::count(int status, Clock::duration time) {
  ++(status == 200 ? counts_.answered : counts_.failed);
  counts_.last_unix_ms = static_cast<std::uint64_t>(std::time(nullptr)) * 1000;
  traffic_.count(status, time);
}

void Host::finish(Work& work, Outcome outcome) {
  if (work.is_answered.exchange(true)) return;
  count(outcome.status, Clock::now() - work.came);
  work.on_outcome(std::move(outcome));
}

void Host::predict(Values inputs, std::uint64_t priority, std::chrono::microseconds timeout,
                   std::function<bool()> is_unwanted, OnOutcome on_outcome) {
  if (computes_here_) {
    auto came = Clock::now();
    Outcome out = run(inputs);
    count(out.status, Clock::now() - came);
    return on_outcome(std::move(out));
  }
  auto work = std::make_shared<Work>();
  auto rows = rows_of(inputs, signature());
  work->has_rows = rows.has_value();
  work->rows = rows.value_or(1);
  work->inputs = std::move(inputs);
  work->came = Clock::now();
  std::chrono::microseconds limit = std::chrono::milliseconds(deployment_.timeout_ms);
  if (timeout.count() > 0) limit = std::min(limit, timeout);
  work->deadline = work->came + limit;
  // 1 is the highest; those who say nothing come in the middle.
  work->priority = priority == 0 ? UINT64_MAX / 2 : priority;
  work->is_unwanted = std::move(is_unwanted);
  work->on_outcome = std::move(on_outcome);
  enqueue(work);
}

void Host::generate(std::string request, OnPiece on_piece, std::function<bool()> is_unwanted,
                    OnOutcome on_outcome) {
  if (computes_here_) return on_outcome({{}, 400, "this model does not support text generation"});
  enqueue_task([this, request = std::move(request),
                on_piece = std::move(on_piece)] { model_->generate(request, on_piece); },
               std::move(is_unwanted), std::move(on_outcome));
}

void Host::handle(Request request, Response& response, std::function<bool()> is_unwanted,
                  OnOutcome on_outcome) {
  if (version_.format == "dense") {
    response = model_->handle(request);
    return on_outcome({});
  }
  enqueue_task([this, inputs = to_values(std::move(request)),
                &response] { response = to_response(model_->predict(inputs)); },
               std::move(is_unwanted), std::move(on_outcome));
}

void Host::enqueue_task(std::function<void()> task, std::function<bool()> is_unwanted, OnOutcome on_outcome) {
  auto work = std::make_shared<Work>();
  work->came = Clock::now();
  work->deadline = work->came + std::chrono::milliseconds(deployment_.timeout_ms);
  work->priority = UINT64_MAX / 2;
  work->on_outcome = std::move(on_outcome);
  work->is_unwanted = std::move(is_unwanted);
  work->task = std::move(task);
  enqueue(work);
}

void Host::enqueue(const std::shared_ptr<Work>& work) {
  Outcome refused;
  {
    std::unique_lock lock(mutex_);
    auto wait = queue_.expected_wait(std::max<int>(static_cast<int>(active_.load()), 1));
    if (deployment_.batch_rows > 0 && work->rows > deployment_.batch_rows) {
      refused = {{},
                 400,
                 "inference request batch-size must be <= " + std::to_string(deployment_.batch_rows) +
                     " for " + deployment_.name};
    } else if (queue_.is_full()) {
      refused = {{}, 429, fmt::format("the request queue of {} is full", deployment_.name)};
    } else if (work->came + wait > work->deadline) {
      refused = {
          {},
          429,
          fmt::format("the request would time out: the expected queue time is about {}ms", wait / 1ms)};
    } else {
      work->ticket = ++last_ticket_;
      queue_.add({work->ticket, work->rows, work->came}, work->priority);
      waiting_.emplace(work->ticket, work);
      is_full_ = queue_.is_full();
      bool is_news = queue_.is_worth_a_look(), is_first = waiting_.size() + running_.size() == 1;
      lock.unlock();  // or who is woken would wait for it at once
      if (is_news) has_work_.notify_one();
      if (is_first) has_deadline_.notify_one();
      return;
    }
  }
  finish(*work, std::move(refused));
}

void Host::work(std::uint32_t number) {
  std::unique_lock lock(mutex_);
  while (!ends_) {
    if (number >= active_) {
      has_work_.notify_one();  // it may have been woken instead of another
      has_replicas_.wait(lock);
      continue;
    }
    auto decision = queue_.next(Clock::now());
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
      // Nobody has answered it yet: those who are late are gone from here.
      work.has_left = work.is_unwanted && work.is_unwanted();
      if (work.task) work.deadline = Clock::time_point::max();  // each piece has its own
      batch.push_back(found.mapped());
      running_.insert(std::move(found));
    }
    is_full_ = queue_.is_full();
    if (queue_.waiting() > 0) has_work_.notify_one();
    lock.unlock();
    auto begin = Clock::now();
    compute(batch);
    lock.lock();
    queue_.computed(batch.size(), Clock::now() - begin);
    for (std::uint64_t ticket : decision.batch) running_.erase(ticket);
  }
}

// Those that are of one kind are computed together; the others one after the other.
void Host::compute(const std::vector<std::shared_ptr<Work>>& batch) {
  telemetry::Span computing("batch", "serve");
  if (computing) computing.describe(std::to_string(batch.size()) + " requests to " + version_.name());
  std::vector<Work*> together;
  auto now = Clock::now();
  for (const auto& work : batch) {
    counts_.waited_ns += ns(now - work->came);
    if (work->has_left)
      finish(*work, {{}, 499, "the client disconnected"});
    else
      together.push_back(work.get());
  }
  for (Work* work : std::exchange(together, {})) {
    if (!work->task) {
      together.push_back(work);
      continue;
    }
    Outcome out;
    try {
      work->task();
    } catch (const std::exception& failure) {
      out = describe(failure);
    }
    finish(*work, std::move(out));
  }
  for (auto first = together.begin(); first != together.end();) {
    auto end = std::stable_partition(first + 1, together.end(), [&](const Work* work) {
      return (*first)->has_rows && work->has_rows && are_alike(work->inputs, (*first)->inputs);
    });
    std::span alike(std::exchange(first, end), end);
    if (alike.size() > 1 && answer_together(alike)) continue;
    for (Work* work : alike)
      if (!work->is_answered) finish(*work, run(work->inputs));
  }
}

// False: one of them may have spoilt it for the others.
bool Host::answer_together(std::span<Work* const> alike) {
  std::vector<const Values*> parts;
  std::vector<std::int64_t> rows;
  for (Work* work : alike) {
    parts.push_back(&work->inputs);
    rows.push_back(work->rows);
  }
  Outcome all = run(join_rows(parts));
  if (all.is_lost) {  // whatever has ended that replica would end the next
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

void Host::look_after() {
  std::unique_lock lock(mutex_);
  auto adapted = Clock::now();
  while (!ends_) {
    bool is_idle = waiting_.empty() && running_.empty();
    if (is_idle && is_settled()) {
      has_deadline_.wait(lock);
      adapted = {};  // whoever comes first after a pause need not wait for a replica's turn
      continue;
    }
    end_late_ones(lock);
    if (auto now = Clock::now(); now - adapted >= kAdapting) {
      adapted = now;
      adapt();
    }
    has_deadline_.wait_for(lock, is_idle ? kAdapting : kDeadlineStep);
  }
}

void Host::end_late_ones(std::unique_lock<std::mutex>& lock) {
  auto now = Clock::now();
  std::vector<std::shared_ptr<Work>> late;
  for (auto* all : {&waiting_, &running_})
    for (const auto& [ticket, work] : *all)
      if (now >= work->deadline && !std::exchange(work->is_late, true)) late.push_back(work);
  if (late.empty()) return;
  for (const auto& work : late)
    if (waiting_.erase(work->ticket) > 0) queue_.remove(work->ticket, work->priority);
  is_full_ = queue_.is_full();
  lock.unlock();
  for (const auto& work : late) finish(*work, {{}, 504, "the request timed out waiting for the model"});
  lock.lock();
}

}  // namespace troupe::serve
