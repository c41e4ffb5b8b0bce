// Helpers for the `troupe serve` commands. Thread: the main one. Errors: Failed.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "actors/serve/controller/controller.h"
#include "tools/troupe/command.h"

namespace troupe::tools {

inline constexpr std::chrono::seconds kGatewayTimeout{60};

// Throws unless the controller responds. If it runs a release with another interface, this restarts it with
// the current one, and then its gateways, one at a time.
void connect_to(const Handle<serve::Controller>& controller);

// Throws Failed if the update would replace an application that has written files to its directory, or if
// a gateway cannot tell.
void refuse_to_leave_files(const serve::ControllerView& view, const serve::Deployment& update);

// Waits until the deployment serves on all nodes that respond, and prints its progress and its warnings. The
// gateways that respond come first in the result.
serve::ControllerView wait_until_live(const Handle<serve::Controller>& controller, const std::string& name,
                                      std::uint64_t generation);

std::string model_address(const std::string& gateway, const std::string& name);

Run add_deploy(App& app);

// The controller starts it again unless it has been closed.
void kill_gateway(const serve::GatewayStatus& gateway);

}  // namespace troupe::tools
