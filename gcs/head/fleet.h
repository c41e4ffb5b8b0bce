// Carries out what the autoscaler decides: engines start and end nodes, the control store drains them, and
// each step is written down before an engine hears of it.
//
// Owner: HeadState. Thread: the control thread. Lifetime: that of its owner. An engine that fails is asked
// again; view() says so.
#pragma once

#include <kj/async.h>
#include <kj/time.h>

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "core/protocol/fleet.capnp.h"
#include "gcs/autoscaler/autoscaler.h"
#include "gcs/control_store/types.h"
#include "gcs/providers/provider.h"

namespace troupe::gcs {

class HeadState;

struct FleetOptions {
  std::vector<NodeType> types;
  FleetRules rules;
  std::map<std::string, std::shared_ptr<Provider>> engines;  // by name; all that a type may ever have named
  // Has the node move its objects to those who hold them: how many are left. None: nodes keep no objects.
  std::function<kj::Promise<std::uint64_t>(const NodeInfo& node)> vacate = {};
  kj::Duration look = 500 * kj::MILLISECONDS;
};

class Fleet {
 public:
  Fleet(HeadState& head, FleetOptions options);

  void begin();             // once the control store is restored, and nodes can find the head
  kj::Promise<void> end();  // of all that it has started; resolves when they are gone, or do not go in time
  void view(wire::FleetView::Builder to) const;

 private:
  struct Engine {
    bool is_asked = false;
    kj::TimePoint next = kj::origin<kj::TimePoint>();
    std::string trouble;
  };
  kj::Promise<void> watch();
  kj::Promise<void> when_gone(kj::TimePoint limit);
  void turn();
  bool needs(const std::string& engine) const;
  void ask(const std::string& name, Provider& provider);
  void ask_for_objects();

  // fleet_orders.cpp
  void carry_out(const Orders& orders);
  kj::Promise<void> launch(std::uint64_t number);
  void end_machine(const Orders::End& end);

  HeadState& head_;
  FleetOptions options_;
  Autoscaler scaler_;
  std::map<std::string, Engine> engines_;
  std::map<std::string, std::uint64_t> held_;  // objects, by node, since it was closed
  bool has_had_node_ = false;
  kj::TimePoint next_count_ = kj::origin<kj::TimePoint>();
};

}  // namespace troupe::gcs
