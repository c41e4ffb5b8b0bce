#include "actors/data/run/stage_pool.h"

#include <algorithm>
#include <set>

#include "actors/data/run/outcome.h"
#include "troupe/runtime.h"

namespace troupe::data {

// It keeps the user's object between its tasks.
class BatchWorker {
 public:
  void greet() const {}
  Worked run(const Plan& plan, const Piece& piece) { return work_in_pool(plan, piece, state_); }

 private:
  PoolState state_;
};

}  // namespace troupe::data

template <>
inline constexpr auto troupe::actor<troupe::data::BatchWorker> =
    troupe::describe<troupe::data::BatchWorker>("troupe::data::BatchWorker")
        .methods<&troupe::data::BatchWorker::greet, &troupe::data::BatchWorker::run>();

namespace troupe::data {
namespace {

const LibraryClasses<BatchWorker> batch_worker_class;

struct LivePools {
  std::mutex mutex;  // It is taken before that of a pool.
  std::set<StagePool*> all;
};

LivePools& live_pools() {
  static auto* const pools = new LivePools;
  return *pools;
}

}  // namespace

StagePool::StagePool(ActorOptions options, std::size_t min_size, std::size_t max_size)
    : options_(std::move(options)), min_size_(min_size), max_size_(max_size) {
  std::lock_guard lock(live_pools().mutex);
  live_pools().all.insert(this);
}

StagePool::~StagePool() {
  std::lock_guard lock(live_pools().mutex);
  live_pools().all.erase(this);
}

Future<Worked> StagePool::run(const Plan& plan, const Piece& piece) {
  std::lock_guard lock(mutex_);
  const CallOptions retried = CallOptions().retries(kMaxRetries);
  if (!actors_) {
    actors_ = std::make_unique<ActorPool<BatchWorker>>(options_, size_ = min_size_);
    started_ = actors_->with(retried).call<&BatchWorker::greet>();
    tasks_since_start_ = 0;
  }
  if (++tasks_since_start_ > size_ && size_ < max_size_) actors_->resize(++size_);
  Future<Worked> result = actors_->with(retried).call<&BatchWorker::run>(plan, piece);
  std::erase_if(unfinished_, [](const Ref<CallState>& task) { return task->done(); });
  unfinished_.push_back(Ref<CallState>::share(result.state().get()));
  return result;
}

bool StagePool::awaits_first_actor() {
  std::lock_guard lock(mutex_);
  return actors_ && !started_.ready();
}

void StagePool::stop_reserving_cpus() {
  std::lock_guard lock(mutex_);
  options_.cpus(0);
  max_size_ = min_size_;
  actors_.reset();
}

bool StagePool::give_way(const Resources& needed, bool may_end) {
  std::lock_guard lock(mutex_);
  auto is_held = [&](const auto& resource) { return options_.resources().amount(resource.first) > 0; };
  if (!actors_ || std::ranges::none_of(needed.all(), is_held) || (size_ == min_size_ && !may_end) ||
      !std::ranges::all_of(unfinished_, [](const Ref<CallState>& task) { return task->done(); }))
    return false;
  max_size_ = min_size_;
  size_ > min_size_ ? actors_->resize(size_ = min_size_) : actors_.reset();
  return true;
}

// A pool that ends must construct its objects again, so all pools shrink first.
bool StagePool::free_capacity_for(const Resources& needed, const StagePool* own) {
  std::lock_guard lock(live_pools().mutex);
  for (const bool may_end : {false, true})
    for (StagePool* pool : live_pools().all)
      if (pool != own && pool->give_way(needed, may_end)) return true;
  return false;
}

}  // namespace troupe::data
