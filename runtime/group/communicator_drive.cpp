// Decides which thread executes a communicator's operations. Usually its own thread does. A caller that waits
// for a small operation executes it itself (help()), which saves two wakeups. While callers do so, the
// communicator's thread is not woken for small operations, but polls for any that no caller has executed.
#include <algorithm>

#include "core/base/clock.h"
#include "runtime/group/communicator.h"
#include "runtime/group/nccl_path.h"

namespace troupe {
namespace {

constexpr auto kDoze = std::chrono::milliseconds(1);
constexpr int kMaxWary = 1024;
// Longer operations move to the communicator's thread, because the caller may have other work.
constexpr std::int64_t kMaxHelpNs = 2'000'000;

}  // namespace

bool Communicator::is_small(const Operation& operation) const {
  if (small_ == 0 || operation.kind == OpKind::connect || operation.kind == OpKind::split) return false;
  const Tensor& tensor = operation.in.defined() ? operation.in : operation.out;
  std::size_t max = is_collective(operation.kind) ? small_ : Messages::kMaxBytes;
  return !tensor.defined() || tensor.nbytes() <= max;
}

bool Communicator::has_work() const {
  return !queue_.empty() || collective_ || (messages_ && !messages_->empty());
}

void Communicator::enqueue(Operation operation, Item::Local local) {
  bool small = is_small(operation);
  queue_.push_back(make_item(std::move(operation), local));
  deadline_ns_ = std::min(deadline_ns_, queue_.back().operation.deadline_ns);
  if (busy_) mesh_->set_deadline(deadline_ns_);
  if (messaging_) mesh_->wake();
  if (!small) call_thread();
  if (!dozes_) changed_.notify_all();
}

// Requires the lock, like the functions above.
void Communicator::call_thread() {
  called_ = true;
  changed_.notify_all();
}

Result<void> Communicator::run(Operation operation) {
  std::unique_lock lock(mutex_);
  if (busy_ || !connected_ || broken_ || has_work() || gpu_ != nullptr) {
    lock.unlock();
    return submit(std::move(operation)).wait();
  }
  queue_.push_back(make_item(std::move(operation)));
  Work work = queue_.back().work;
  busy_ = true;
  lock.unlock();
  drive({&work, INT64_MAX, true});
  lock.lock();
  busy_ = false;
  if (has_work() || broken_) call_thread();
  lock.unlock();
  return work.wait();
}

void Communicator::help(const Work& work, std::int64_t limit) {
  std::int64_t until = steady_ns() + kMaxHelpNs;
  if (limit != 0) until = std::min(until, limit);
  {
    std::lock_guard lock(mutex_);
    if (busy_ || small_ == 0 || broken_) return;
    busy_ = true;
    ++helps_;
    if (wary_ > 0) --wary_;
  }
  drive({&work, until, false});
  std::lock_guard lock(mutex_);
  busy_ = false;
  if (!work.done() || broken_)
    call_thread();
  else if (called_ || (!dozes_ && has_work()))
    changed_.notify_all();
}

void Communicator::loop() {
  bool closed = false;
  std::uint64_t seen = 0;
  std::unique_lock lock(mutex_);
  for (;;) {
    dozes_ = helps_ != seen && wary_ == 0;
    seen = helps_;
    auto must = [&] { return stopping_ || (broken_ && (!closed || has_work())); };
    if (dozes_) {
      changed_.wait_for(lock, kDoze, [&] { return !busy_ && (called_ || must()); });
      if (busy_ || (!called_ && !must() && (helps_ != seen || !has_work()))) continue;
      // No caller has waited for this operation, as with continuations. Polling is suspended, so that the
      // next operations are not delayed too.
      if (!called_ && !must()) wary_ = wariness_ = std::min(2 * wariness_, kMaxWary);
    } else {
      changed_.wait(lock, [&] { return helps_ != seen || (!busy_ && (has_work() || must())); });
      // A caller that has helped is likely to return for the remaining operations.
      if (busy_ || (helps_ != seen && !called_ && !must())) continue;
    }
    called_ = dozes_ = false;
    busy_ = true;
    lock.unlock();
    if (!broken()) drive({nullptr, INT64_MAX, true});
    if (broken()) {
      fail_all();
      if (!closed) {
        wait_for_launched(false);
        if (gpu_ != nullptr) gpu_->close();
        // The callers are notified first, because closing many connections is slow.
        agreement_.reset();
        mesh_->close();
        if (completion_) completion_->mesh().close();
        closed = true;
      }
    }
    lock.lock();
    busy_ = false;
    if (stopping_ && !has_work()) return;
  }
}

void Communicator::drive(const Turn& turn) {
  while (turn.work == nullptr || !turn.work->done()) {
    if (collective_) {
      if (!go_on(turn)) return;
      continue;
    }
    begin_messages();
    if (messages_ && !messages_->empty()) {
      if (!go_on_with_messages(turn)) return;
    } else if (!begin_next(turn.may_block)) {
      return;
    }
  }
}

// Starts the next queued operation, except for a new message that can run concurrently with others.
bool Communicator::begin_next(bool may_block) {
  std::unique_lock lock(mutex_);
  if (broken_ || queue_.empty() || !(may_block || is_small(queue_.front().operation))) return false;
  bool is_message = messages_ && !is_collective(queue_.front().operation.kind);
  if (is_message && queue_.front().ticket.is_next()) return true;
  Item item = std::move(queue_.front());
  queue_.pop_front();
  mesh_->set_deadline(deadline_ns_ = earliest_deadline(item.operation.deadline_ns));
  lock.unlock();
  if (item.local == Item::Local::marker)
    conclude(item, {});
  else if (is_message && wait_for_turn(item))
    begin_message(std::move(item));
  else if (is_message)
    conclude(item, mesh_failure(item));
  else
    collective_.emplace(std::move(item));
  return true;
}

// Fails all remaining operations with the error that broke the communicator.
void Communicator::fail_all() {
  Outcome why{broken(), true};
  if (collective_) {
    Item item = std::move(collective_->item);
    collective_.reset();
    conclude(item, why);
  }
  if (messages_)
    for (Item& item : messages_->give_up()) conclude(item, why);
  for (;;) {
    std::unique_lock lock(mutex_);
    if (queue_.empty()) return;
    Item item = std::move(queue_.front());
    queue_.pop_front();
    lock.unlock();
    conclude(item, why);
  }
}

}  // namespace troupe
