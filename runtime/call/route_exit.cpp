// Routes and peers: the calls that are outstanding when the program exits.
#include <linux/sockios.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <ranges>

#include "core/cluster/pending_messages.h"
#include "runtime/call/class_table.h"
#include "runtime/call/held_calls.h"
#include "runtime/call/peer.h"
#include "runtime/call/route.h"
#include "runtime/lane/lane.h"

namespace troupe {

bool Peer::send_release(std::uint64_t id) {
  std::size_t size = short_size();
  std::byte* to = begin(size, "a notification", nullptr);
  if (to == nullptr) return false;
  write_release(to, size, id);
  end();
  lane_.peer_busy(*this);
  return true;
}

std::size_t Peer::release(const Route& route, std::uint64_t limit) {
  std::size_t left = 0;
  for (Slot& slot : slots_) {
    if (!slot.state || slot.route != &route || slot.state->is_canceled_at_exit()) continue;
    slot.is_released = slot.is_released || send_release(slot.state->in_flight.id);
    if (slot.state->in_flight.call < limit && (!slot.is_released || slot.awaits_receipt)) ++left;
  }
  flush();
  return left;
}

std::size_t Peer::unsent_bytes() const {
  // The kernel discards what it has not sent when a reply arrives at the closed socket.
  int in_kernel = 0;
  if (!cheap_) ::ioctl(descriptor(), SIOCOUTQNSD, &in_kernel);
  return backlog() + static_cast<std::size_t>(in_kernel);
}

PendingMessages RouteTable::hand_over(const std::function<bool(ActorId)>& is_ignored) {
  if (held_limit_ == 0) held_limit_ = lane_.next_call_number();
  if (!std::exchange(is_sent_limit_final_, true)) sent_limit_ = lane_.next_call_number();
  auto is_owed = [this](const QueuedCall& call) {
    // Built-in methods and streams exist only for their results.
    bool has_effect = call.is_tell() || (call.request.method < kFirstBuiltIn && call.request.credit == 0 &&
                                         !(call.state && call.state->is_canceled_at_exit()));
    return has_effect && call.number < sent_limit_;
  };
  PendingMessages pending;
  for (ActorId actor : routes_ | std::views::keys | std::ranges::to<std::vector>()) {
    Route* route = find(actor);
    if (route == nullptr || is_ignored(actor)) continue;
    std::size_t unsent = route->held ? route->held->count_before(held_limit_) : 0, unconfirmed = 0, bytes = 0;
    if (unsent > 0) is_sent_limit_final_ = false;
    for (const auto& [number, call] : route->waiting) unsent += is_owed(*call);
    if (route->durable)
      route->outstanding.each(
          [&](OutstandingCall& call) { unconfirmed += is_owed(static_cast<QueuedCall&>(call)); });
    bool may_have_told = route->durable || (route->tells && route->tells->ping);
    if (route->state == Route::open && (route->in_flight > 0 || may_have_told)) {
      Peer& peer = *route->peer;
      unsent += peer.release(*route, sent_limit_);
      bytes = peer.unsent_bytes();
    }
    if (unsent + bytes > 0) pending.unsent.insert(actor);
    if (unconfirmed > 0) pending.unconfirmed.insert(actor);
    pending.calls += unsent + unconfirmed;
    pending.bytes += bytes;
  }
  return pending;
}

}  // namespace troupe
