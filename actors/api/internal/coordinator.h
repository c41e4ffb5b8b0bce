// What the actors behind DistributedQueue and DistributedSemaphore have in common.
#pragma once

#include <fmt/core.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "runtime/call/directory.h"
#include "runtime/lane/lane.h"
#include "troupe/runtime.h"
#include "troupe/timer.h"

namespace troupe::detail {

using WaitLimit = std::optional<std::chrono::nanoseconds>;

// Identifies a request in the whole cluster: the process, and a number within it.
using RequestTicket = std::pair<std::uint64_t, std::uint64_t>;

// Thread-safe.
inline RequestTicket new_request_ticket() {
  static std::atomic<std::uint64_t> count{0};
  return {calling_lane().directory().self().value, ++count};
}

template <class T, class... A>
Handle<T> spawn_coordinator(const char* what, const ActorOptions& options, A&&... arguments) {
  if (options.max_restarts() != 0) {
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("max_restarts of a {} must be 0, because a restart would lose its state, "
                                    "got {}",
                                    what, options.max_restarts())));
  }
  return troupe::spawn<T>(options, std::forward<A>(arguments)...);
}

// Calls that an actor answers later, oldest first. A call that times out gets a default-constructed reply.
// The actor decides that, so a timeout never discards a real reply. Only the actor's own code may use it.
template <class Request, class Reply>
class WaitList {
 public:
  // `serve` answers the calls that can proceed. It runs whenever a call joins the list or gives up.
  explicit WaitList(std::function<void()> serve) : serve_(std::move(serve)) {}

  Future<Reply> add(Request request, WaitLimit timeout) {
    std::uint64_t number = ++count_;
    Future<Reply> reply = waiters_.emplace(number, Waiter{std::move(request)}).first->second.promise.future();
    serve_();
    if (!timeout || !waiters_.contains(number)) return reply;
    if (timeout->count() <= 0)
      give_up(number);
    else
      waiters_.at(number).timer = sleep_for(*timeout).then([this, number] { give_up(number); });
    return reply;
  }

  // Returns the oldest request whose caller is still waiting, or null.
  Request* front() {
    while (!waiters_.empty() && !waiters_.begin()->second.promise.is_awaited()) answer_front({});
    return waiters_.empty() ? nullptr : &waiters_.begin()->second.request;
  }
  void answer_front(Reply reply) { answer(waiters_.begin()->first, std::move(reply)); }

  // Ends the wait of the request with this ticket, if it is still waiting.
  void withdraw(const RequestTicket& ticket) {
    for (const auto& [number, waiter] : waiters_) {
      if (waiter.request.ticket == ticket) return give_up(number);
    }
  }

 private:
  struct Waiter {
    Request request;
    Promise<Reply> promise = {};
    Future<void> timer = {};
  };

  void answer(std::uint64_t number, Reply reply) {
    auto node = waiters_.extract(number);
    if (!node) return;
    node.mapped().promise.set_value(std::move(reply));
    if (node.mapped().timer.valid()) node.mapped().timer.cancel();
  }
  void give_up(std::uint64_t number) {
    answer(number, {});
    serve_();
  }

  std::function<void()> serve_;
  std::map<std::uint64_t, Waiter> waiters_;
  std::uint64_t count_ = 0;
};

}  // namespace troupe::detail
