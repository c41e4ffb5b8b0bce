#include "actors/data/run/block_queue.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "actors/data/read/record_json.h"
#include "actors/data/run/outcome.h"
#include "actors/data/run/stage_pool.h"
#include "troupe/detail/function_workers.h"
#include "troupe/nodes.h"
#include "troupe/runtime.h"

namespace troupe::data {

namespace {

using namespace std::chrono_literals;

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
  blocks.reserve(worked.block.rows.blocks.size());
  for (const StoredRows& block : worked.block.rows.blocks) blocks.emplace_back(block.object, block.identity);
  return troupe::detail::objects_in(std::pair(blocks, worked.block.slices));
}

}  // namespace

// The lineage of the blocks shares it, and uses it on other threads, also after the queue has ended.
struct BlockQueue::Launcher {
  Future<Worked> start(const Piece& piece, bool is_reserved) {
    if (std::shared_ptr<StagePool> actors = pool.lock()) return actors->run(plan, piece);
    return troupe::detail::submit_now<&work>(is_reserved ? options : FunctionOptions(options).cpus(0),
                                             {plan, piece});
  }

  const Plan plan;
  const FunctionOptions options;
  const std::weak_ptr<StagePool> pool;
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
      pool_(placement_.is_pool ? std::make_shared<StagePool>(options_of<ActorOptions>(placement_),
                                                             placement_.min_workers, placement_.max_workers)
                               : nullptr),
      launcher_(new Launcher{std::move(plan), options_of<FunctionOptions>(placement_).retries(kMaxRetries),
                             pool_}) {}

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

bool BlockQueue::has_capacity(std::size_t others) {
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
  auto repeat = [launcher = launcher_, has_pool = placement_.is_pool](troupe::Reader& encoded) {
    Piece again;
    troupe::decode(encoded, again);
    // The task that waits for the lost block may hold the last CPU.
    return launcher->start(again, has_pool).then([](const Worked& worked) { return objects_of(worked); });
  };
  Task task{
      std::move(piece), {repeat, kMaxRetries, true}, {}, pool_ ? !is_unreserved_ : placement_.reserves_cpus};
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
    const bool has_no_worker =
        pool_ ? pool_->awaits_first_actor() : troupe::detail::waits_for_function_workers(launcher_->options);
    const bool is_stalled = has_no_worker && (is_unreserved_ || Clock::now() - stalled_since > kMaxStall);
    if (!has_no_worker || (is_stalled && relieve_stall())) stalled_since = Clock::now();
  }
}

// The resources may be held by something that waits for this stage. Returns whether it has changed anything.
bool BlockQueue::relieve_stall() {
  const Resources& needed = launcher_->options.resources();
  const std::vector<NodeDescription> all = schedulable_nodes();
  auto fits = [&](const Resources& wanted, Resources NodeDescription::* amounts) {
    return std::ranges::any_of(all,
                               [&](const NodeDescription& node) { return (node.*amounts).covers(wanted); });
  };
  if (fits(needed, &NodeDescription::free) || !fits(needed, &NodeDescription::total)) return false;
  if (!is_unreserved_ && StagePool::free_capacity_for(needed, pool_.get())) {
    warn_once(
        "data: the pools of some steps give up their actors while other steps need the same resources; to "
        "avoid "
        "that, lower their concurrency or their resources");
    return true;
  }
  if (!fits(FunctionOptions(launcher_->options).cpus(0).resources(), &NodeDescription::free)) {
    warn_once(fmt::format(
        "data: the step {} is waiting for resources that other work holds; `troupe status` shows it",
        launcher_->plan.steps.empty() ? "read" : launcher_->plan.steps[0].step.name));
    return false;
  }
  run_unreserved();
  return true;
}

// The remaining functions keep their requests, so that they use CPUs that become free and the autoscaler sees
// the demand.
void BlockQueue::run_unreserved() {
  warn_once(
      "data: actors or other jobs hold all CPUs, so a few blocks at a time run without reserving a CPU");
  if (!std::exchange(is_unreserved_, true) && pool_) pool_->stop_reserving_cpus();
  for (std::size_t i = 0; i < (pool_ ? tasks_.size() : std::min(tasks_.size(), kMaxUnreserved)); ++i) {
    Task& task = tasks_[i];
    if (!task.is_reserved || (!pool_ && task.result.ready())) continue;
    task.result.cancel();
    task.result = launcher_->start(task.piece, false);
    task.is_reserved = false;
  }
}

void BlockQueue::warn_once(const std::string& line) {
  if (warnings_.insert(line).second) report_builder_.warn(line);
}

}  // namespace troupe::data
