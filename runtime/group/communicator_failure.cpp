// Determines the errors of operations after a lost rank, a broken connection or a timeout (communicator.h).
//
// Every collective begins with an exchange between all ranks, so once any rank has finished it, all have
// begun it. A collective that begins after a rank was lost fails, but one in progress may still succeed. The
// remaining ranks advance it without pausing, so a stall means that the lost rank's part is missing.
#include <algorithm>

#include "core/base/clock.h"
#include "core/base/throws_error.h"
#include "runtime/group/communicator.h"
#include "runtime/group/diagnosis.h"
#include "runtime/group/nccl_path.h"

namespace troupe {

void Communicator::lose(int rank, const Error& why) {
  std::vector<Part> parts;
  {
    std::unique_lock lock(mutex_);
    if (broken_ || lost_to(rank) != nullptr) return;
    // No rank can have finished an operation before this rank has connected.
    if (!path_ && rank != options_.rank && has_left_in_order(why) && !options_.device.is_cpu()) {
      // It may have left because of an error that this rank is about to find too, such as a shared GPU.
      lost_.push_back({rank, why});
      mesh_->abort(why);
      lock.unlock();
      return exchange_->cancel(why);
    }
    if (!path_ || rank == options_.rank) {
      lock.unlock();
      return abort(why);
    }
    lost_.push_back({rank, why});
    if (lost_to_needed() != nullptr) mesh_->hurry(options_.standstill.count());
    if (completion_ && !connected_) completion_->mesh().hurry(options_.standstill.count());
    parts = parts_;
    changed_.notify_all();
  }
  for (const Part& part : parts) part.lose(rank, why);
}

void Communicator::Part::lose(int rank, const Error& why) const {
  auto at = std::find(ranks.begin(), ranks.end(), rank);
  auto part = communicator.lock();
  if (!part) return;
  if (at != ranks.end()) return part->lose(static_cast<int>(at - ranks.begin()), why);
  if (has_left_in_order(why) || part->options_.device.is_cpu()) return;
  std::lock_guard lock(part->mutex_);
  part->death_in_parent_ = why;
  part->death_in_parent_ns_ = steady_ns();
  part->changed_.notify_all();
}

bool Communicator::has_left_in_order(const Error& why) {
  return why.cause && why.cause->kind == ErrorKind::cancelled;
}

const Error* Communicator::likely_cause() const {
  if (const Error* why = lost_to(kEveryRank)) return why;
  constexpr std::int64_t kRecentNs = 10'000'000'000;
  return death_in_parent_ && steady_ns() - death_in_parent_ns_ < kRecentNs ? &*death_in_parent_ : nullptr;
}

const Error* Communicator::lost_to(int needed) const {
  for (const Loss& one : lost_)
    if (needed == kEveryRank || needed == one.rank) return &one.why;
  return nullptr;
}

const Error* Communicator::lost_to_needed() const {
  for (int needed : needed_)
    if (const Error* why = lost_to(needed)) return why;
  return nullptr;
}

std::optional<Error> Communicator::begin(const Operation& operation) {
  std::lock_guard lock(mutex_);
  int needed = is_collective(operation.kind) ? kEveryRank : operation.root;
  if (broken_) return broken_;
  if (const Error* why = lost_to(needed)) return *why;
  needed_.push_back(needed);
  return std::nullopt;
}

void Communicator::end(const Operation& operation) {
  std::lock_guard lock(mutex_);
  auto at =
      std::find(needed_.begin(), needed_.end(), is_collective(operation.kind) ? kEveryRank : operation.root);
  if (at != needed_.end()) needed_.erase(at);
  if (!lost_.empty() && lost_to_needed() == nullptr) mesh_->hurry(0);
}

// Returns the outcome of an operation after the mesh has failed.
Communicator::Outcome Communicator::mesh_failure(const Item& item) {
  std::optional<MeshFailure> failure = mesh_->failure();
  if (!failure) return {Error(ErrorKind::internal, "the mesh failed without a reason"), true};
  {
    std::unique_lock lock(mutex_);
    // The monitor of the ranks knows why a connection was lost, so this waits for its report.
    if (failure->connection_lost)
      changed_.wait_for(lock, options_.grace, [&] {
        return broken_ || lost_to_needed() != nullptr || (gpu_ != nullptr && likely_cause() != nullptr);
      });
    if (broken_) return {*broken_, true};
    // The peer of a message may have exited because of another rank.
    if (const Error* why = failure->connection_lost ? likely_cause() : lost_to_needed()) return {*why, true};
  }
  // A neighbor whose deadline passed first has closed its connections.
  bool late_too = failure->connection_lost && steady_ns() >= item.operation.deadline_ns;
  if (late_too || failure->error.kind == ErrorKind::deadline_exceeded) return {late(item, *failure), true};
  Error error = failure->error;
  error.message = std::string(to_string(item.operation.kind)) + " #" + std::to_string(item.sequence) + ": " +
                  error.message + options_.numbering;
  return {error, true};
}

Communicator::Outcome Communicator::path_failure(const Item& item) {
  if (mesh_->failed()) return mesh_failure(item);
  if (gpu_ != nullptr) return {explain_lost_connection(gpu_->failure()), true};
  std::lock_guard lock(mutex_);
  const Error* why = lost_to_needed();
  return {why != nullptr ? *why : path_->failure(), true};
}

// A GPU rank notices a dead peer before the head does, and perhaps only through a third rank that has given
// up.
Error Communicator::explain_lost_connection(Error error) {
  error.message += options_.numbering;
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, options_.grace, [&] { return broken_ || likely_cause() != nullptr; });
  if (likely_cause() == nullptr) return error;
  Error why = *likely_cause();
  if (has_left_in_order(why) || lost_.empty()) why.message += "; " + error.message;
  return why;
}

