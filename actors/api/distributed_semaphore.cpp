// Only programs that use a semaphore link this file, and thereby register its actor class.
//
// A holder keeps a call of hold() in flight. The runtime cancels that call when the holder's connection
// closes, which returns the permits without any heartbeat.
#include "troupe/distributed_semaphore.h"

#include <limits>
#include <map>

#include "actors/api/internal/coordinator.h"
#include "runtime/process/process.h"
#include "troupe/task.h"

namespace troupe::detail {

class SemaphoreActor {
 public:
  explicit SemaphoreActor(std::uint64_t permits) : total_(permits), available_(permits) {}

  Task<void> hold(RequestTicket ticket) {
    struct Releaser {
      SemaphoreActor& semaphore;
      RequestTicket ticket;
      ~Releaser() { semaphore.release(ticket); }
    } releaser{*this, ticket};
    Future<void> released = holders_[ticket].released.future();
    co_await std::move(released);
  }
  // It must follow hold() with the same ticket.
  Future<bool> acquire(RequestTicket ticket, std::uint64_t count, WaitLimit timeout) {
    if (count > 0 && count <= total_) return requests_.add({ticket, count}, timeout);
    Promise<bool> refusal;
    refusal.set_error(
        Error(ErrorKind::invalid_argument,
              fmt::format("count must be from 1 to the semaphore's {} permits, got {}", total_, count)));
    return refusal.future();
  }
  void release(RequestTicket ticket) {
    auto holder = holders_.extract(ticket);
    if (!holder) return;
    holder.mapped().released.set_value();
    available_ += holder.mapped().permits;
    if (holder.mapped().permits == 0) requests_.withdraw(ticket);
    serve();
  }
  std::uint64_t available() const { return available_; }

 private:
  struct Holder {
    std::uint64_t permits = 0;
    Promise<void> released;
  };
  struct Request {
    RequestTicket ticket;
    std::uint64_t count;
  };

  void serve() {
    while (const Request* request = requests_.front()) {
      auto holder = holders_.find(request->ticket);
      bool has_holder = holder != holders_.end();
      if (has_holder && request->count > available_) return;
      if (has_holder) {
        available_ -= request->count;
        holder->second.permits = request->count;
      }
      requests_.answer_front(has_holder);
    }
  }

  std::uint64_t total_, available_;
  std::map<RequestTicket, Holder> holders_;
  WaitList<Request, bool> requests_{[this] { serve(); }};
};

}  // namespace troupe::detail

template <>
inline constexpr auto troupe::actor<troupe::detail::SemaphoreActor> =
    troupe::describe<troupe::detail::SemaphoreActor>("troupe::DistributedSemaphore")
        .constructor<std::uint64_t>()
        .methods<&troupe::detail::SemaphoreActor::hold, &troupe::detail::SemaphoreActor::acquire,
                 &troupe::detail::SemaphoreActor::release, &troupe::detail::SemaphoreActor::available>()
        .concurrent(std::numeric_limits<int>::max())
        .shared();

namespace troupe {
namespace {

using detail::SemaphoreActor;
const LibraryClasses<SemaphoreActor> semaphore_class;

}  // namespace

class DistributedSemaphore::Permit::Lease {
 public:
  explicit Lease(Handle<SemaphoreActor> semaphore)
      : semaphore_(std::move(semaphore)), hold_(semaphore_.call<&SemaphoreActor::hold>(ticket_)) {
    hold_.state()->cancel_at_exit();
  }
  Lease(const Lease&) = delete;
  Lease& operator=(const Lease&) = delete;
  // Unlike the cancellation, the call keeps its order with this thread's later calls.
  ~Lease() {
    if (hold_.state()->done() || !Process::running()) return;
    try {
      (void)semaphore_.call<&SemaphoreActor::release>(ticket_);
    } catch (const std::exception&) {
      hold_.cancel();
    }
  }

  const detail::RequestTicket& ticket() const { return ticket_; }
  bool is_active() const { return Process::running() && !hold_.ready(); }

 private:
  Handle<SemaphoreActor> semaphore_;
  detail::RequestTicket ticket_ = detail::new_request_ticket();
  Future<void> hold_;
};

DistributedSemaphore::Permit::Permit() = default;
DistributedSemaphore::Permit::Permit(Permit&&) noexcept = default;
DistributedSemaphore::Permit& DistributedSemaphore::Permit::operator=(Permit&&) noexcept = default;
DistributedSemaphore::Permit::~Permit() = default;

void DistributedSemaphore::Permit::release() { lease_ = nullptr; }
bool DistributedSemaphore::Permit::is_held() const { return lease_ && lease_->is_active(); }

DistributedSemaphore DistributedSemaphore::create(std::size_t permits, const ActorOptions& options) {
  if (permits == 0) throw_failure(Error(ErrorKind::invalid_argument, "permits must be >= 1, got 0"));
  return DistributedSemaphore(
      detail::spawn_coordinator<SemaphoreActor>("semaphore", options, std::uint64_t{permits}));
}

DistributedSemaphore DistributedSemaphore::find(const std::string& name) {
  return DistributedSemaphore(troupe::find<SemaphoreActor>(name));
}

// If the future is canceled or destroyed, so is the permit that it would have returned.
Future<DistributedSemaphore::Permit> DistributedSemaphore::request(
    std::size_t count, std::optional<std::chrono::nanoseconds> timeout) const {
  Permit permit;
  permit.lease_ = std::make_unique<Permit::Lease>(actor_);
  auto granted =
      actor_.call<&SemaphoreActor::acquire>(permit.lease_->ticket(), std::uint64_t{count}, timeout);
  granted.state()->cancel_at_exit();
  return std::move(granted).then([permit = std::move(permit), timeout](bool is_granted) mutable {
    if (!is_granted && !timeout)
      throw_failure(Error(ErrorKind::unavailable, "the connection to the semaphore was lost"));
    if (!is_granted) permit.release();
    return std::move(permit);
  });
}

DistributedSemaphore::Permit DistributedSemaphore::acquire(std::size_t count) const {
  return request(count, {}).get();
}

Future<DistributedSemaphore::Permit> DistributedSemaphore::acquire_async(std::size_t count) const {
  return request(count, {});
}

std::optional<DistributedSemaphore::Permit> DistributedSemaphore::try_acquire(
    std::chrono::nanoseconds timeout, std::size_t count) const {
  Permit permit = request(count, timeout).get();
  if (!permit.lease_) return std::nullopt;
  return permit;
}

std::size_t DistributedSemaphore::available() const {
  return actor_.call<&SemaphoreActor::available>().get();
}

}  // namespace troupe
