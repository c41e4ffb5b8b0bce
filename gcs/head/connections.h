// The agents and the processes that are connected to the head: who they are, whether they still live, and
// what is to be sent to them at the end of this turn.
//
// Owner: HeadState. Thread: the control thread. Lifetime: that of its owner; forget_all() ends every peer. A
// peer is found until the end of the turn in which it was lost. What it learns of them goes to the control
// store as events.
#pragma once

#include <kj/async.h>
#include <kj/vector.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>

#include "gcs/head/outboxes.h"

namespace troupe::gcs {

class Connections {
 public:
  explicit Connections(HeadState& head) : head_(head) {}

  kj::Promise<void> watch_nodes();  // for silence; until it is dropped
  void flush();                     // the end of a turn
  void forget_all();

  void add_node(NodeId id, wire::Agent::Client agent);
  void node_gone(NodeId id, const NodeOutbox* peer, const std::string& reason);  // if `peer` is still the one
  void seen(NodeId id);  // throws if it was declared lost for good
  NodeOutbox* node(NodeId id);
  NodeOutbox* command(NodeId id);  // the same; what it is told leaves with the turn
  void shut_down(NodeId id, const std::string& reason);
  void shut_down_all(const std::string& reason);
  kj::Promise<void> farewells();  // those who were told to end have heard it

  std::uint64_t add_client(ProcessId process, wire::JobClient::Client client);
  void client_gone(ProcessId process, std::uint64_t generation);
  ClientOutbox* client(ProcessId process);
  void flush_client(ProcessId process);
  void tell_loss(NodeId node);  // to all clients
  void tell(ProcessId process, ActorState state);

 private:
  HeadState& head_;
  std::uint64_t last_generation_ = 0;
  std::map<NodeId, std::unique_ptr<NodeOutbox>> nodes_;
  std::unordered_map<ProcessId, std::unique_ptr<ClientOutbox>> clients_;
  std::set<NodeId> nodes_to_flush_;
  std::set<NodeId> nodes_to_drop_;
  std::set<ProcessId> clients_to_flush_;
  kj::Vector<kj::Promise<void>> farewells_;
};

}  // namespace troupe::gcs
