#include "actors/api/workers/function_worker.h"

#include <fmt/format.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "actors/api/internal/built_in.h"
#include "actors/api/internal/one_shot_timer.h"
#include "actors/api/workers/boundaries.h"
#include "actors/api/workers/function_pools.h"
#include "actors/api/workers/lending.h"
#include "actors/api/workers/worker_spawn.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/pool_trim.h"
#include "runtime/call/route.h"
#include "runtime/objects/fingerprint.h"
#include "runtime/process/process.h"
#include "runtime/worker/actor_variables.h"
#include "runtime/worker/interpreter.h"
#include "troupe/detail/keep_resources.h"

namespace troupe::detail {
namespace {

constexpr std::int64_t kMillisecond = 1'000'000;
constexpr std::int64_t kLendAfter = 20 * kMillisecond;
constexpr std::int64_t kSlowPollInterval = 250 * kMillisecond;
// A restarted head does not know about loans, so they are repeated.
constexpr std::int64_t kLoanRepeatInterval = 1'000 * kMillisecond;
constexpr std::int64_t kOrphanInterval = 5'000 * kMillisecond;
constexpr std::int64_t kWarnRetainedAfter = 30'000 * kMillisecond;
constexpr std::int64_t kTrimHeapAfter = 10 * kMillisecond;  // Too short to fault in much more than 10 MB.
constexpr std::int64_t kBoundaryInterval = 2'000 * kMillisecond;
constexpr int kMaxStandInDepth = 3;
constexpr int kMaxExclusiveDepth = 300;  // Each level of such a recursion is a process.

using Amounts = std::vector<std::pair<std::string, std::int64_t>>;

// The worker of this process and its parent, for the threads that functions start.
std::atomic<ActorId> process_worker;
std::atomic<ActorId> process_parent;
std::atomic<int> in_process_workers;

// Only the worker with the reservation can lend it, so a stand-in reports to its parent.
void lend_cpus(ActorId worker, ActorId parent, bool lends) {
  if (!Process::running()) return;
  if (!parent) return Process::get().lend_cpus(worker, lends);
  Writer args;
  encode(args, lends);
  CallRequest request;
  request.method = FunctionWorker::retire_method() + 1;
  submit_encoded(std::make_shared<ActorRef>(parent), request, args.bytes(), nullptr, nullptr);
}

// With in_process(), the function that started this thread is unknown, so the cluster gets an extra CPU.
bool wait_with_extra_cpu(CallState& state, std::int64_t limit) {
  std::int64_t soon = steady_ns() + kLendAfter;
  if (::gettid() == ::getpid() || (limit != 0 && limit <= soon)) return state.lane().wait(state, limit);
  if (state.lane().wait(state, soon)) return true;
  if (Process::running()) Process::get().lend_cpus(ActorId(), true);
  bool is_done = state.lane().wait(state, limit);
  if (Process::running()) Process::get().lend_cpus(ActorId(), false);
  return is_done;
}

// malloc_trim() leaves the free top of a thread's heap, which only free() returns, above a threshold. Setting
// that threshold stops glibc from adapting it, so both thresholds get the values at which its adaptation
// ends.
void release_free_heap() {
  constexpr int kMaxMmapThreshold = 32 << 20;
  constexpr std::size_t kTrimmingBlockBytes = 96 << 10;  // free() trims only after a block of 64 KiB or more.
  static const bool is_tuned = std::getenv("GLIBC_TUNABLES") != nullptr ||
                               std::getenv("MALLOC_TRIM_THRESHOLD_") != nullptr ||
                               std::getenv("MALLOC_MMAP_THRESHOLD_") != nullptr;
  pool_trim();
  if (!is_tuned) {
    ::mallopt(M_MMAP_THRESHOLD, kMaxMmapThreshold);
    ::mallopt(M_TRIM_THRESHOLD, 0);
    void* volatile block = ::operator new(kTrimmingBlockBytes);
    ::operator delete(block);
    ::mallopt(M_TRIM_THRESHOLD, 2 * kMaxMmapThreshold);
  }
  ::malloc_trim(0);
}

bool is_idle(Lane& lane) {
  FunctionPools* pools = FunctionPools::existing(lane);
  if (pools != nullptr) pools->release_idle_workers(kSlowPollInterval);
  return !lane.routes().has_pending_calls() && (pools == nullptr || !pools->is_busy());
}

}  // namespace

class FunctionWorker::Retire final : public VoidInvocation {
 public:
  void start(void* worker) override {
    worker_ = static_cast<FunctionWorker*>(worker);
    worker_->retire_call_ = this;
    worker_->check_retirement(0);
  }
  void abandon() override { worker_->retire_call_ = nullptr; }

