#include "runtime/group/communicator.h"

#include <fmt/core.h>
#include <signal.h>

#include <algorithm>

#include "core/auth/thread_state.h"
#include "core/base/clock.h"
#include "core/base/throws_error.h"
#include "core/os/signals.h"
#include "runtime/device/background.h"
#include "runtime/group/nccl_path.h"
#include "runtime/group/socket_mesh.h"

namespace troupe {
namespace {

Operation make(OpKind kind, Tensor in, Tensor out, Communicator::Limit limit) {
  Operation operation;
  operation.kind = kind;
  operation.in = std::move(in);
  operation.out = std::move(out);
  if (limit.count() > 0) operation.deadline_ns = deadline_after(limit);
  return operation;
}

// A connection that its peer has closed must be an error of the write, not the end of the process.
void ignore_broken_pipes() {
  struct sigaction now{};
  if (sigaction(SIGPIPE, nullptr, &now) == 0 && now.sa_handler == SIG_DFL) signal(SIGPIPE, SIG_IGN);
}

}  // namespace

Communicator::Communicator(CommunicatorOptions options, std::shared_ptr<Exchange> exchange)
    : options_(std::move(options)),
      exchange_(std::move(exchange)),
      recorder_(options_.rank),
      mesh_(make_socket_mesh(options_.rank, options_.size, options_.host, options_.token)),
      device_index_(options_.device.index),
      completion_(options_.device.is_cpu()
                      ? nullptr
                      : std::make_unique<CompletionCheck>(
                            make_socket_mesh(options_.rank, options_.size, options_.host, options_.token),
                            options_.rank, options_.size)),
      sent_(static_cast<std::size_t>(std::max(options_.size, 0))),
      received_(sent_.size()) {
  ignore_broken_pipes();
  if (options_.size < 1 || options_.size > Mesh::kMostRanks || options_.rank < 0 ||
      options_.rank >= options_.size)
    broken_ = Error(
        ErrorKind::invalid_argument,
        fmt::format(
            "invalid rank {} for a group of size {}: the rank must be 0 to size - 1, and the size at most {}",
            options_.rank, options_.size, Mesh::kMostRanks));
  auto ended = std::make_shared<std::promise<void>>();
  loop_ended_ = ended->get_future();
  thread_ = thread_without_signals([this, ended] {
    loop();
    std::weak_ptr<void> nccl = gpu_ != nullptr ? gpu_->ending() : std::weak_ptr<void>();
    release_crypto_thread_state();
    ended->set_value();
    // NCCL keeps the state of a non-blocking call in the calling thread's storage until the communicator is
    // gone.
    while (!nccl.expired()) std::this_thread::sleep_for(std::chrono::milliseconds(2));
  });
}

Communicator::~Communicator() {
  Error why(ErrorKind::cancelled, "the communicator was destroyed");
  std::unique_lock lock(mutex_);
  // Without an operation nothing has to be aborted, and the connections are not reset.
  bool idle = !busy_ && !has_work();
  if (!broken_) leaving_ = true;
  parts_.clear();  // They have owners of their own.
  if (idle && !broken_) broken_ = why;
  lock.unlock();
  if (!idle) abort(why);
  if (completion_) thread_.detach();  // It may have to outlive the communicator.
  // Not before it is broken: the thread, which may have ended the last operation meanwhile, must not look for
  // another in an empty queue.
  lock.lock();
  stopping_ = true;
  changed_.notify_all();
  lock.unlock();
  loop_ended_.wait();
  if (thread_.joinable()) thread_.join();
  if (!watcher_.joinable()) return;
  lock.lock();
  stops_watching_ = true;
  launched_changed_.notify_all();
  lock.unlock();
  watcher_.join();
}

Work Communicator::connect(Limit limit) { return submit(make(OpKind::connect, {}, {}, limit)); }
Work Communicator::barrier(Limit limit) { return submit(make(OpKind::barrier, {}, {}, limit)); }

Work Communicator::broadcast(Tensor tensor, int root, Limit limit) {
  Operation operation = make(OpKind::broadcast, tensor, tensor, limit);
  operation.root = root;
  return submit(std::move(operation));
}
Work Communicator::all_reduce(Tensor in, Tensor out, ReduceOp op, Limit limit) {
  Operation operation = make(OpKind::all_reduce, std::move(in), std::move(out), limit);
  operation.op = op;
  return submit(std::move(operation));
}
Work Communicator::reduce(Tensor in, Tensor out, ReduceOp op, int root, Limit limit) {
  Operation operation = make(OpKind::reduce, std::move(in), std::move(out), limit);
  operation.op = op;
  operation.root = root;
  return submit(std::move(operation));
}
Work Communicator::reduce_scatter(Tensor in, Tensor out, ReduceOp op, Limit limit) {
  Operation operation = make(OpKind::reduce_scatter, std::move(in), std::move(out), limit);
  operation.op = op;
  return submit(std::move(operation));
}
Work Communicator::all_gather(Tensor in, Tensor out, Limit limit) {
  return submit(make(OpKind::all_gather, std::move(in), std::move(out), limit));
}
Work Communicator::gather(Tensor in, Tensor out, int root, Limit limit) {
  Operation operation = make(OpKind::gather, std::move(in), std::move(out), limit);
  operation.root = root;
  return submit(std::move(operation));
}
Work Communicator::scatter(Tensor in, Tensor out, int root, Limit limit) {
  Operation operation = make(OpKind::scatter, std::move(in), std::move(out), limit);
  operation.root = root;
  return submit(std::move(operation));
}
Work Communicator::all_to_all(Tensor in, Tensor out, std::vector<std::int64_t> counts, Limit limit) {
  Operation operation = make(OpKind::all_to_all, std::move(in), std::move(out), limit);
  operation.send_counts = std::move(counts);
  return submit(std::move(operation));
}
Work Communicator::split(int color, int key, std::shared_ptr<SubGroup> out, Limit limit) {
  Operation operation = make(OpKind::split, {}, {}, limit);
  operation.color = color;
  operation.key = key;
  operation.sub = std::move(out);
  return submit(std::move(operation));
}
Work Communicator::send(Tensor tensor, int to, Limit limit) {
  Operation operation = make(OpKind::send, std::move(tensor), {}, limit);
  operation.root = to;
  return submit(std::move(operation));
}
Work Communicator::recv(Tensor tensor, int from, Limit limit) {
  Operation operation = make(OpKind::recv, {}, std::move(tensor), limit);
  operation.root = from;
  return submit(std::move(operation));
}

Work Communicator::send_recv(Tensor in, int to, Tensor out, int from, Limit limit) {
  bool is_to_self = to == options_.rank && from == to;
  if (is_to_self && options_.device.is_cpu()) return copy(in, out);
  if (is_to_self) {
    Operation operation = make(OpKind::send, std::move(in), std::move(out), limit);
    operation.root = to;
    record_producer(operation);
    std::lock_guard lock(mutex_);
    if (auto refused = refuse(1)) return *refused;
    enqueue(std::move(operation), Item::Local::self_copy);
    return queue_.back().work;
  }
  // Elements arrive while others have yet to leave.
  bool overlaps = in.defined() && out.defined() && in.overlaps(out);
  if (overlaps && options_.device.is_cpu() && in.device().is_cpu()) in = in.clone();
  Operation give = make(OpKind::send, std::move(in), {}, limit);
  give.root = to;
  Operation take = make(OpKind::recv, {}, std::move(out), limit);
  take.root = from;
  give.copies_input = overlaps;
  record_producer(give);
  record_producer(take);
  std::lock_guard lock(mutex_);
  if (auto refused = refuse(2)) return *refused;
  enqueue(std::move(give));
  std::uint64_t exchange = queue_.back().exchange = queue_.back().record + 1;
  Work sent = queue_.back().work;
  enqueue(std::move(take));
  queue_.back().exchange = exchange;
  return both(sent, queue_.back().work);
}

// What a rank sends to itself. Whoever waits for it must still hear that the group is broken.
Work Communicator::copy(const Tensor& in, const Tensor& out) {
  Work work;
  std::optional<Error> error = broken();
  try {
    if (!error) out.copy_from(in.clone());  // they may overlap
  } catch (const ThrowsError& wrong) {
    error = wrong.error();
    error->message = "rank " + std::to_string(options_.rank) + " sends to itself: " + error->message;
  }
  work.finish(std::move(error));
  return work;
}

// Under the lock: sequence numbers are those of the submissions' order.
Communicator::Item Communicator::make_item(Operation operation, Item::Local local) {
  Item item;
  if (operation.deadline_ns == 0) operation.deadline_ns = deadline_after(options_.limit);
  bool moves_data = operation.kind != OpKind::connect && operation.kind != OpKind::split &&
                    operation.kind != OpKind::barrier;
  if (!options_.device.is_cpu() && moves_data) item.ticket = LaunchQueue::of(device_index_).take_ticket(this);
  item.local = local;
  if (local != Item::Local::no) {
    item.operation = std::move(operation);
    return item;
  }
  bool peer_exists = operation.root >= 0 && operation.root < options_.size;
  auto peer = static_cast<std::size_t>(operation.root);
  if (is_collective(operation.kind))
    // A second connect() is this rank's mistake alone, and no collective.
    item.sequence = operation.kind == OpKind::connect && collectives_ > 0 ? ~0ull : collectives_++;
  else if (peer_exists)
    item.sequence = operation.kind == OpKind::send ? ++sent_[peer] : ++received_[peer];
  OpRecord record;
  record.sequence = item.sequence;
  record.kind = operation.kind;
  record.op = operation.op;
  if (has_root(operation.kind) || !is_collective(operation.kind)) record.root = operation.root;
  const Tensor& tensor = operation.gives(options_.rank) ? operation.in : operation.out;
  if (tensor.defined()) {
    record.dtype = tensor.dtype();
    record.bytes = tensor.nbytes();
  }
  item.record = recorder_.enqueue(record);
  item.operation = std::move(operation);
  return item;
}

std::optional<Work> Communicator::refuse(std::size_t more) const {
  std::size_t queued = queue_.size() + launched_.size();
  if (queued + more <= options_.most_queued) return std::nullopt;
  Work work;
  work.finish(
      Error(ErrorKind::overloaded,
            fmt::format("rank {} has too many queued group operations ({}); wait for some of them to finish",
                        options_.rank, queued)));
  return work;
}

Work Communicator::launched() {
  std::lock_guard lock(mutex_);
  enqueue(make(OpKind::barrier, {}, {}, {}), Item::Local::marker);
  return queue_.back().work;
}

Work Communicator::submit(Operation operation) {
  record_producer(operation);
  std::lock_guard lock(mutex_);
  if (auto refused = refuse(1)) return *refused;
  enqueue(std::move(operation));
  return queue_.back().work;
}

void Communicator::leave(const Error& why) {
  {
    std::lock_guard lock(mutex_);
    if (broken_) return;
    leaving_ = true;
  }
  abort(why);
}

void Communicator::announce_destruction() {
  std::lock_guard lock(mutex_);
  if (gpu_ != nullptr) gpu_->expect_close();
}

void Communicator::abort(const Error& why) {
  std::vector<Part> parts;
  bool leaves = false;
  {
    std::lock_guard lock(mutex_);
    if (broken_) return;
    broken_ = why;
    mesh_->abort(why);
    leaves = leaving_;
    if (path_ && !leaves) path_->abort();
    if (gpu_ != nullptr) gpu_->expect_close();
    if (completion_ && !connected_) completion_->mesh().abort(why);
    parts = std::move(parts_);
    changed_.notify_all();
  }
  for (const Part& one : parts)
    if (auto part = one.communicator.lock()) leaves ? part->leave(why) : part->abort(why);
  exchange_->cancel(why);
}

std::optional<Error> Communicator::broken() const {
  std::lock_guard lock(mutex_);
  return broken_;
}

std::int64_t Communicator::earliest_deadline(std::int64_t earliest) const {
  for (const Item& item : queue_) earliest = std::min(earliest, item.operation.deadline_ns);
  return earliest;
}

void Communicator::conclude(Item& item, Outcome outcome) {
  if (outcome.is_launched) return;
  int waiting_for = -1;
  if (outcome.breaks) {
    if (auto failure = mesh_->failure(); failure && !failure->ranks.empty())
      waiting_for = failure->ranks.front();
    // A rank that this operation misses may have done its part in those that are still on the GPU.
    if (outcome.error->kind != ErrorKind::deadline_exceeded) wait_for_launched(false);
    abort(*outcome.error);
    outcome.error = broken();  // an abort() may have come first
  }
  if (item.local == Item::Local::no) end(item.operation);
  finish(item, std::move(outcome.error), waiting_for);
}

void Communicator::finish(Item& item, std::optional<Error> error, int waiting_for) {
  if (item.local == Item::Local::no) recorder_.finish(item.record, !error, waiting_for);
  item.ticket = {};
  Operation& operation = item.operation;
  if (!options_.device.is_cpu() && (operation.in.defined() || operation.out.defined())) {
    // The last view of a tensor frees its memory, which waits for the whole GPU.
    auto tensors =
        std::make_shared<std::pair<Tensor, Tensor>>(std::move(operation.in), std::move(operation.out));
    if (item.is_on_stream)
      gpu_->retire(std::move(tensors));
    else
      in_background([unused = std::move(tensors)] {});
  }
  operation.in.reset();
  operation.out.reset();
  item.work.finish(std::move(error));
}

}  // namespace troupe
