#include "actors/serve/model/worker_pool.h"

#include <algorithm>
#include <cstdio>

#include "troupe/errors.h"

namespace troupe::serve {
namespace {

using namespace std::chrono_literals;

constexpr auto kPatience = 10s;  // after one that could not be made, as long as others can be asked

std::unique_ptr<Worker> warmed_up(std::unique_ptr<Worker> worker) {
  try {
    if (!worker->signature().inputs.empty()) worker->predict(zeros_for(worker->signature()));
  } catch (const std::exception&) {
    if (worker->has_ended()) throw;  // else it dislikes zeros, which it may
  }
  return worker;
}

}  // namespace

WorkerPool::WorkerPool(Make make, const std::stop_token& unwanted) : make_(std::move(make)) {
  free_.push_back(make_(unwanted));
  signature_ = free_.back()->signature();
}

WorkerPool::~WorkerPool() { ending_.request_stop(); }

void WorkerPool::make_one() {
  ++making_;
  background_.push_back(std::async(std::launch::async, [this] {
    std::unique_ptr<Worker> made;
    bool has_failed = false;
    try {
      made = warmed_up(make_(ending_.get_token()));
    } catch (...) {
      has_failed = true;
      // Not for clients: it shows the model's code.
      if (!ending_.stop_requested())
        std::fprintf(stderr, "failed to load a replica: %s\n", exception_text().c_str());
    }
    std::lock_guard lock(mutex_);
    --making_;
    // One too many ends after the lock.
    if (made && free_.size() + busy_ < std::max<std::size_t>(wanted_, 1)) free_.push_back(std::move(made));
    has_failed_ = has_failed;
    if (has_failed) patient_until_ = Clock::now() + kPatience;
    changed_.notify_all();
  }));
}

// Its end may take a while.
void WorkerPool::end(std::unique_ptr<Worker> worker) {
  background_.push_back(
      std::async(std::launch::async, [worker = std::move(worker)]() mutable { worker.reset(); }));
}

void WorkerPool::fill() {
  std::erase_if(background_, [](auto& one) { return one.wait_for(0s) == std::future_status::ready; });
  while (!free_.empty() && free_.size() + busy_ > wanted_) {
    end(std::move(free_.back()));
    free_.pop_back();
  }
  if (Clock::now() < patient_until_) return;
  while (free_.size() + busy_ + making_ < wanted_) make_one();
}

std::unique_ptr<Worker> WorkerPool::take() {
  std::unique_lock lock(mutex_);
  for (bool has_tried = false;; has_tried = true) {
    while (!free_.empty()) {
      auto near = std::find_if(free_.rbegin(), free_.rend(), [](const auto& one) { return one->is_near(); });
      if (near != free_.rend()) near->swap(free_.back());
      auto one = std::move(free_.back());
      free_.pop_back();
      if (!one->has_ended()) {  // some die while they have nothing to do
        ++busy_;
        return one;
      }
      end(std::move(one));
    }
    if (busy_ + making_ == 0) {
      if (has_tried && has_failed_)
        throw_failure(Error(ErrorKind::unavailable, "no replica could be loaded; see the server log"));
      has_failed_ = false;  // an old failure says nothing about the next
      make_one();
    }
    changed_.wait(lock, [this] { return !free_.empty() || busy_ + making_ == 0; });
  }
}

void WorkerPool::give_back(std::unique_ptr<Worker> worker) {
  bool is_lost = worker->has_ended();
  std::lock_guard lock(mutex_);
  --busy_;
  if (is_lost)
    end(std::move(worker));
  else
    free_.push_back(std::move(worker));
  fill();  // so that the next client need not wait for it
  changed_.notify_all();
}

void WorkerPool::resize(std::size_t wanted) {
  std::lock_guard lock(mutex_);
  wanted_ = wanted;
  fill();
}

std::size_t WorkerPool::size() const {
  std::lock_guard lock(mutex_);
  return free_.size() + busy_;
}

bool WorkerPool::is_growing() const {
  std::lock_guard lock(mutex_);
  return making_ > 0;
}

bool WorkerPool::is_ready() const {
  std::lock_guard lock(mutex_);
  return free_.size() + busy_ > 0 || making_ == 0;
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

void WorkerPool::generate(const std::string& request, const OnPiece& on_piece) {
  with_worker([&](Worker& worker) { worker.generate(request, on_piece); });
}

}  // namespace troupe::serve
