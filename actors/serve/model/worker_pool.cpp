#include "actors/serve/model/worker_pool.h"

#include <algorithm>
#include <cstdio>

#include "actors/serve/model/lost_replicas.h"
#include "actors/serve/model/probe.h"
#include "troupe/errors.h"

namespace troupe::serve {
namespace {

using namespace std::chrono_literals;

constexpr auto kRetryPause = 10s;  // A request that finds no worker does not wait for it.

}  // namespace

WorkerPool::WorkerPool(Make make, const std::stop_token& unwanted, const ModelOptions& options)
    : make_(std::move(make)), warmup_(options.warmup), limits_(options.limits) {
  free_.push_back(make_(unwanted));
  signature_ = free_.back()->signature();
  generates_ = free_.back()->generates();
  has_engines_ = free_.back()->engine() != nullptr;
  pipe_ = free_.back()->pipe();
}

WorkerPool::~WorkerPool() {
  std::lock_guard lock(mutex_);
  unwanted_.request_stop();
  for (auto& worker : std::exchange(free_, {})) end(std::move(worker));  // They exit in parallel.
}

std::size_t WorkerPool::count_staying() const {
  auto stays = [](const auto& worker) { return !worker->last_start(); };
  return static_cast<std::size_t>(std::ranges::count_if(free_, stays) + std::ranges::count_if(busy_, stays));
}

void WorkerPool::make_one() {
  ++making_;
  background_.push_back(std::async(std::launch::async, [this, unwanted = unwanted_.get_token()] {
    std::unique_ptr<Worker> made;  // A surplus worker is destroyed after the lock.
    std::string failure;
    bool is_cluster_fault = false;
    try {
      load_despite_losses([&] {
        made = make_(unwanted);
        warm_up_worker(*made, warmup_, limits_.hang);
      });
    } catch (const Failure& error) {
      failure = error.error().message;
      is_cluster_fault = dynamic_cast<const ClusterFault*>(&error) != nullptr;
    } catch (...) {
      failure = exception_text();
    }
    if (!failure.empty() && !unwanted.stop_requested())
      std::fprintf(stderr, "failed to load a replica: %s\n", failure.c_str());
    std::lock_guard lock(mutex_);
    --making_;
    if (failure.empty() && count_staying() < std::max<std::size_t>(wanted_, 1))
      free_.push_back(std::move(made));
    if (!unwanted.stop_requested()) {
      failure_ = failure;
      is_cluster_fault_ = is_cluster_fault;
      if (!failure.empty()) next_attempt_ = Clock::now() + kRetryPause;
    }
    changed_.notify_all();
  }));
}

// The exit of a process takes a while.
void WorkerPool::end(std::unique_ptr<Worker> worker) {
  background_.push_back(
      std::async(std::launch::async, [worker = std::move(worker)]() mutable { worker.reset(); }));
}

void WorkerPool::drop_unusable() {
  for (auto& worker : free_) {
    auto last_start = worker->last_start();
    if (worker->has_ended() || (last_start && Clock::now() > *last_start)) end(std::move(worker));
  }
  std::erase(free_, nullptr);
}

void WorkerPool::fill() {
  std::erase_if(background_, [](auto& one) { return one.wait_for(0s) == std::future_status::ready; });
  std::size_t staying = count_staying();
  std::size_t all = free_.size() + busy_.size();
  for (auto worker = free_.rbegin(); worker != free_.rend() && all > wanted_; ++worker) {
    if (!(*worker)->last_start()) {
      if (staying <= wanted_) continue;
      --staying;
    }
    --all;
    end(std::move(*worker));
  }
  std::erase(free_, nullptr);
  if (staying >= wanted_ && staying > 0) failure_.clear();
  while (staying + making_ < wanted_ && Clock::now() >= next_attempt_) make_one();
}

std::unique_ptr<Worker> WorkerPool::take() {
  std::unique_lock lock(mutex_);
  for (bool has_tried = false;;) {
    while (!free_.empty()) {
      auto rank = [](const auto& worker) {
        return (worker->last_start() ? 0 : 2) + (worker->is_near() ? 1 : 0);
      };
      std::ranges::max_element(free_.rbegin(), free_.rend(), {}, rank)->swap(free_.back());
      auto worker = std::move(free_.back());
      free_.pop_back();
      auto last_start = worker->last_start();
      if (!worker->has_ended() && (!last_start || Clock::now() <= *last_start)) {
        busy_.push_back(worker.get());
        return worker;
      }
      end(std::move(worker));
    }
    if (busy_.empty() && making_ == 0) {
      // The reason is not for clients, because it may show the model's code.
      if (has_tried && !failure_.empty()) {
        Error why(ErrorKind::unavailable, "no replica could be loaded; see the server log");
        if (is_cluster_fault_) throw ClusterFault(why);
        throw_failure(why);
      }
      make_one();
    }
    has_tried = making_ > 0;
    changed_.wait(lock, [this] { return !free_.empty() || (busy_.empty() && making_ == 0); });
  }
}

void WorkerPool::give_back(std::unique_ptr<Worker> worker) {
  bool is_lost = worker->has_ended();
  std::lock_guard lock(mutex_);
  std::erase(busy_, worker.get());
  if (is_lost)
    end(std::move(worker));
  else
    free_.push_back(std::move(worker));
  fill();
  changed_.notify_all();
}

void WorkerPool::resize(std::size_t wanted) {
  std::lock_guard lock(mutex_);
  wanted_ = wanted;
  drop_unusable();
  // A surplus worker that waits for resources would take them from another version.
  if (making_ > 0 && count_staying() >= wanted_) std::exchange(unwanted_, {}).request_stop();
  fill();
  changed_.notify_all();
}

std::size_t WorkerPool::size() const {
  std::lock_guard lock(mutex_);
  return free_.size() + busy_.size();
}

bool WorkerPool::is_growing() const {
  std::lock_guard lock(mutex_);
  return making_ > 0;
}

bool WorkerPool::is_ready() const {
  if (auto all = has_engines_ ? engines() : std::vector<std::shared_ptr<Engine>>(); !all.empty())
    return std::ranges::any_of(all, &Engine::is_ready);
  std::lock_guard lock(mutex_);
  return free_.size() + busy_.size() > 0 || (making_ == 0 && failure_.empty());
}

std::string WorkerPool::failure() const {
  std::lock_guard lock(mutex_);
  return failure_;
}

bool WorkerPool::has_cluster_fault() const {
  std::lock_guard lock(mutex_);
  return !failure_.empty() && is_cluster_fault_;
}

std::vector<std::string> WorkerPool::nodes() const {
  std::lock_guard lock(mutex_);
  std::vector<std::string> out;
  out.reserve(free_.size() + busy_.size());
  for (const auto& worker : free_) out.push_back(worker->node());
  for (const Worker* worker : busy_) out.push_back(worker->node());
  return out;
}

std::vector<std::string> WorkerPool::written_files() const {
  std::vector<Worker::ListFiles> lists;
  {
    std::lock_guard lock(mutex_);
    for (const auto& worker : free_) lists.push_back(worker->written_files());
    for (const Worker* worker : busy_) lists.push_back(worker->written_files());
  }
  std::vector<std::string> files;
  for (const Worker::ListFiles& list : lists)
    if (list) files.append_range(list());
  return files;
}

std::vector<std::shared_ptr<Engine>> WorkerPool::engines() const {
  std::lock_guard lock(mutex_);
  std::vector<std::shared_ptr<Engine>> out;
  out.reserve(free_.size() + busy_.size());
  for (const auto& worker : free_) out.push_back(worker->engine());
  for (const Worker* worker : busy_) out.push_back(worker->engine());
  std::erase(out, nullptr);
  return out;
}

void WorkerPool::with_worker(const std::function<void(Worker&)>& work) {
  auto mine = take();
  try {
    work(*mine);
  } catch (...) {
    give_back(std::move(mine));
    throw;
  }
  give_back(std::move(mine));
}

Values WorkerPool::predict(const Values& inputs) {
  Values out;
  with_worker([&](Worker& worker) { out = worker.predict(inputs); });
  return out;
}

void WorkerPool::generate(const std::string& request, const OnChunk& on_piece) {
  with_worker([&](Worker& worker) { worker.generate(request, on_piece); });
}

}  // namespace troupe::serve
