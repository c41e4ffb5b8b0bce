// Routes: finding the actor, and the link to it.
#include <algorithm>

#include "core/base/clock.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/class_table.h"
#include "runtime/call/peer.h"
#include "runtime/call/route.h"
#include "runtime/call/route_views.h"
#include "runtime/lane/lane.h"

namespace troupe {

void RouteTable::ask(Route& route) {
  route.state = Route::asking;
  route.peer = nullptr;
  route.local_lane = nullptr;
  lane_.directory().resolve(route.actor, route.ended, lane_);
}

void RouteTable::send_to_itself(ActorId actor) {
  auto route = routes_.find(actor);
  auto cell = lane_.actors().find(actor);
  if (route == routes_.end() || cell == lane_.actors().end() || cell->second->ended()) return;
  const auto& waiting = route->second->waiting;
  auto is_own = [actor](const auto& entry) { return sender_of(entry.second->chain) == actor; };
  const ActorIdentity& self = cell->second->identity();
  if (self.incarnation <= route->second->ended || std::none_of(waiting.rbegin(), waiting.rend(), is_own))
    return;
  ActorNews news{actor, self.incarnation, ActorPhase::alive};
  news.durable = cell->second->durable() != nullptr;
  news.class_name = cell->second->table().name;
  news.place = std::make_shared<const Endpoint>(Endpoint{.process = lane_.directory().self(),
                                                         .node = self.node,
                                                         .lane = static_cast<std::uint16_t>(lane_.index())});
  learn(news);
}

void RouteTable::learn(const ActorNews& news) {
  auto at = routes_.find(news.actor);
  if (at == routes_.end() || at->second->state != Route::asking) return;
  Route& route = *at->second;
  if (news.phase == ActorPhase::alive && news.incarnation > route.ended) {
    fail_orphans(route, true, news.failure.get());
    if (news.incarnation != route.incarnation) route.failures = 0;
    route.durable = news.durable;
    route.incarnation = news.incarnation;
    route.known_since = steady_ns();
    open_link(route, news);
  } else if (news.phase == ActorPhase::dead) {
    route.state = Route::dead;
    route.incarnation = std::max(route.incarnation, news.incarnation);
    route.death = news.failure;
    if (somebody_waits(route)) observe_death(route);
    // The next call asks whether it has been resumed, so the messages that fail now count as lost.
    if (news.is_stopped) {
      route.state = Route::unknown;
      route.observed = false;
    }
    fail_orphans(route, true, news.failure.get());
    fail_waiting(route, died_error(route.actor, route.incarnation, news.failure.get()));
    forget_if_unused(route);
  } else if (news.infeasible) {
    route.state = Route::unknown;
    Error why = news.failure ? *news.failure : Error(ErrorKind::infeasible, "no node can ever fit the actor");
    fail_orphans(route, true, &why);
    fail_waiting(route, why);
    forget_if_unused(route);
  } else {
    ask(route);
  }
}

void RouteTable::learn_failed(ActorId actor, const Error& why) {
  auto at = routes_.find(actor);
  if (at == routes_.end() || at->second->state != Route::asking) return;
  Route& route = *at->second;
  // It may be alive behind a link that broke: the next call finds it again.
  if (route.ended > 0 && route.ended == route.incarnation) --route.ended;
  route.state = Route::unknown;
  fail_orphans(route, false, nullptr);
  if (why.kind == ErrorKind::deadline_exceeded && !route.waiting.empty()) {
    ask(route);
    return;
  }
  fail_waiting(route, why);
  forget_if_unused(route);
}

void RouteTable::open_link(Route& route, const ActorNews& news) {
  route.class_name = news.class_name;
  route.of = nullptr;
  route.views = nullptr;
  const auto& place = news.place;
  if (place->process == lane_.directory().self()) {
    route.local_lane = lane_.directory().lane_at(place->lane);
    route.local_table = find_class(news.class_name);
    if (route.local_lane != nullptr && route.local_table != nullptr) {
      route.state = Route::local;
      send_waiting(route);
      return;
    }
  }
  LinkEntry& entry = links_[{place->process, place->lane}];
  if (entry.peer != nullptr) {
    route.peer = entry.peer;
    route.state = Route::open;
    send_waiting(route);
    return;
  }
  route.state = Route::linking;
  entry.node = place->node;
  entry.waiting.emplace_back(route.actor, route.incarnation);
  if (entry.waiting.size() == 1) lane_.directory().connect(place, lane_);
}

void RouteTable::linked(const Endpoint& place, Result<std::unique_ptr<Link>> link,
                        std::shared_ptr<const Interfaces> theirs) {
  auto at = links_.find({place.process, place.lane});
  if (at == links_.end()) return;
  auto actors = std::move(at->second.waiting);
  at->second.waiting.clear();
  auto waits = [this](const std::pair<ActorId, std::uint32_t>& entry) -> Route* {
    auto found = routes_.find(entry.first);
    bool still = found != routes_.end() && found->second->state == Route::linking &&
                 found->second->incarnation == entry.second;  // another one is elsewhere
    return still ? found->second.get() : nullptr;
  };
  if (link && at->second.fenced) {
    (*link)->close("its node was declared lost");
    link = Error(ErrorKind::unavailable, "its node was declared lost");
  }
  if (link) {
    Peer& peer = lane_.add_peer(Peer::calling(lane_, std::move(*link), place, std::move(theirs)));
    at->second.peer = &peer;
    for (const auto& entry : actors) {
      Route* route = waits(entry);
      if (route == nullptr) continue;
      route->peer = &peer;
      route->state = Route::open;
      send_waiting(*route);
    }
    return;
  }
  links_.erase(at);
  for (const auto& entry : actors) {
    Route* waiting = waits(entry);
    if (waiting == nullptr) continue;
    Route& route = *waiting;
    ErrorKind kind = link.error().kind;
    if (kind == ErrorKind::mismatch || kind == ErrorKind::unauthenticated ||
        ++route.failures >= kConnectTries) {
      route.state = Route::unknown;
      fail_waiting(route, link.error());
      forget_if_unused(route);
    } else {
      // Its process is likely to have ended since; the head will tell.
      route.ended = route.incarnation;
      ask(route);
    }
  }
}

}  // namespace troupe
