// The actor that knows what is to be served where. It starts gateways, tells them, and goes back when they
// cannot.
//
// Owner: the cluster: detached and durable, one of its name. What is served does not need it.
#pragma once

#include <map>
#include <optional>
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
  std::string actor;  // its name
  // Where it listens, or why it does not. Both are empty until the controller has reached it.
  std::string address, failure;
  std::string grpc_address{};
  bool has_keys = false;
  bool has_current_keys = true;

  std::string describe_failure() const { return failure.empty() ? "it has not been reached yet" : failure; }
};
struct DeploymentStatus {
  Deployment deployment;
  std::uint64_t generation = 0;
  bool is_live = false;  // in all gateways that are not lost
  std::string note;
  std::vector<VersionCounts> counts;  // of all gateways together
  std::string gateway_note{};         // The notes of its DeploymentStates.
  bool is_unavailable = false;
};
struct ControllerView {
  std::vector<GatewayStatus> gateways;
  std::vector<DeploymentStatus> deployments;
  std::map<std::string, std::string> failures;  // of those that were never served, or that a node cannot load
};

class Controller {
 public:
  Controller();

  // A gateway on that node, if there is none; without options as the others are. InvalidArgument: it has one
  // with other options.
  void open_gateway(const std::string& node, const std::optional<GatewayOptions>& options);
  void close_gateway(const std::string& node);
  std::uint64_t deploy(const Deployment& what);
  void remove(const std::string& name);                         // NotFound
  std::uint64_t roll_back(const std::string& name);             // NotFound; the generation that has it
  void scale(const std::string& name, std::uint32_t replicas);  // NotFound
  void confirm(const std::string& name, std::uint64_t generation);
  void give_up(const std::string& name, std::uint64_t generation, const std::string& why);
  void revert(const std::string& name, std::uint64_t generation, const std::string& why);
  // Replaces the keys of a gateway that requires a key.
  void set_keys(const std::string& node, const ApiKeys& keys);
  ControllerView view() const;

  void save(Writer& to) const;
  void load(Reader& from);

 private:
  struct Opened {
    GatewayOptions options;
    std::uint64_t number = 0;  // of this opening
  };
  struct Known {  // of a gateway, lately
    std::uint64_t number = 0;
    Future<Error> end;  // of one that is being closed
    Handle<Gateway> gateway;
    GatewayView view;
    std::string failure;
    Future<GatewayView> answer;  // to the last question
  };
  std::string name_of(const std::string& node) const;
  static bool has_closed(Known& one);
  void look_after_gateways();
  void hear(const std::string& node, Known& from, GatewayView view);
  void confirm_live_ones();

  std::uint64_t openings_ = 0;
  std::map<std::string, Opened> gateways_;  // by node
  ServeState state_;
  // Not kept: found out again.
  std::map<std::string, Known> known_;
  Handle<Controller> self_;
  RepeatingTimer timer_;
};

}  // namespace troupe::serve

template <>
inline constexpr auto troupe::actor<troupe::serve::Controller> =
    troupe::describe<troupe::serve::Controller>("troupe::serve::Controller")
        .methods<&troupe::serve::Controller::open_gateway, &troupe::serve::Controller::close_gateway,
                 &troupe::serve::Controller::deploy, &troupe::serve::Controller::remove,
                 &troupe::serve::Controller::roll_back, &troupe::serve::Controller::give_up,
                 &troupe::serve::Controller::view, &troupe::serve::Controller::scale,
                 &troupe::serve::Controller::confirm, &troupe::serve::Controller::revert,
                 &troupe::serve::Controller::set_keys>();
