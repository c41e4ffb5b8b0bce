#include "actors/data/run/block_queue.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "actors/data/read/record_json.h"
#include "actors/data/run/outcome.h"
#include "troupe/detail/function_workers.h"
#include "troupe/nodes.h"
#include "troupe/pool.h"
#include "troupe/runtime.h"

namespace troupe::data {

// An actor of a pool, which keeps the user's object between its tasks.
class BatchWorker {
 public:
  Worked run(const Plan& plan, const Piece& piece) { return work_in_pool(plan, piece, state_); }

 private:
  PoolState state_;
};

}  // namespace troupe::data

template <>
inline constexpr auto troupe::actor<troupe::data::BatchWorker> =
    troupe::describe<troupe::data::BatchWorker>("troupe::data::BatchWorker")
        .methods<&troupe::data::BatchWorker::run>();

namespace troupe::data {
namespace {

using namespace std::chrono_literals;

const LibraryClasses<BatchWorker> batch_worker_class;

constexpr auto kMaxStall = 3s;
constexpr std::size_t kMaxUnreserved = 2;
constexpr double kMaxPendingBytesPerWorker = 64 << 20;

template <class Options>
Options options_of(const Placement& placement) {
  Options options;
  for (const auto& [name, amount] : placement.resources) options.resource(name, amount);
  for (const auto& [name, value] : placement.variables) options.env(name, value);
  return options;
}

// A repeated task may replace a lost block if it gives the same rows, although a function that is not
// deterministic has given them other values.
troupe::detail::ResultObjects objects_of(const Worked& worked) {
  std::vector<std::pair<ObjectRef<std::string>, std::uint64_t>> blocks;
  for (const StoredRows& block : worked.block.rows.blocks) blocks.emplace_back(block.object, block.identity);
  return troupe::detail::objects_in(std::pair(blocks, worked.block.slices));
}

}  // namespace

struct BlockQueue::Pool : ActorPool<BatchWorker> {
  using ActorPool::ActorPool;
};

// The lineage of the blocks shares it, and uses it on other threads, also after the queue has ended.
struct BlockQueue::Launcher {
  Future<Worked> start(const Piece& piece, bool is_reserved) {
    std::unique_lock lock(mutex);
    std::shared_ptr<Pool> actors = pool.lock();
    lock.unlock();
    if (actors) return actors->with(CallOptions().retries(kMaxRetries)).call<&BatchWorker::run>(plan, piece);
    return troupe::detail::submit_now<&work>(is_reserved ? options : FunctionOptions(options).cpus(0),
                                             {plan, piece});
  }

