#include "troupe/pool.h"

#include "actors/api/workers/worker_pool.h"
#include "runtime/process/process.h"

namespace troupe::detail {
namespace {

void check_size(std::size_t size) {
  if (size == 0) throw_failure(Error(ErrorKind::invalid_argument, "a pool needs at least 1 actor, got 0"));
}

// Runs f on the pool's lane, after everything that this thread has handed to the pool before.
template <class F>
void run_in_order(Lane& lane, F f) {
  Inside inside;
  if (&calling_lane() == &lane) {
    if (OnLane here(lane); here) return f();
  }
  lane.post_function(std::move(f));
}

}  // namespace

PoolOwner::PoolOwner(const ClassTable& table, ActorOptions options, std::size_t members,
                     Writer constructor_arguments)
    : reference_{calling_lane(), nullptr} {
  const ActorOptions& asked = options;  // Selects the getters, which have the names of the setters.
  if (!asked.name().empty() || asked.detached() || asked.durability()) {
    throw_failure(
        Error(ErrorKind::invalid_argument,
              "the actors of a pool cannot be named, detached or durable; use spawn for such actors"));
  }
  check_size(members);
  if (!asked.on_failure()) options.on_failure([](const ActorFailure&) {});  // The calls report the failure.
  auto arguments = std::make_shared<const Writer>(std::move(constructor_arguments));
  WorkerPool::Trade trade;
  trade.what = std::string("the pool of ") + table.name;
  trade.table = &table;
  // An actor that restarts by itself would serve calls without the broadcasts.
  trade.watches_members = asked.max_restarts() > 0 || asked.max_restarts() == -1;
  if (trade.watches_members) options.max_restarts(0);
  trade.spawn = [&table, options, arguments, owner = running_actor()] {
    return spawn(table, options, *arguments, owner);
  };
  AssignmentRules rules;
  rules.max = members;
  rules.fixed = true;
  reference_.workers = std::make_shared<WorkerPool>(reference_.lane, rules, std::move(trade));
  run_in_order(reference_.lane, [workers = reference_.workers] { workers->work(); });
}

PoolOwner::~PoolOwner() {
  if (!Process::running()) return;
  run_on(reference_.lane, [workers = std::move(reference_.workers)] {
    workers->close(Error(ErrorKind::cancelled, "the pool has shut down"));
  });
}

void PoolReference::submit(const CallOptions& options, Piece* piece) const {
  if (piece->may_have_inputs) piece->find_inputs();
  piece->retries = std::max(options.retries(), 0);
  piece->after_exceptions = options.retry_exceptions();
  if (options.timeout().count() > 0) piece->deadline = limit_after(options.timeout());
  run_in_order(lane, [workers = workers, piece] { workers->submit(piece); });
}

void PoolReference::resize(std::size_t size) const {
  check_size(size);
  run_in_order(lane, [workers = workers, size] { workers->resize(size); });
}

void PoolReference::with_members(BroadcastSender use) const {
  run_in_order(lane, [workers = workers, use = std::move(use)] { workers->with_members(use); });
}

}  // namespace troupe::detail
