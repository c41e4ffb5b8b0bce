// Tracks the agents and processes that are connected to the head: their identity, their liveness, and the
// messages to send them at the end of this turn.
//
// Owner: HeadState. Thread: the control thread. forget_all() drops every peer. A lost peer can be found until
// the end of the turn. Changes of the peers' state are passed to the control store as events.
#pragma once

#include <kj/async.h>
#include <kj/vector.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>

#include "gcs/head/outage_detector.h"
#include "gcs/head/outboxes.h"

namespace troupe::gcs {

class Connections {
 public:
  explicit Connections(HeadState& head);

  kj::Promise<void> watch_nodes();  // Checks heartbeats until the promise is dropped.
  // It keeps the rate of all heartbeats bounded, as long as three still fit into the timeout.
  kj::Duration heartbeat_interval() const;
  kj::Duration longest_usual_silence() const;  // Before a node is declared lost, except in an outage.
  void flush();                                // Call it at the end of a turn.
  void forget_all();

  void add_node(NodeId id, wire::Agent::Client agent);
  void node_gone(NodeId id, const NodeOutbox* peer, const std::string& reason);  // Ignores a replaced `peer`.
  void seen(NodeId id);  // Throws if the node was definitively declared lost.
  NodeOutbox* node(NodeId id);
  NodeOutbox* command(NodeId id);  // Like node(), and flushes the outbox at the end of the turn.
  void shut_down(NodeId id, const std::string& reason);
  void shut_down_all(const std::string& reason);
  kj::Promise<void> shutdowns_delivered();  // Resolves when the nodes have received shut_down().

  std::uint64_t add_client(ProcessId process, wire::JobClient::Client client);
  void client_gone(ProcessId process, std::uint64_t generation);
  ClientOutbox* client(ProcessId process);
  void flush_client(ProcessId process);
  void notify_node_lost(NodeId node);  // Notifies all clients.
  void notify(ProcessId process, ActorState state);

 private:
  void declare_silent_nodes_lost(kj::TimePoint now);

  HeadState& head_;
  OutageDetector outages_;
  std::uint64_t last_generation_ = 0;
  std::map<NodeId, std::unique_ptr<NodeOutbox>> nodes_;
  std::unordered_map<ProcessId, std::unique_ptr<ClientOutbox>> clients_;
  std::set<NodeId> nodes_to_flush_;
  std::set<NodeId> nodes_to_drop_;
  std::set<ProcessId> clients_to_flush_;
  kj::Vector<kj::Promise<void>> shutdowns_;
};

}  // namespace troupe::gcs