  const Plan plan;
  const FunctionOptions options;
  std::mutex mutex = {};  // Guards the pool.
  std::weak_ptr<Pool> pool = {};
};

Placement Placement::of(const detail::RecordStep& step, double default_cpus) {
  const Record json = parse_json(step.placement);
  Placement placement{json.value("resources", std::map<std::string, double>{{"cpu", default_cpus}})};
  placement.variables = json.value("variables", placement.variables);
  placement.is_pool = step.runs_on_pool;
  placement.min_workers = json.value("concurrency", placement.min_workers);
  placement.max_workers = json.value("max_concurrency", json.value("concurrency", std::size_t{0}));
  return placement;
}

double total_amount_of(const std::string& resource) {
  double total = 0;
  for (const NodeDescription& node : nodes()) total += node.alive ? node.total.amount(resource) : 0;
  return total;
}

BlockQueue::BlockQueue(Plan plan, Placement placement, ReportBuilder& report_builder)
    : placement_(std::move(placement)),
      report_builder_(report_builder),
      launcher_(new Launcher{std::move(plan), options_of<FunctionOptions>(placement_).retries(kMaxRetries)}) {
}

BlockQueue::~BlockQueue() {
  for (Task& task : tasks_)
    if (task.result.valid()) task.result.cancel();
}

std::size_t BlockQueue::workers() {
  if (placement_.is_pool) return placement_.max_workers;
  if (Clock::now() - counted_ > 1s) {
    const bool needs_gpus = placement_.resources["gpu"] > 0;
    const std::string scarce = needs_gpus ? "gpu" : "cpu";
    const double each =
        needs_gpus ? placement_.resources[scarce] : std::max(placement_.resources[scarce], 0.25);
    workers_ = std::max<std::size_t>(1, static_cast<std::size_t>(total_amount_of(scarce) / each));
    counted_ = Clock::now();
  }
  return placement_.max_workers > 0 ? std::min(workers_, placement_.max_workers) : workers_;
}

bool BlockQueue::has_room(std::size_t others) {
  const std::size_t count = workers();
  // Nothing but their number limits these tasks.
  const bool is_limited = !placement_.is_pool && (placement_.max_workers > 0 || !placement_.reserves_cpus);
  auto running = static_cast<std::size_t>(
      std::ranges::count_if(tasks_, [](Task& task) { return !task.result.ready(); }));
  if (size() + others >= 2 * count + 2 || (is_limited && running >= count)) return false;
  double bytes = 0;
  for (const Task& task : tasks_) bytes += task.piece.bytes;
  return size() < count || bytes < kMaxPendingBytesPerWorker * static_cast<double>(count);
}

void BlockQueue::push(Piece piece) {
  if (placement_.is_pool && !pool_) {
    pool_ = std::make_shared<Pool>(options_of<ActorOptions>(placement_), placement_.min_workers);
    std::lock_guard lock(launcher_->mutex);
    launcher_->pool = pool_;
  }
  if (++pushed_ > placement_.min_workers && pushed_ <= placement_.max_workers && pool_)
    pool_->resize(pushed_);
  auto repeat = [launcher = launcher_, has_pool = placement_.is_pool](troupe::Reader& encoded) {
    Piece again;
    troupe::decode(encoded, again);
    // The task that waits for the lost block may hold the last CPU.
    return launcher->start(again, has_pool).then([](Worked worked) { return objects_of(worked); });
  };
  Task task{std::move(piece), {repeat, kMaxRetries, true}, {}, placement_.reserves_cpus};
  task.result = launcher_->start(task.piece, task.is_reserved);
  tasks_.push_back(std::move(task));
}

std::string BlockQueue::describe(const Piece& piece) const {
  if (!piece.files.empty()) return report_builder_.describe({piece.id, 0}, " from line ");
  return piece.rows.rows == 0 ? "a partition" : report_builder_.describe_first(piece.rows);
}

Block BlockQueue::pop() {
  await_oldest();
  Task task = std::move(tasks_.front());
  tasks_.pop_front();
  Worked worked = outcome_of(task.result, [&] { return describe(task.piece); });
  troupe::detail::EncodedArguments arguments([&](troupe::Writer& to) { troupe::encode(to, task.piece); });
  troupe::detail::record_lineage(std::move(task.lineage), arguments, objects_of(worked));
  if (!worked.details) return std::move(worked.block);
  Block block = *worked.details.get();
  swap_references(block, worked.block);
  return block;
}

void BlockQueue::await_oldest() {
  Clock::time_point stalled_since = Clock::now();
  for (auto limit = 0ms; !tasks_.front().result.wait_for(limit); limit = 100ms) {
    report_builder_.tick();
    if (pool_ || !troupe::detail::waits_for_function_workers(launcher_->options))
      stalled_since = Clock::now();
    else if ((has_stalled_ || Clock::now() - stalled_since > kMaxStall) && are_all_cpus_held())
      run_unreserved();
  }
}

bool BlockQueue::are_all_cpus_held() const {
  const double cpus = launcher_->options.resources().amount("cpu");
  bool could_fit = false;
  for (const NodeDescription& node : schedulable_nodes()) {
    if (node.free.amount("cpu") >= cpus) return false;
    could_fit |= node.total.amount("cpu") >= cpus;
  }
  return could_fit;
}

// The CPUs may be held by actors that wait for this pipeline. The remaining tasks keep their requests, so
// that they use CPUs that become free and the autoscaler sees the demand.
void BlockQueue::run_unreserved() {
  if (!std::exchange(has_stalled_, true))
    report_builder_.warn(
        "data: actors or other jobs hold all CPUs; until one is free, two blocks at a time run without "
        "reserving a CPU");
  for (std::size_t i = 0; i < std::min(tasks_.size(), kMaxUnreserved); ++i) {
    Task& task = tasks_[i];
    if (!task.is_reserved || task.result.ready()) continue;
    task.result.cancel();
    task.result = launcher_->start(task.piece, false);
    task.is_reserved = false;
  }
}

}  // namespace troupe::data