 private:
  FunctionWorker* worker_ = nullptr;
};

class FunctionWorker::StandInReport final : public VoidInvocation {
 public:
  explicit StandInReport(bool is_idle) : is_idle_(is_idle) {}
  void start(void* worker) override {
    static_cast<FunctionWorker*>(worker)->on_stand_in_report(is_idle_);
    finished();
  }

 private:
  bool is_idle_;
};

void* FunctionWorker::construct(Reader& args) {
  auto [amounts, parent, depth, is_owned] = decode_tuple<std::tuple<Amounts, std::uint64_t, int, bool>>(args);
  auto [gang, bundle] = decode_one<std::pair<std::uint64_t, std::uint32_t>>(args);
  auto lent_gpus = decode_one<std::vector<std::uint16_t>>(args);
  if (!Process::get().program())
    record_process_gpus(parent != 0 ? lent_gpus : current().cell->identity().gpus);
  Resources resources;
  for (const auto& [name, units] : amounts) resources.set_units(name, units);
  Inside inside;
  return new FunctionWorker(std::move(resources), GangSeat{{gang}, bundle}, ActorId{parent}, depth, is_owned);
}

Invocation* FunctionWorker::decode_retire(Reader&) { return new Retire; }
Invocation* FunctionWorker::decode_stand_in_report(Reader& args) {
  return new StandInReport(decode_one<bool>(args));
}

ActorId FunctionWorker::spawn(const Resources& resources, const std::string& node, const GangSeat& seat,
                              ActorId owner, const std::vector<std::string>& variables) {
  return spawn_worker(resources, node, seat, owner, 0, {}, variables);
}

ActorId FunctionWorker::spawn_stand_in_for(const ActorIdentity& actor, const Resources& resources) {
  return spawn_worker(resources, actor.node_name, {}, actor.id, 1, {});
}

bool FunctionWorker::is_in_this_process() { return static_cast<bool>(process_worker.load()); }

std::vector<std::uint16_t> FunctionWorker::gpus_of_this_process() { return process_gpu_slots(); }

FunctionWorker* FunctionWorker::of(const ActorCell* cell) {
  bool runs_functions = cell != nullptr && &cell->table() == &function_table();
  return runs_functions ? static_cast<FunctionWorker*>(cell->object()) : nullptr;
}

// Calls f(worker) later, unless the worker has exited.
template <class F>
Ref<FutureState<void>> FunctionWorker::after(std::int64_t nanoseconds, F f) {
  return start_timer(cell_.lane(), steady_ns() + nanoseconds, [life = cell_.life(), f] {
    if (FunctionWorker* worker = of(*life)) f(*worker);
  });
}

FunctionWorker::FunctionWorker(Resources resources, GangSeat seat, ActorId parent, int depth, bool is_owned)
    : cell_(*current().cell),
      resources_(std::move(resources)),
      seat_(seat),
      parent_(parent),
      depth_(depth),
      is_owned_(is_owned),
      is_in_process_(static_cast<bool>(Process::get().program())),
      is_exclusive_(interpreter() != nullptr),
      pools_(std::make_shared<FunctionPools>(cell_.lane(), this)) {
  if (!is_exclusive_) cell_.lane().lend_when_blocked();
  cell_.set_cpus(resources_.amount("cpu"));
  if (is_in_process_) {
    ++in_process_workers;
  } else {
    process_parent = parent_;
    process_worker = id();
    fingerprint_whole_objects();
  }
  cell_.set_gate(this);
  if (!parent_) check_orphaned(~std::uint32_t{0});  // A stand-in exits with its parent.
}

FunctionWorker::~FunctionWorker() {
  cell_.set_gate(nullptr);
  if (orphan_timer_ && holds(cell_.lane()))
    orphan_timer_->fail(Error(ErrorKind::cancelled, "the worker has exited"));
  if (is_in_process_) --in_process_workers;
  pools_->close();
}

// ---- admitting functions ----

bool FunctionWorker::is_submitted_function(const Invocation& call) const {
  return call.method < function_count() && call.from != &cell_.lane();
}

bool FunctionWorker::runs_function() const {
  return std::any_of(cell_.started().begin(), cell_.started().end(),
                     [](const Invocation* call) { return call->method < function_count(); });
}

bool FunctionWorker::holds_only_cpus() const {
  return parent_ || resources_.all().size() == (resources_.units("cpu") > 0 ? 1U : 0U);
}

// A waiting function may hold a lock. Also, killing a stuck function must not kill the work that earlier
// functions have left running.
std::optional<Error> FunctionWorker::refusal_of(const Invocation& call) {
  if (!is_submitted_function(call)) return std::nullopt;
  if (is_spent_ || (is_exclusive_ && call.running && !submitted_.empty())) return WorkerPool::refusal();
  if (parent_) return std::nullopt;
  bool has_leftovers =
      submitted_.empty() && (pools_->has_functions() || (live_actors_ > 0 && holds_only_cpus()));
  bool is_about_to_start = call.running;
  if (has_leftovers || (is_about_to_start && (!submitted_.empty() || gives_way())))
    return WorkerPool::refusal();
  return std::nullopt;
}

// The first function always runs, so that a new worker makes progress.
bool FunctionWorker::gives_way() {
  std::int64_t now = steady_ns();
  std::int64_t previous_start = std::exchange(started_at_, now);
  bool is_first = previous_start == 0;
  if (is_first) reported_at_ = now;
  if (now - reported_at_ >= kBoundaryInterval && !resources_.empty()) {
    // Short functions continue meanwhile, because one more of them delays no other work.
    report_boundary(id(), false, now - previous_start >= kSlowPollInterval);
    reported_at_ = now;
  }
  return !is_first && must_give_way();
}

void FunctionWorker::on_start(const Invocation& call) {
  bool was_idle = retire_call_ != nullptr || (is_lending_ && waiting_ == 0);
  if (was_idle && call.method < function_count()) set_lending(false);
  if (!is_submitted_function(call)) return;
  submitted_.push_back(&call);
  update_local_slots();
}

void FunctionWorker::on_finish(const Invocation* call) {
  if (call->has_object_arguments) argument_loader_.release(call);
  if (auto children = children_.extract(call); children && call->cancelled) {
    for (const auto& child : children.mapped())
      child->cancel(Error(ErrorKind::cancelled, "the function that submitted it was canceled"));
  }
  if (std::erase(submitted_, call) == 0) return;
  update_local_slots();
  // The next function may run on another thread, which cannot reuse what this thread's heap has retained.
  if (!is_in_process_ && steady_ns() - started_at_ >= kTrimHeapAfter) release_free_heap();
}

// Children that their parent has left behind inherit its resources.
void FunctionWorker::update_local_slots() {
  pools_->set_local_slots(waiting_ + (submitted_.empty() && !cell_.ended() ? 1 : 0));
}

// ---- nested functions ----

bool FunctionWorker::can_host(const FunctionOptions& options) const {
  const GangSeat& seat = options.seat();
  bool is_in_seat =
      !seat.gang || (seat.gang == seat_.gang && (seat.bundle == 0 || seat.bundle == seat_.bundle));
  return resources_.covers(options.resources()) && is_in_seat && has_own_variables(options.env()) &&
         (options.node().empty() || options.node() == cell_.identity().node_name);
}

void FunctionWorker::submit(const FunctionOptions& options, Piece* piece) {
  if (is_exclusive_ && depth_ >= kMaxExclusiveDepth) {
    piece->fail(
        Error(ErrorKind::invalid_argument,
              fmt::format("remote functions can be nested at most {} levels deep, because each level "
                          "needs a process; end the recursion earlier, or call '{}' as a plain function",
                          kMaxExclusiveDepth, piece->dynamic_name())));
    delete piece;
    return;
  }
  if (const Invocation* parent = current().call) {
    std::vector<Ref<CallState>>& children = children_[parent];
    if (children.size() == children.capacity()) {
      std::erase_if(children, [](const auto& child) { return child->done(); });
      children.reserve(2 * children.size());
    }
    children.push_back(Ref<CallState>::share(&piece->result()));
    if (parent->has_object_arguments) argument_loader_.release(parent);  // It may wait for the child.
  }
  pools_->pool_for(options).submit(piece, is_consuming_results());
}

bool FunctionWorker::runs_inline(const Piece& piece, const Resources& resources) const {
  if (is_exclusive_) return false;
  if (depth_ >= kMaxStandInDepth || resources.units("gpu") > 0) return true;
  // Its parent must be able to see it time out, or crash on its only try.
  if (!submitted_.empty() && (piece.deadline != 0 || piece.retries == 0)) return false;
  // A function that submits itself already has to be reentrant. It cannot time out while the lane is busy.
  auto is_same = [&](const Invocation* call) {
    return piece.calls_same_function_as(*call) || call->method >= function_count();
  };
  return timed_waits_ == 0 && std::all_of(cell_.started().begin(), cell_.started().end(), is_same);
}

ActorId FunctionWorker::spawn_stand_in(const Resources& resources) const {
  return spawn_worker(resources, cell_.identity().node_name, seat_, id(), depth_ + 1, id());
}

// ---- lending CPUs to the cluster ----

void FunctionWorker::on_wait(bool begins, bool has_timeout) {
  int change = begins ? 1 : -1;
  waiting_ += change;
  if (has_timeout) timed_waits_ += change;
  has_new_waits_ = true;
  update_local_slots();
  // The functions that were sent ahead must be returned, because this one may be waiting for them.
  if (begins && is_exclusive_ && cell_.mailbox_size() > 0) cell_.wake();
  if (begins)
    ArgumentLoader::release_while_waiting();
  else
    set_lending(false);
  if (waiting_ > 0) check_wait_later(kLendAfter);
}

void FunctionWorker::check_wait_later(std::int64_t nanoseconds) {
  if (std::exchange(is_checking_waits_, true)) return;
  has_new_waits_ = false;
  after(nanoseconds, [](FunctionWorker& worker) { worker.check_wait(); });
}

// This runs between methods, so no function is computing in this process.
void FunctionWorker::check_wait() {
  is_checking_waits_ = false;
  if (waiting_ == 0) return;
  bool stand_in_computes = pools_->has_busy_stand_in() && steady_ns() >= stand_in_idle_until_;
  set_lending(!stand_in_computes && !has_new_waits_);
  check_wait_later(has_new_waits_ ? kLendAfter : kSlowPollInterval);
}

void FunctionWorker::on_stand_in_report(bool is_idle) {
  stand_in_idle_until_ = is_idle ? steady_ns() + 2 * kLoanRepeatInterval : 0;
  set_lending(is_idle && waiting_ > 0);
}

void FunctionWorker::set_lending(bool lends) {
  if (retire_call_ != nullptr && !runs_function())
    lends = !parent_;  // A retired stand-in no longer uses its parent's CPUs.
  bool has_changed = std::exchange(is_lending_, lends) != lends;
  if (!has_changed && (!lends || steady_ns() - lent_at_ < kLoanRepeatInterval)) return;
  lent_at_ = steady_ns();
  lend_cpus(id(), parent_, lends);
}

// ---- exiting ----

void FunctionWorker::keep_while_alive(ActorId actor) {
  if (spawner_of(actor) != cell_.lane().directory().self()) return;  // get_or_create found an existing actor.
  ++live_actors_;
  when_done(end_of(std::make_shared<ActorRef>(actor)).release(), [life = cell_.life()](const CallState&) {
    if (FunctionWorker* worker = of(*life)) --worker->live_actors_;
  });
}

bool FunctionWorker::has_obligations() {
  pools_->release_idle_workers(kSlowPollInterval);
  bool is_busy = live_actors_ > 0 || pools_->is_busy() || (is_exclusive_ && runs_function());
  if (is_in_process_) return is_busy;  // The lanes and their calls outlive this worker.
  // Threads that functions start use the next lane, and its state arrives by the next check.
  Lane* thread_lane = Process::get().lane_at(static_cast<std::uint16_t>(cell_.lane().index() + 1));
  if (thread_lane != nullptr && thread_lane->started()) {
    is_busy = is_busy || !*is_thread_lane_idle_;
    thread_lane->post_function([thread_lane, idle = is_thread_lane_idle_] { *idle = is_idle(*thread_lane); });
  }
  return !is_idle(cell_.lane()) || is_busy;
}

void FunctionWorker::check_retirement(std::int64_t waited) {
  if (retire_call_ == nullptr || !Process::running()) return;
  if (!has_obligations()) {
    // A worker that gives way soon after its start has not reported any boundary yet.
    if (!parent_ && !resources_.empty()) report_boundary(id(), false, true);
    return std::exchange(retire_call_, nullptr)->finished();
  }
  if (!runs_function()) set_lending(true);
  std::int64_t delay = std::clamp(waited, kMillisecond, kSlowPollInterval);
  if (!holds_only_cpus() && waited < kWarnRetainedAfter && waited + delay >= kWarnRetainedAfter) {
    log(Level::warning,
        "this function worker keeps its GPUs, memory and custom resources, because actors, functions "
        "or calls that its functions started have not finished");
  }
  after(delay, [total = waited + delay](FunctionWorker& worker) { worker.check_retirement(total); });
}

// A worker whose submitter has disappeared is never retired, so it exits by itself. A submitter that is only
// paused will send more functions, so its worker stays and lends its CPUs.
void FunctionWorker::check_orphaned(std::uint32_t turns) {
  if (!cell_.busy() && cell_.turns() == turns && Process::running()) {
    if (is_owned_ || cell_.lane().has_callers())
      set_lending(true);
    else
      (void)kill(id(), true);
  }
  orphan_timer_ =
      after(kOrphanInterval, [now = cell_.turns()](FunctionWorker& worker) { worker.check_orphaned(now); });
}

void await_object_arguments(Invocation& function) {
  if (FunctionWorker* worker = FunctionWorker::of(function.cell)) worker->argument_loader().load(function);
}

// ---- lending.h ----

void function_waits(const ActorCell& cell, bool begins, bool has_timeout) {
  if (KeepResources::is_active()) return;
  if (FunctionWorker* worker = FunctionWorker::of(&cell)) return worker->on_wait(begins, has_timeout);
  if (cell.lane().guest) FunctionPools::existing(cell.lane())->on_actor_wait(begins);
}

bool is_in_function() { return FunctionWorker::of(current().cell) != nullptr; }

bool wait_outside_actors(CallState& state, std::int64_t limit) {
  if (KeepResources::is_active()) return state.lane().wait(state, limit);
  ArgumentLoader::release_while_waiting();
  ActorId worker = process_worker.load(std::memory_order_relaxed);
  if (!worker)
    return in_process_workers > 0 ? wait_with_extra_cpu(state, limit) : state.lane().wait(state, limit);
  bool has_lent = false;
  bool is_done = false;
  for (std::int64_t until = steady_ns() + kLendAfter;; until += kLoanRepeatInterval) {
    bool is_last = limit != 0 && limit <= until;
    is_done = state.lane().wait(state, is_last ? limit : until);
    if (is_done || is_last || state.lane().stopping()) break;
    has_lent = true;
    lend_cpus(worker, process_parent, true);
  }
  if (has_lent) lend_cpus(worker, process_parent, false);
  return is_done;
}

void keep_worker_while_alive(ActorId actor) {
  Inside inside;
  if (FunctionWorker* worker = FunctionWorker::of(current().cell)) worker->keep_while_alive(actor);
}

void release_idle_workers() {
  constexpr std::int64_t kDuration = 1'000 * kMillisecond;
  Inside inside;
  if (FunctionWorker* worker = FunctionWorker::of(current().cell))
    return worker->pools().release_idle_workers(kDuration);
  default_lane().post_function([] {
    if (FunctionPools* pools = FunctionPools::existing(*Lane::current()))
      pools->release_idle_workers(kDuration);
  });
}

}  // namespace troupe::detail
