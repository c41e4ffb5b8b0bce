// The actor that decides which deployments are served on which nodes. It starts the gateways, sends them the
// deployments, and rolls back those that they cannot serve.
//
// Owner: the cluster. It is detached, durable and unique by name. Gateways keep serving without it.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/serve/controller/state.h"
#include "actors/serve/gateway/gateway.h"
#include "troupe/actor.h"
#include "troupe/durable.h"
#include "troupe/handle.h"
#include "troupe/timer.h"

namespace troupe::serve {

inline constexpr const char* kControllerName = "troupe.serve";

struct GatewayStatus {
  std::string node;
  std::string actor;  // The actor's name.
  // The listening address, or why there is none. Both are empty until the controller has reached it.
  std::string address, failure;
  std::string grpc_address{};
  bool has_keys = false;
  bool has_current_keys = true;

  std::string describe_failure() const { return failure.empty() ? "it has not been reached yet" : failure; }
};
struct DeploymentStatus {
  Deployment deployment;
  std::uint64_t generation = 0;
  bool is_live = false;  // It is live in all reachable gateways.
  std::string note;
  std::vector<VersionCounts> counts;  // The totals of all gateways.
  std::string gateway_note{};         // The notes of its DeploymentStates.
  bool is_unavailable = false;
};
struct ControllerView {
  std::vector<GatewayStatus> gateways;
  std::vector<DeploymentStatus> deployments;
  std::map<std::string, std::string> failures;  // Deployments never served, or that a node cannot load.
};

class Controller {
 public:
  Controller();

  // Starts a gateway on the node if it has none, by default with the options of the other gateways. Throws
  // InvalidArgument if the node has a gateway with different options.
  void open_gateway(const std::string& node, const std::optional<GatewayOptions>& options);
  void close_gateway(const std::string& node);
  // A movable gateway that a drain has stopped starts again on another node, unless its address or its
  // certificate belongs to its node.
  void set_movable(const std::string& node, bool is_movable);
  // Does nothing if the gateway with this number is gone, or if the other node has a gateway.
  void move_gateway(const std::string& from, std::uint64_t number, const std::string& to);
  std::uint64_t deploy(const Deployment& what);
  void remove(const std::string& name);              // Throws NotFound.
  std::uint64_t roll_back(const std::string& name);  // Returns the new generation. Throws NotFound.
  std::optional<Deployment> previous(const std::string& name) const { return state_.previous(name); }
  void scale(const std::string& name, std::uint32_t replicas);  // Throws NotFound.
  void confirm(const std::string& name, std::uint64_t generation);
  void give_up(const std::string& name, std::uint64_t generation, const std::string& why);
  void revert(const std::string& name, std::uint64_t generation, const std::string& why);
  // Replaces the keys of a gateway that requires a key.
  void set_keys(const std::string& node, const ApiKeys& keys);
  void forget_gateway(const std::string& actor);  // Records that a closed gateway has exited.
  ControllerView view() const;

  void save(Writer& to) const;
  void load(Reader& from);

 private:
  struct Opened {
    GatewayOptions options;
    std::uint64_t number = 0;  // Distinguishes successive gateways on one node.
  };
  struct Known {  // The last known state of a gateway.
    std::uint64_t number = 0;
    Handle<Gateway> gateway;
    GatewayView view;
    std::string failure;
    Future<GatewayView> answer;  // The response to the last poll.
    std::chrono::steady_clock::time_point last_seen_listening = std::chrono::steady_clock::now();
  };
  std::string name_of(const std::string& node) const;
  void kill_closed_gateways();
  void poll_gateways();
  void handle_view(const std::string& node, Known& from, GatewayView view);
  void confirm_live_ones();
  void move_drained_gateways();

  std::uint64_t openings_ = 0;
  std::map<std::string, Opened> gateways_;  // By node.
  ServeState state_;
  std::map<std::string, std::string>
      closed_;  // The actors of closed gateways that may still run, and their nodes.
  // This is not persisted. Polling the gateways rebuilds it.
  std::map<std::string, Known> known_;
  std::map<std::string, Future<Error>> exits_;  // Of the closed gateways that have been killed.
  std::chrono::steady_clock::time_point next_drain_check_;
  std::set<std::string> moved_to_;  // The nodes whose gateway has left a drained node.
  Handle<Controller> self_;
  RepeatingTimer timer_;
};

}  // namespace troupe::serve

template <>
inline constexpr bool troupe::detail::is_cluster_service<troupe::serve::Controller> = true;
template <>
inline constexpr auto troupe::actor<troupe::serve::Controller> =
    troupe::describe<troupe::serve::Controller>("troupe::serve::Controller")
        .methods<&troupe::serve::Controller::open_gateway, &troupe::serve::Controller::close_gateway,
                 &troupe::serve::Controller::deploy, &troupe::serve::Controller::remove,
                 &troupe::serve::Controller::roll_back, &troupe::serve::Controller::give_up,
                 &troupe::serve::Controller::view, &troupe::serve::Controller::scale,
                 &troupe::serve::Controller::confirm, &troupe::serve::Controller::revert,
                 &troupe::serve::Controller::set_keys, &troupe::serve::Controller::set_movable,
                 &troupe::serve::Controller::move_gateway, &troupe::serve::Controller::forget_gateway,
                 &troupe::serve::Controller::previous>();
