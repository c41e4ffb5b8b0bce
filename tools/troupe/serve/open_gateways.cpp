#include "tools/troupe/serve/open_gateways.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <thread>

#include "actors/serve/gateway/listening.h"
#include "actors/support/checked.h"
#include "core/auth/token.h"
#include "core/config/home.h"
#include "core/os/files.h"
#include "core/os/port.h"
#include "tools/client/node_location.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/serve/gateway_address.h"
#include "tools/troupe/serve/live.h"
#include "troupe/nodes.h"
#include "troupe/text.h"

namespace troupe::tools {
namespace {

using namespace std::chrono_literals;
using serve::Controller;
using serve::ControllerView;

using Clock = std::chrono::steady_clock;

// The command selects the port so that a restarted gateway keeps it. The port is below the kernel's default
// range, and `claims` keeps Troupe's programs on this machine from taking it before the gateway listens.
std::uint16_t select_port(std::vector<PortClaim>& claims) {
  auto claim = claim_free_port();
  if (!claim) throw Failed(claim.error());
  return claims.emplace_back(std::move(*claim)).number;
}

serve::ApiKeys read_keys(const std::string& file) {
  serve::ApiKeys out{"", std::filesystem::absolute(file).lexically_normal(), 0};
  for (const std::string& key : serve::parse_keys(text::to_utf8(checked(read_file(file)), file)))
    out.text += (out.text.empty() ? "" : "\n") + key;
  if (out.text.empty())
    throw Failed(fmt::format(
        "--key-file: {} is empty; it must contain the API keys that clients send, one per line", file));
  if (struct stat status{}; ::stat(file.c_str(), &status) == 0) out.owner = status.st_uid;
  return out;
}

// On a cluster with users, the jobs of other people can reach even the loopback interface of a node.
serve::ApiKeys default_keys(HeadClient& client, const GatewayRequest& options) {
  if (options.no_key || client.wait(client.admin().statusRequest().send()).getCluster().getUsers() == 0)
    return {};
  std::string file = checked(home()) + "/serve.key";
  if (::access(file.c_str(), F_OK) != 0) checked(load_or_create_token(file));
  return read_keys(file);
}

// Browsers send an origin without a path.
std::string checked_origin(std::string origin) {
  if (origin.ends_with('/')) origin.pop_back();
  std::size_t scheme = origin.find("://");
  if (origin != "*" &&
      (scheme == std::string::npos || origin.find_first_of("/*, ", scheme + 3) != std::string::npos))
    throw UsageError(fmt::format(
        "--cors-origin: expected * or an origin such as https://example.com, got \"{}\"", origin));
  return origin;
}

serve::GatewayOptions gateway_of(const GatewayRequest& options, const serve::ApiKeys& keys,
                                 std::vector<PortClaim>& claims) {
  serve::GatewayOptions out;
  out.host = options.host;
  out.port = options.port;
  if (options.certificate.empty() && !options.certificate_key.empty())
    throw UsageError("--certificate-key requires --certificate");
  // The gateway has a different working directory.
  auto full = [](const std::string& path) {
    return path.empty() ? path : std::filesystem::absolute(path).lexically_normal().string();
  };
  out.certificate = full(options.certificate);
  out.certificate_key = full(options.certificate_key);
  out.access_log = full(options.access_log);
  if (out.port == 0) out.port = select_port(claims);
  if (options.grpc_port) out.grpc_port = *options.grpc_port == 0 ? select_port(claims) : *options.grpc_port;
  for (const std::string& origin : options.cors_origins) out.cors_origins.push_back(checked_origin(origin));
  out.keys = keys;
  if (keys.text.empty() && !serve::is_loopback(options.host)) {
    throw UsageError(
        fmt::format("--host {} is reachable from other machines, so --key-file with an API key is required",
                    options.host));
  }
  return out;
}

const serve::GatewayStatus* gateway_on(const ControllerView& view, const std::string& node) {
  for (const auto& gateway : view.gateways)
    if (gateway.node == node) return &gateway;
  return nullptr;
}

bool has_live_node(const std::vector<NodeDescription>& list, const std::string& name) {
  return std::ranges::any_of(list,
                             [&](const NodeDescription& node) { return node.alive && node.name == name; });
}

// Returns a node whose gateway runs or can start, or else one that accepts work, preferably on this machine.
std::string usual_node(HeadClient& client, const ControllerView& view) {
  std::vector<NodeDescription> all = nodes();
  std::vector<NodeDescription> open = schedulable_nodes();
  for (const auto& gateway : view.gateways)
    if (has_live_node(gateway.address.empty() ? open : all, gateway.node)) return gateway.node;
  if (std::ranges::none_of(all, &NodeDescription::alive))
    throw Failed("the cluster has no node: start one with `troupe node`");
  if (open.empty())
    throw Failed("no node accepts work, because all are drained or out of service; see `troupe list nodes`");
  for (const NodeDescription& node : open) {
    std::optional<NodeLocation> location = locate_node(client, node.name);
    if (location && location->shares_loopback) return node.name;
  }
  return open.front().name;
}

void check_accepts_work(const std::string& node) {
  if (has_live_node(nodes(), node) && !has_live_node(schedulable_nodes(), node))
    throw Failed(
        fmt::format("--node must name a node that accepts work, but {} is drained or out of service", node));
}

void set_movable(const Handle<Controller>& all, const std::string& node, bool is_movable) {
  all.call<&Controller::set_movable>(node, is_movable).get();
}

void wait_for_gateway(const Handle<Controller>& all, const std::string& node, bool is_new) {
  auto failed_at = Clock::now();
  for (auto end = Clock::now() + kGatewayTimeout; Clock::now() < end; std::this_thread::sleep_for(20ms)) {
    auto now = all.call<&Controller::view>().get();
    const auto* gateway = gateway_on(now, node);
    if (gateway == nullptr || (!gateway->address.empty() && gateway->has_current_keys)) return;
    if (gateway->failure.empty()) failed_at = Clock::now();
    // The last owner of its port may be about to exit.
    if (!is_new || Clock::now() - failed_at < 3s) continue;
    all.call<&Controller::close_gateway>(node).get();
    throw Failed(gateway->failure);
  }
  throw Failed(fmt::format(
      "the gateway on node {} did not start within 60s; see `troupe serve status` and `troupe list actors`",
      node));
}

// `troupe serve stop` keeps the deployments, but not the options of their gateways.
void warn_of_open_deployments(const ControllerView& view, const std::string& node) {
  std::vector<std::string> names;
  names.reserve(view.deployments.size());
  for (const auto& one : view.deployments) names.push_back(one.deployment.name);
  if (names.empty()) return;
  fmt::print(stderr,
             "warning: the new gateway on node {} serves the earlier deployments {} without an API key\n",
             node, fmt::join(names, ", "));
}

}  // namespace

void open_gateways(HeadClient& client, const Handle<Controller>& all, const GatewayRequest& options) {
  auto view = all.call<&Controller::view>().get();
  serve::ApiKeys keys = options.key_file.empty() ? serve::ApiKeys() : read_keys(options.key_file);
  std::vector<std::string> wanted = options.nodes;
  if (wanted.empty()) wanted = {usual_node(client, view)};
  for (const std::string& node : options.nodes)
    if (gateway_on(view, node) == nullptr) check_accepts_work(node);
  bool has_options = options.has_terms || options.has_port || options.no_key || !keys.text.empty();
  std::vector<PortClaim> claims;
  for (const std::string& node : wanted) {
    const serve::GatewayStatus* open = gateway_on(view, node);
    if (open == nullptr || options.has_terms || (options.has_port && options.port != 0) ||
        (open->has_keys ? options.no_key : !keys.text.empty())) {
      std::optional<serve::GatewayOptions> address;
      bool takes_default = keys.text.empty() && (open == nullptr || open->has_keys);
      if (has_options || view.gateways.empty())
        address = gateway_of(options, takes_default ? default_keys(client, options) : keys, claims);
      // Port 0 matches the port of a running gateway.
      if (address && open != nullptr && options.port == 0 && !open->address.empty())
        address->port = port_of(open->address);
      if (address && open != nullptr && options.grpc_port == 0 && !open->grpc_address.empty())
        address->grpc_port = port_of(open->grpc_address);
      all.call<&Controller::open_gateway>(node, address).get();
      if (open == nullptr && address && address->keys.text.empty() && !options.no_key)
        warn_of_open_deployments(view, node);
      if (open == nullptr && takes_default && address && !address->keys.file.empty())
        fmt::print(
            stderr,
            "the cluster has users, so the gateway on node {} requires the API key in {}; clients send it "
            "as `Authorization: Bearer KEY`\n",
            node, address->keys.file);
    }
    if (open == nullptr || !options.nodes.empty()) set_movable(all, node, options.nodes.empty());
    if (open != nullptr && !keys.text.empty()) all.call<&Controller::set_keys>(node, keys).get();
    wait_for_gateway(all, node, open == nullptr);
  }
  if (keys.text.empty() || !options.nodes.empty()) return;
  for (const serve::GatewayStatus& other : view.gateways) {
    if (other.node == wanted.front()) continue;
    all.call<&Controller::set_keys>(other.node, keys).get();
    if (!other.address.empty()) wait_for_gateway(all, other.node, false);
  }
}

}  // namespace troupe::tools
