#include "troupe/context.h"

#include <fmt/core.h>

#include "core/telemetry/spans.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/invocation.h"
#include "runtime/durable/durable_actor.h"
#include "runtime/lane/lane.h"
#include "runtime/lane/user_code_scope.h"

namespace troupe {
namespace {

ActorCell& cell() {
  ActorCell* found = current().cell;
  if (found == nullptr) {
    throw_failure(
        Error(ErrorKind::invalid_argument, "troupe::context() can be called only from inside an actor"));
  }
  return *found;
}

DurableActor& durable_actor(const char* function) {
  if (cell().durable() == nullptr) {
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("context().{}() can be called only in a durable actor", function)));
  }
  return *cell().durable();
}

}  // namespace

const Context& context() {
  static const Context instance;
  cell();
  return instance;
}

ActorId Context::id() const { return cell().identity().id; }
std::uint32_t Context::incarnation() const { return cell().identity().incarnation; }
JobId Context::job() const { return cell().identity().job; }
NodeId Context::node() const { return cell().identity().node; }
const std::string& Context::node_name() const { return cell().identity().node_name; }
const std::string& Context::name() const { return cell().identity().name; }
const std::vector<std::uint16_t>& Context::gpus() const { return cell().identity().gpus; }

double Context::cpus() const { return cell().identity().cpus; }

bool Context::cancelled() const {
  Inside inside;
  const Invocation* call = current().call;
  // This thread is the one that would read of it.
  cell().lane().look();
  if (cell().ask_whether_ended()) return true;
  if (call == nullptr) return false;
  if (call->cancelled) return true;
  return call->deadline != 0 &&
         std::chrono::steady_clock::now().time_since_epoch() >= std::chrono::nanoseconds(call->deadline);
}

bool Context::replaying() const {
  Inside inside;
  return cell().durable() != nullptr && cell().durable()->replaying();
}

void Context::snapshot() const {
  Inside inside;
  durable_actor("snapshot").request_snapshot();
}

std::chrono::system_clock::time_point Context::now() const {
  Inside inside;
  std::chrono::nanoseconds time(cell().durable() != nullptr ? cell().durable()->now() : telemetry::unix_ns());
  return std::chrono::system_clock::time_point(
      std::chrono::duration_cast<std::chrono::system_clock::duration>(time));
}

Context::Random& Context::random() const {
  static Random generator;
  return generator;
}

std::uint64_t Context::Random::operator()() const {
  Inside inside;
  return cell().durable() != nullptr ? cell().durable()->random() : fresh_random();
}

void Context::set_encoded_timer(std::string name, std::chrono::nanoseconds time, bool repeats,
                                std::uint64_t method_key, Writer args) {
  constexpr std::chrono::nanoseconds kNever = std::chrono::years(100);  // Longer times would overflow.
  if (repeats && time.count() <= 0) {
    throw_failure(
        Error(ErrorKind::invalid_argument,
              fmt::format("the period of the timer \"{}\" must be > 0, got {}ns", name, time.count())));
  }
  Inside inside;
  std::int64_t delay = std::clamp(time, std::chrono::nanoseconds(0), kNever).count();
  auto set = durable_actor("set_timer")
                 .set_timer(std::move(name), delay, repeats ? delay : 0, method_key, std::move(args));
  if (!set) throw_failure(set.error());
}

bool Context::cancel_timer(const std::string& name) const {
  Inside inside;
  Result<bool> was_set = durable_actor("cancel_timer").cancel_timer(name);
  if (!was_set) throw_failure(was_set.error());
  return *was_set;
}

const std::string& Context::key() const {
  static const std::string none;
  return cell().durable() != nullptr ? cell().durable()->key() : none;
}

void Context::delete_key() const {
  Inside inside;
  if (auto deleted = durable_actor("delete_key").delete_key(); !deleted) throw_failure(deleted.error());
}

std::uint64_t Context::trace() const { return current().call != nullptr ? current().call->trace >> 32 : 0; }

}  // namespace troupe
