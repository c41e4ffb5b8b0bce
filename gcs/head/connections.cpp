#include "gcs/head/connections.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "core/base/log.h"
#include "core/control/kj_error.h"
#include "core/control/periods.h"
#include "gcs/head/head_state.h"
#include "gcs/observer/observer.h"

namespace troupe::gcs {
namespace {

// The nodes of a temporary cluster are on the head's machine, so a dead agent's connection closes at once. A
// silent agent has only stalled, and nothing could replace it.
constexpr auto kMaxLocalStall = 1 * kj::HOURS;

void report_local_stall(HeadState& head, NodeId node) {
  std::string what = fmt::format("the agent of node {} has stalled", to_string(node));
  std::string why = fmt::format("its process is alive; waiting up to {} min", kMaxLocalStall / kj::MINUTES);
  if (Observer* observer = head.observer())
    observer->record_event({head.now(), "head", "the head", "saw that " + what, true, {why}});
  else
    log(Level::warning, what + ": " + why);
}

}  // namespace

Connections::Connections(HeadState& head) : head_(head), outages_(head.options().heartbeat_timeout) {}

// Time in which the head itself did not run does not count as silence.
kj::Promise<void> Connections::watch_nodes() {
  kj::TimePoint before = head_.timer().now();
  kj::Duration step = head_.options().heartbeat_timeout / 10;
  return after_period(head_.timer(), step).then([this, before, step]() -> kj::Promise<void> {
    kj::TimePoint now = head_.timer().now();
    if (kj::Duration late = now - next_period(before, step); late > step) {
      for (auto& [id, peer] : nodes_) peer->silence.forgive(late);
    }
    if (head_.turns().nothing_waits()) {
      std::erase_if(nodes_, [&](const auto& entry) {
        const NodeRecord* record = head_.core().node(entry.first);
        return record == nullptr || record->phase == NodePhase::dead;
      });
    }
    for (const auto& [id, peer] : nodes_) {
      if (head_.options().is_temporary && peer->silence.too_long(now) && !peer->silence.too_long(before))
        report_local_stall(head_, id);
    }
    declare_silent_nodes_lost(now);
    return watch_nodes();
  });
}

void Connections::declare_silent_nodes_lost(kj::TimePoint now) {
  OutageDetector::Census census{.nodes = nodes_.size()};
  for (const auto& [id, peer] : nodes_) {
    census.silent += peer->silence.is_overdue(now) ? 1 : 0;
    census.troubled += peer->silence.is_overdue(now) || peer->silence.was_overdue() ? 1 : 0;
  }
  bool was_outage = outages_.is_outage();
  std::optional<kj::Duration> allowed = outages_.update(census, now);
  if (outages_.is_outage() && !was_outage) {
    std::string what = fmt::format("{} of {} nodes fell silent together", census.silent, census.nodes);
    std::string why = fmt::format(
        "the network or the head's machine may be at fault; waiting up to {} ms before declaring them lost, "
        "while their connections last",
        OutageDetector::kOutageTimeouts * head_.options().heartbeat_timeout / kj::MILLISECONDS);
    if (Observer* observer = head_.observer())
      observer->record_event({head_.now(), "head", "the head", "saw that " + what, true, {why}});
    else
      log(Level::warning, what + ": " + why);
  }
  if (!allowed || census.silent == 0) return;
  if (head_.options().is_temporary) allowed = std::max(*allowed, kMaxLocalStall);
  for (const auto& [id, peer] : nodes_) {
    if (!peer->silence.too_long(now) || peer->silence.length(now) <= *allowed) continue;
    node_gone(id, peer.get(),
              fmt::format("no heartbeat for {} ms",
                          std::max(peer->silence.patience(), *allowed) / kj::MILLISECONDS));
  }
}

kj::Duration Connections::heartbeat_interval() const {
  constexpr auto kPerNode = 600 * kj::MICROSECONDS, kMaxInterval = 1 * kj::SECONDS;
  kj::Duration timeout = head_.options().heartbeat_timeout;
  kj::Duration wanted = static_cast<std::int64_t>(nodes_.size()) * kPerNode;
  // In a temporary cluster, heartbeats only reveal a stall, so they keep the default's share of the timeout.
  if (head_.options().is_temporary) wanted = std::max(wanted, timeout * 15 / 100);
  return std::min({wanted, timeout * 3 / 10, kMaxInterval});
}

kj::Duration Connections::longest_usual_silence() const {
  kj::Duration timeout = head_.options().heartbeat_timeout;
  return nodes_.size() < OutageDetector::kMinGroup ? Silence::most(timeout)
                                                   : OutageDetector::kGroupTimeouts * timeout;
}

void Connections::flush() {
  for (NodeId id : std::exchange(nodes_to_flush_, {})) {
    if (NodeOutbox* peer = node(id)) peer->flush();
  }
  for (NodeId id : std::exchange(nodes_to_drop_, {})) nodes_.erase(id);
  for (ProcessId id : std::exchange(clients_to_flush_, {})) {
    if (ClientOutbox* peer = client(id)) peer->flush();
  }
}

void Connections::forget_all() {
  nodes_.clear();
  clients_.clear();
}

void Connections::add_node(NodeId id, wire::Agent::Client agent) {
  nodes_[id] = std::make_unique<NodeOutbox>(head_, id, kj::mv(agent));
}

void Connections::node_gone(NodeId id, const NodeOutbox* peer, const std::string& reason) {
  if (head_.closed() || peer == nullptr || node(id) != peer) return;
  nodes_to_drop_.insert(id);  // Deferred, because the peer's own callbacks may be running.
  head_.apply_later(NodeLost{id, reason});
  // The node may still be running, so clients must fence it. But it may also have joined a head that has
  // replaced this one, in which case the store never confirms the loss (NodeGone).
  if (head_.sure()) notify_node_lost(id);
}

void Connections::seen(NodeId id) {
  // The node is about to be shut down. If it learned that it is lost, it would rejoin and miss that order.
  if (head_.core().ending()) return;
  NodeOutbox* peer = node(id);
  const NodeRecord* record = head_.core().node(id);
  if (peer != nullptr && record != nullptr && record->phase == NodePhase::alive) {
    peer->silence.heard(head_.timer().now());
    return;
  }
  // Until the loss is durable, the next head could readmit the node with its workers, so it is not reported.
  if (head_.turns().loss_waits(id)) return;
  kj::throwFatalException(kj_exception(
      Error(ErrorKind::not_found,
            fmt::format("node {} was declared lost; it must stop its workers and rejoin", to_string(id)))));
}

NodeOutbox* Connections::node(NodeId id) {
  auto at = nodes_.find(id);
  return at == nodes_.end() ? nullptr : at->second.get();
}

NodeOutbox* Connections::command(NodeId id) {
  NodeOutbox* peer = node(id);
  if (peer != nullptr) nodes_to_flush_.insert(id);
  return peer;
}

void Connections::shut_down(NodeId id, const std::string& reason) {
  nodes_to_drop_.insert(id);
  if (NodeOutbox* peer = command(id)) shutdowns_.add(peer->shut_down(reason));
}

void Connections::shut_down_all(const std::string& reason) {
  for (auto& [id, peer] : nodes_) shutdowns_.add(peer->shut_down(reason));
}

kj::Promise<void> Connections::shutdowns_delivered() { return kj::joinPromises(shutdowns_.releaseAsArray()); }

std::uint64_t Connections::add_client(ProcessId process, wire::JobClient::Client client) {
  std::uint64_t generation = ++last_generation_;
  clients_[process] = std::make_unique<ClientOutbox>(head_, process, generation, kj::mv(client));
  return generation;
}

// Called when a session's server is destroyed, so nothing may be torn down here.
void Connections::client_gone(ProcessId process, std::uint64_t generation) {
  if (head_.closed()) return;
  ClientOutbox* peer = client(process);
  if (peer == nullptr || peer->generation() != generation) return;
  head_.apply_later(SessionClosed{process});
  bool is_in_order = head_.observer() == nullptr || head_.observer()->session_gone(process);
  for (const auto& [id, job] : head_.core().jobs()) {
    if (job.driver == process && !job.ended)
      head_.apply_later(
          is_in_order
              ? JobEnd{0, id, "its driver exited", EndCause::finished}
              : JobEnd{0, id,
                       "its driver exited unexpectedly: it crashed, was killed or lost its connection"});
  }
  head_.background(kj::evalLater([this, process, generation] {
    ClientOutbox* still = client(process);
    if (still != nullptr && still->generation() == generation) clients_.erase(process);
  }));
}

ClientOutbox* Connections::client(ProcessId process) {
  auto at = clients_.find(process);
  return at == clients_.end() ? nullptr : at->second.get();
}

void Connections::flush_client(ProcessId process) {
  clients_to_flush_.insert(process);
  head_.schedule();
}

void Connections::notify_node_lost(NodeId node) {
  for (auto& [process, peer] : clients_) peer->node_lost(node);
}

void Connections::notify(ProcessId process, ActorState state) {
  ClientOutbox* peer = client(process);
  if (peer == nullptr) return;
  peer->changed(std::move(state));
  clients_to_flush_.insert(process);
}

}  // namespace troupe::gcs
