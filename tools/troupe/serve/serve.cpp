// troupe serve status, scale, rollback, delete, stop
#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <nlohmann/json.hpp>
#include <set>

#include "actors/serve/registry/registry.h"
#include "runtime/worker/inherited_attributes.h"
#include "tools/client/observer_queries.h"
#include "tools/client/table.h"
#include "tools/client/users.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/serve/gateway_address.h"
#include "tools/troupe/serve/live.h"
#include "troupe/errors.h"
#include "troupe/runtime.h"

namespace troupe::tools {
namespace {

using nlohmann::ordered_json;
using serve::Controller;
using serve::ControllerView;

struct ServeOptions {
  std::optional<std::string> head;
  std::string name, node;
  std::uint32_t replicas = 1;
  bool json = false, leaves_files = false;
};

// Connects to a running cluster. Without one, there are no deployments to inspect.
struct Visit {
  explicit Visit(const ServeOptions& options)
      : runtime(program_arguments().count, program_arguments().values, {}, runtime_options(options)) {
    connect_to(controller);
  }
  static RuntimeOptions runtime_options(const ServeOptions& options) {
    ::setenv(kAttributesVariable, "", 1);  // Gateways must not inherit the environment of this command.
    return RuntimeOptions().head(options.head.value_or("")).own_cluster(false);
  }
  static Handle<Controller> find_controller() {
    try {
      return find<Controller>(serve::kControllerName);
    } catch (const NotFound&) {
      throw_failure(
          Error(ErrorKind::not_found, "you have no deployments or gateways; see `troupe serve status`"));
    }
  }
  Runtime runtime;
  Handle<Controller> controller = find_controller();
};

serve::VersionCounts counts_of(const serve::DeploymentStatus& of, std::uint32_t number, bool is_shadow) {
  for (const auto& one : of.counts)
    if (one.number == number && one.is_shadow == is_shadow && one.member.empty()) return one;
  return {};
}

// Returns the totals of the live versions, or of the shadow versions.
serve::VersionCounts total(const serve::DeploymentStatus& of, bool is_shadow = false) {
  serve::VersionCounts out;
  for (const auto& one : of.counts) {
    if (one.is_shadow != is_shadow || !one.member.empty()) continue;
    out.replicas += one.replicas;
    out.answered += one.answered;
    out.failed += one.failed;
  }
  return out;
}

ordered_json to_json(const serve::DeploymentStatus& of, const serve::VersionShare& share, bool is_shadow) {
  serve::VersionCounts counts = counts_of(of, share.number, is_shadow);
  return {{"version", share.number},
          {"percent", share.percent},
          {"ready", counts.replicas},
          {"answered", counts.answered},
          {"failed", counts.failed}};
}

// Returns the totals of each member over the live versions.
std::map<std::string, serve::VersionCounts> members_of(const serve::DeploymentStatus& of) {
  std::map<std::string, serve::VersionCounts> out;
  for (const auto& one : of.counts) {
    if (one.is_shadow || one.member.empty()) continue;
    out[one.member].replicas += one.replicas;
    out[one.member].answered += one.answered;
    out[one.member].failed += one.failed;
  }
  return out;
}

std::string join_notes(const std::string& first, const std::string& second) {
  return first + (first.empty() || second.empty() ? "" : "; ") + second;
}

// Returns the first and the last line of a message that may contain a traceback.
std::string summary_of(std::string note) {
  note.erase(note.find_last_not_of("\r\n ") + 1);
  if (std::size_t first = note.find('\n'); first != std::string::npos)
    note = note.substr(0, first) + " " + note.substr(note.rfind('\n') + 1);
  return note;
}

const char* state_of(const serve::DeploymentStatus& of) {
  if (of.is_unavailable && (of.is_live || of.counts.empty())) return "unavailable";
  return of.is_live ? "live" : "changing";
}

// The head knows of a gateway's exit before the controller does.
void check_gateway_runs(HeadClient& client, serve::GatewayStatus& gateway) {
  auto found = find_actors(client, {.words = gateway.actor});
  std::string reason;
  for (auto actor : found.getActors()) {
    auto view = actor.getView();
    if (gateway.actor != view.getName().cStr()) continue;
    if (view.getState().getPhase() == wire::ActorPhase::ALIVE) return;
    if (view.getWaiting().size() > 0) reason = view.getWaiting();
  }
  if (gateway.address.empty() && reason.empty()) return;
  gateway.address.clear();
  gateway.grpc_address.clear();
  gateway.failure = reason.empty() ? "its gateway is not running" : "its gateway is not running: " + reason;
}

// Returns the nodes whose gateways this machine cannot reach.
std::set<std::string> check_gateways(HeadClient& client, ControllerView& view) {
  std::set<std::string> unreachable;
  bool is_any_listening = false;
  bool have_all_failed = !view.gateways.empty();
  for (serve::GatewayStatus& gateway : view.gateways) {
    check_gateway_runs(client, gateway);
    GatewayAddress address = address_from_here(client, gateway);
    gateway.address = address.http;
    gateway.grpc_address = address.grpc;
    if (!address.is_reachable) unreachable.insert(gateway.node);
    is_any_listening |= !gateway.address.empty();
    have_all_failed &= gateway.address.empty() && !gateway.failure.empty();
  }
  if (is_any_listening) return unreachable;
  for (serve::DeploymentStatus& deployment : view.deployments) {
    deployment.is_live = false;
    deployment.is_unavailable = have_all_failed;
    deployment.counts.clear();
    deployment.gateway_note = "no gateway is listening";
  }
  return unreachable;
}

// Each user has a controller, and this command asks only its own.
void mention_other_users(HeadClient& client) {
  if (client.wait(client.admin().statusRequest().send()).getCluster().getUsers() == 0) return;
  auto self = client.wait(users_admin(client).whoAmIRequest().send());
  if (self.getUser().getRole() != wire::Role::ADMINISTRATOR) return;
  gcs::Query query;
  query.words = serve::kControllerName;
  auto found = find_actors(client, query);
  for (auto actor : found.getActors()) {
    auto view = actor.getView();
    std::string_view name = view.getName().cStr();  // Another user's actor is named ~USER/NAME.
    std::size_t slash = name.find('/');
    if (!name.starts_with('~') || name.substr(slash + 1) != serve::kControllerName ||
        view.getState().getPhase() == wire::ActorPhase::DEAD)
      continue;
    fmt::print(stderr,
               "This list omits any deployments of {}. The dashboard shows them, and `troupe kill job:{}` "
               "stops them.\n",
               name.substr(1, slash - 1), view.getJob());
  }
}

int status(const ServeOptions& options) {
  ControllerView view;
  try {
    view = Visit(options).controller.call<&Controller::view>().get();
  } catch (const NotFound&) {
    // Nothing has been served yet.
  }
  HeadClient client(options.head);
  mention_other_users(client);
  std::set<std::string> unreachable = check_gateways(client, view);
  if (options.json) {
    for (const auto& one : view.deployments) {
      ordered_json versions = ordered_json::array(), shadows = ordered_json::array(),
                   addresses = ordered_json::array();
      for (const auto& version : one.deployment.versions) versions.push_back(to_json(one, version, false));
      for (const auto& shadow : one.deployment.shadows) shadows.push_back(to_json(one, shadow, true));
      serve::VersionCounts all = total(one);
      ordered_json grpc_addresses = ordered_json::array();
      ordered_json gateways = ordered_json::array();
      ordered_json members = ordered_json::object();
      for (const auto& [name, counts] : members_of(one))
        members[name] = {
            {"ready", counts.replicas}, {"answered", counts.answered}, {"failed", counts.failed}};
      for (const auto& gateway : view.gateways) {
        const std::string& prefix = one.deployment.route_prefix;
        if (gateway.address.empty()) continue;
        gateways.push_back(gateway.actor);
        addresses.push_back(prefix.empty() ? model_address(gateway.address, one.deployment.name)
                                           : gateway.address + prefix);
        if (!gateway.grpc_address.empty()) grpc_addresses.push_back(gateway.grpc_address);
      }
      std::printf("%s\n", ordered_json({{"name", one.deployment.name},
                                        {"live", one.is_live},
                                        {"state", state_of(one)},
                                        {"versions", versions},
                                        {"shadows", shadows},
                                        {"replicas", one.deployment.replicas},
                                        {"ready", all.replicas},
                                        {"answered", all.answered},
                                        {"failed", all.failed},
                                        {"addresses", addresses},
                                        {"grpc_addresses", grpc_addresses},
                                        {"members", members},
                                        {"gateways", gateways},
                                        {"format", one.deployment.versions.front().format},
                                        {"note", join_notes(one.note, one.gateway_note)}})
                              .dump(-1, ' ', false, ordered_json::error_handler_t::replace)
                              .c_str());
    }
    return kOk;
  }
  Table table({"NAME", "STATE", "VERSIONS", "REPLICAS", "SERVED", "FAILED", "NOTE"});
  for (const auto& one : view.deployments) {
    view.failures.erase(one.deployment.name);  // The deployment's note already has it.
    std::string versions;
    for (const auto& version : one.deployment.versions)
      versions += (versions.empty() ? "" : ", ") + std::to_string(version.number) +
                  (version.percent < 100 ? " (" + std::to_string(version.percent) + " %)" : "");
    for (const auto& shadow : one.deployment.shadows)
      versions += ", " + std::to_string(shadow.number) + " (shadow)";
    serve::VersionCounts all = total(one);
    std::string failed = std::to_string(all.failed);
    if (!one.deployment.shadows.empty()) failed += ", shadows " + std::to_string(total(one, true).failed);
    std::string note = join_notes(summary_of(one.note), summary_of(one.gateway_note));
    table.add({one.deployment.name, state_of(one), versions, std::to_string(all.replicas),
               std::to_string(all.answered), failed, note.empty() ? "-" : note});
    for (const auto& [name, counts] : members_of(one)) {
      table.add({one.deployment.name + "/" + name, "-", "-", std::to_string(counts.replicas),
                 std::to_string(counts.answered), std::to_string(counts.failed), "-"});
    }
  }
  for (const auto& [name, why] : view.failures)
    table.add({name, "failed", "-", "-", "-", "-", summary_of(why)});
  std::fputs(table.text().c_str(), stdout);
  for (const auto& gateway : view.gateways)
    std::printf(
        "node %s: %s%s%s\n", one_line(gateway.node).c_str(),
        one_line(gateway.address.empty() ? gateway.describe_failure() : gateway.address, 1000).c_str(),
        gateway.grpc_address.empty() ? "" : (", gRPC at " + gateway.grpc_address).c_str(),
        unreachable.contains(gateway.node) ? " (only for clients on that machine)" : "");
  return kOk;
}

int scale(const ServeOptions& options) {
  Visit visit(options);
  for (auto& one : visit.controller.call<&Controller::view>().get().deployments) {
    if (one.deployment.name != options.name) continue;
    if (one.deployment.scaling.max > 0)
      throw Failed(
          fmt::format("{} uses autoscaling; change the autoscaling section of its deployment file instead",
                      options.name));
    visit.controller.call<&Controller::scale>(options.name, options.replicas).get();
    record_action(options.head, fmt::format("scale to {}", options.replicas), "deployment " + options.name);
    return kOk;
  }
  throw Failed(fmt::format("deployment {} not found; see `troupe serve status`", options.name));
}

int roll_back(const ServeOptions& options) {
  Visit visit(options);
  if (auto previous = visit.controller.call<&Controller::previous>(options.name).get();
      previous && !options.leaves_files)
    refuse_to_leave_files(visit.controller.call<&Controller::view>().get(), *previous);
  auto generation = visit.controller.call<&Controller::roll_back>(options.name).get();
  record_action(options.head, "roll back", "deployment " + options.name);
  if (!visit.controller.call<&Controller::view>().get().gateways.empty())
    wait_until_live(visit.controller, options.name, generation);
  return kOk;
}

int remove(const ServeOptions& options) {
  Visit visit(options);
  visit.controller.call<&Controller::remove>(options.name).get();
  record_action(options.head, "delete", "deployment " + options.name);
  Blobs().unshare("serving/" + serve::stored_name(options.name));
  return kOk;
}

int stop(const ServeOptions& options) {
  Visit visit(options);
  for (const auto& gateway : visit.controller.call<&Controller::view>().get().gateways) {
    if (!options.node.empty() && gateway.node != options.node) continue;
    visit.controller.call<&Controller::close_gateway>(gateway.node).get();
    kill_gateway(gateway);  // The controller would do it too, but it may go down with the node.
  }
  record_action(options.head, "stop",
                options.node.empty() ? "all gateways" : "the gateway on " + options.node);
  return kOk;
}

std::shared_ptr<ServeOptions> add_deployment_name(App& app) {
  auto options = std::make_shared<ServeOptions>();
  app.add_option("NAME", options->name, "name of the deployment")->required();
  add_head_option(app, options->head);
  set_help(app, {.examples = {command_path(app) + " digits"}});
  return options;
}

Run add_rollback(App& app) {
  auto options = add_deployment_name(app);
  app.add_flag("--leave-files", options->leaves_files,
               "roll back an application that has written files to its directory");
  return [options] { return roll_back(*options); };
}

Run add_serve_delete(App& app) {
  return [options = add_deployment_name(app)] { return remove(*options); };
}

Run add_scale(App& app) {
  auto options = std::make_shared<ServeOptions>();
  app.add_option("NAME", options->name, "name of the deployment")->required();
  add_integer(app, options->replicas, {"REPLICAS", "", "number of replicas per gateway"}, 1, 1000)
      ->required();
  add_head_option(app, options->head);
  set_help(app, {.examples = {"troupe serve scale digits 4"}});
  return [options] { return scale(*options); };
}

Run add_serve_status(App& app) {
  auto options = std::make_shared<ServeOptions>();
  add_head_option(app, options->head);
  app.add_flag("--json", options->json, "print one JSON object per deployment");
  set_help(app, {.examples = {"troupe serve status"}});
  return [options] { return status(*options); };
}

Run add_stop(App& app) {
  auto options = std::make_shared<ServeOptions>();
  add_head_option(app, options->head);
  add_value(app, options->node, {"--node", "NAME", "node whose gateway is stopped", "all nodes"});
  set_help(app, {.examples = {"troupe serve stop", "troupe serve stop --node gpu-3"}});
  return [options] { return stop(*options); };
}

}  // namespace

Run add_serve(App& app) {
  constexpr Command kCommands[] = {
      {"deploy", "deploy a model or update a deployment", add_deploy},
      {"status", "show the deployments and the gateway addresses", add_serve_status},
      {"scale", "set the number of replicas of a deployment", add_scale},
      {"rollback", "roll a deployment back to its previous version", add_rollback},
      {"delete", "delete a deployment", add_serve_delete},
      {"stop", "stop the gateways", add_stop},
  };
  set_help(app, {.examples = {"troupe serve deploy digits", "troupe serve status"}});
  return add_command_group(app, kCommands);
}

}  // namespace troupe::tools
