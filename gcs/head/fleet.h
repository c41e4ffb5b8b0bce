// Executes the autoscaler's decisions: providers launch and terminate nodes, and the control store drains
// them. Each step is stored before the provider is called.
//
// Owner: HeadState. Thread: the control thread. Failed provider calls are retried, and appear in view().
#pragma once

#include <kj/async.h>
#include <kj/time.h>

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "core/protocol/fleet.capnp.h"
#include "gcs/autoscaler/autoscaler.h"
#include "gcs/control_store/records.h"
#include "gcs/providers/provider.h"

namespace troupe::gcs {

class HeadState;

struct FleetOptions {
  std::vector<NodeType> types;
  FleetRules rules;
  std::map<std::string, std::shared_ptr<Provider>> engines;  // Every provider that may have nodes, by name.
  kj::Duration look = 500 * kj::MILLISECONDS;
};

class Fleet {
 public:
  Fleet(HeadState& head, FleetOptions options);

  void begin();  // Call it once the control store is restored and nodes can join.
  // Resolves when the head has the journals, logs and kept files of all launched nodes that are running.
  kj::Promise<void> rescue_all();
  kj::Promise<void> end();  // Terminates all launched nodes, and waits for them up to a timeout.
  void view(wire::FleetView::Builder to) const;

 private:
  struct Engine {
    bool is_asked = false;
    kj::TimePoint next = kj::origin<kj::TimePoint>();
    std::string problem;
  };
  kj::Promise<void> watch();
  kj::Promise<void> when_gone(kj::TimePoint limit);
  void turn();
  bool needs(const std::string& engine) const;
  void ask(const std::string& name, Provider& provider);
  void ask_for_objects();
  // Returns whether the node has no journal, log or kept file that the head lacks, and otherwise fetches
  // them.
  bool rescue(const NodeRecord& node, NodeId id);
  kj::Promise<void> when_rescued();

  // fleet_orders.cpp
  void carry_out(const Orders& orders);
  kj::Promise<void> launch(std::uint64_t number);
  void end_machine(const Orders::End& end);

  HeadState& head_;
  FleetOptions options_;
  Autoscaler scaler_;
  std::map<std::string, Engine> engines_;
  std::map<std::string, std::uint64_t> held_;  // The referenced objects of each closed node.
  struct Rescue {
    bool is_running = false, is_done = false;
    std::string problem;
    kj::TimePoint next = kj::origin<kj::TimePoint>();
    kj::Promise<void> work = nullptr;
  };
  std::map<std::string, Rescue> rescues_;  // Of closed nodes.
  bool has_had_node_ = false;
  bool is_rescuing_all_ = false;
  kj::TimePoint next_count_ = kj::origin<kj::TimePoint>();
};

}  // namespace troupe::gcs
