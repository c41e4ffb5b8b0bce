// Routes and peers: the calls that are outstanding when the program exits.
#include <linux/sockios.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <ranges>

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

std::size_t Peer::release(const Route& route) {
  std::size_t left = 0;
  for (Slot& slot : slots_) {
    if (!slot.state || slot.route != &route || slot.state->is_canceled_at_exit()) continue;
    slot.is_released = slot.is_released || send_release(slot.state->in_flight.id);
    if (!slot.is_released || slot.awaits_receipt) ++left;
  }
  flush();
  // The kernel discards what it has not sent when a reply arrives at the closed socket.
  int unsent = 0;
  if (!cheap_) ::ioctl(descriptor(), SIOCOUTQNSD, &unsent);
  return left + backlog() + static_cast<std::size_t>(unsent);
}

std::vector<ActorId> RouteTable::actors() const {
  return routes_ | std::views::keys | std::ranges::to<std::vector>();
}

RouteTable::Handover RouteTable::hand_over(ActorId actor, std::uint64_t end) {
  Route& route = *routes_.at(actor);
  // Built-in methods and streams exist only for their results.
  auto has_effect = [](const QueuedCall& call) {
    return call.request.method < kFirstBuiltIn && call.request.credit == 0 &&
           !(call.state && call.state->is_canceled_at_exit());
  };
  auto is_unsent_call = [&](const auto& entry) {
    return !entry.second->is_tell() && has_effect(*entry.second);
  };
  auto unsent = static_cast<std::size_t>(std::ranges::count_if(route.waiting, is_unsent_call));
  if (route.held) unsent += route.held->size();
  if (route.state == Route::open && route.in_flight > 0) unsent += route.peer->release(route);
  Handover out{.left = unsent + route.waiting.size() + route.in_flight, .has_unsent = unsent > 0};
  if (route.durable) {
    route.outstanding.each([&](OutstandingCall& call) {
      out.has_unconfirmed |= call.number < end && has_effect(static_cast<QueuedCall&>(call));
    });
  }
  return out;
}

}  // namespace troupe