Error Communicator::late(const Item& item, const MeshFailure& failure) {
  std::lock_guard lock(late_mutex_);
  if (late_) return *late_;
  bool has_other_groups =
      !options_.device.is_cpu() && LaunchQueue::of(device_index_).has_tickets_of_others(this);
  RankReport mine = recorder_.report();
  auto all = exchange_->collect(mine, deadline_after(options_.collecting));
  Error error(ErrorKind::deadline_exceeded,
              std::string(to_string(item.operation.kind)) + " #" + std::to_string(item.sequence) +
                  " of a group of " + std::to_string(options_.size) + " ranks, generation " +
                  std::to_string(options_.generation) + ": " + failure.error.message);
  std::optional<Finding> finding = diagnose(all, options_.size);
  if (finding) error.message += "; " + finding->text;
  error.message += options_.numbering;
  if (has_other_groups)
    error.message +=
        "; other groups of this process have pending operations: on GPUs, a send or receive blocks the later "
        "operations of other groups until its peer has called it, and all ranks must call the operations of "
        "different groups in the same order";
  std::string details =
      "the last operations of rank " + std::to_string(options_.rank) + ":\n" + to_text(mine, 8);
  if (finding) details += describe_culprit(*finding, all);
  error.because(Error(ErrorKind::deadline_exceeded, details));
  late_ = error;
  return error;
}

Communicator::Outcome Communicator::outcome_of_exception(const Item& item) {
  std::string prefix = std::string(to_string(item.operation.kind)) + " failed: ";
  try {
    throw;
  } catch (const ThrowsError& thrown) {
    bool is_of_gpu =
        thrown.kind() == ErrorKind::device_memory_exceeded || thrown.kind() == ErrorKind::unavailable;
    return {Error(is_of_gpu ? thrown.kind() : ErrorKind::internal, prefix + thrown.error().message), true};
  } catch (const std::exception& thrown) {
    return {Error(ErrorKind::internal, prefix + thrown.what()), true};
  }
}

}  // namespace troupe
