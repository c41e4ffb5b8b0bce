// troupe serve deploy, status, scale, rollback, delete, stop
#include <fmt/core.h>
#include <signal.h>
#include <sys/wait.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <memory>
#include <nlohmann/json.hpp>
#include <sstream>
#include <thread>

#include "actors/serve/controller/controller.h"
#include "actors/serve/gateway/listening.h"
#include "actors/serve/plan/plan.h"
#include "core/text/encoding.h"
#include "runtime/process/own_cluster.h"
#include "runtime/worker/heritage.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/cli/table.h"
#include "tools/troupe/client/head_client.h"
#include "tools/troupe/cluster/local_cluster.h"
#include "tools/troupe/command.h"
#include "troupe/errors.h"
#include "troupe/runtime.h"

namespace troupe::tools {
namespace {

using namespace std::chrono_literals;
using nlohmann::ordered_json;
using serve::Controller;
using serve::ControllerView;

using Clock = std::chrono::steady_clock;
constexpr auto kPatience = 60s;  // with a node
constexpr auto kSilence = 5s;    // after this, people are told what is waited for

struct Options {
  std::optional<std::string> head;
  std::string what, name, host = "127.0.0.1", key_file, certificate, certificate_key, access_log, node;
  std::vector<std::string> nodes;
  std::uint16_t port = 8000;
  std::uint32_t replicas = 1;
  bool json = false, has_address = false;
  bool has_terms = false;  // more of the address than its port
};

std::string read_file(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  std::ostringstream text;
  if (!in) throw Failed("cannot read " + path);
  text << in.rdbuf();
  return std::move(text).str();
}

// Chosen here, so that a gateway that is made again has it still.
std::uint16_t free_port(const std::string& host) {
  auto probe = HttpServer::start({.host = host}, [](const HttpRequest&, const HttpReply&) {});
  if (!probe) throw Failed(probe.error());
  return (*probe)->port();
}

serve::GatewayOptions gateway_of(const Options& options) {
  serve::GatewayOptions out;
  out.host = options.host;
  out.port = options.port;
  if (options.certificate.empty() && !options.certificate_key.empty())
    throw UsageError("--certificate-key requires --certificate");
  // The gateway runs in another folder.
  auto full = [](const std::string& path) {
    return path.empty() ? path : std::filesystem::absolute(path).lexically_normal().string();
  };
  out.certificate = full(options.certificate);
  out.certificate_key = full(options.certificate_key);
  out.access_log = full(options.access_log);
  if (out.port == 0) out.port = free_port(options.host);
  if (!options.key_file.empty()) {
    out.key = read_file(options.key_file);
    // Without a BOM, the bytes are the secret, whatever their encoding.
    if (text::detect_encoding(out.key).bom_size > 0) out.key = text::to_utf8(out.key);
    while (!out.key.empty() && std::isspace(static_cast<unsigned char>(out.key.back())) != 0)
      out.key.pop_back();
    if (out.key.empty())
      throw Failed(fmt::format("--key-file: {} is empty; it must contain the API key that clients send",
                               options.key_file));
  } else if (!serve::is_loopback(options.host)) {
    throw UsageError(
        fmt::format("--host {} is reachable from other machines, so --key-file with an API key is required",
                    options.host));
  }
  return out;
}

// A file, or a model by itself.
serve::Deployment deployment_of(const Options& options) {
  Blobs blobs;
  serve::Registry registry(blobs);
  std::error_code none;
  bool is_file = std::filesystem::is_regular_file(options.what, none);
  std::string ending = std::filesystem::path(options.what).extension().string();
  if (!is_file && (ending == ".yaml" || ending == ".yml"))
    throw Failed(fmt::format("deployment file {} not found", options.what));
  auto plan = is_file ? serve::read_plan(read_file(options.what), options.what)
                      : serve::read_plan("model: " + ordered_json(options.what).dump(), "the command");
  if (!options.name.empty()) plan.deployment.name = options.name;
  return serve::resolve(plan, registry);
}

Handle<Controller> controller() {
  return spawn<Controller>(ActorOptions()
                               .name(serve::kControllerName)
                               .get_or_create()
                               .detached()
                               .durable(Durable().journal(JournalPlace::store())));
}

const serve::GatewayStatus* gateway_on(const ControllerView& view, const std::string& node) {
  for (const auto& gateway : view.gateways)
    if (gateway.node == node) return &gateway;
  return nullptr;
}

// One that has a gateway, else the first.
std::string usual_node(const ControllerView& view) {
  auto alive = nodes();
  std::erase_if(alive, [](const NodeDescription& node) { return !node.alive; });
  if (alive.empty()) throw Failed("the cluster has no node: start one with `troupe node`");
  for (const auto& gateway : view.gateways)
    if (std::ranges::find(alive, gateway.node, &NodeDescription::name) != alive.end()) return gateway.node;
  return alive.front().name;
}

bool is_lost(const serve::GatewayStatus& gateway) { return gateway.address.empty(); }

// On the nodes that were named, or on the first one where there is none yet.
void open_gateways(const Handle<Controller>& all, const Options& options) {
  std::vector<std::string> wanted = options.nodes;
  auto view = all.call<&Controller::view>().get();
  if (wanted.empty()) wanted = {usual_node(view)};
  bool wants_another = options.has_terms || (options.has_address && options.port != 0);
  for (const std::string& node : wanted) {
    bool is_new = gateway_on(view, node) == nullptr;
    if (is_new || wants_another) {
      std::optional<serve::GatewayOptions> address;
      if (options.has_address || view.gateways.empty()) address = gateway_of(options);
      // Any port: then the one that it has. All else must be as it is asked for.
      if (const auto* open = gateway_on(view, node);
          address && options.port == 0 && open != nullptr && !open->address.empty())
        address->port =
            static_cast<std::uint16_t>(std::stoi(open->address.substr(open->address.rfind(':') + 1)));
      all.call<&Controller::open_gateway>(node, address).get();
    }
    auto failed_at = Clock::now();
    for (auto end = Clock::now() + kPatience;; std::this_thread::sleep_for(20ms)) {
      if (Clock::now() > end)
        throw Failed(
            fmt::format("the gateway on node {} did not start within 60s; see `troupe serve status` and "
                        "`troupe list actors`",
                        node));
      auto now = all.call<&Controller::view>().get();
      const auto* gateway = gateway_on(now, node);
      if (gateway == nullptr || !gateway->address.empty()) break;
      bool has_failed = !gateway->failure.empty() && gateway->failure != serve::kNotReached;
      if (!has_failed) failed_at = Clock::now();
      // The last owner of its port may be about to end.
      if (!is_new || Clock::now() - failed_at < 3s) continue;
      all.call<&Controller::close_gateway>(node).get();
      throw Failed(gateway->failure);
    }
  }
}

// Gateways and replicas elsewhere fetch the files from the head.
void share_files(const serve::Deployment& deployment) {
  Blobs blobs;
  serve::Registry registry(blobs);
  for (const auto* all : {&deployment.versions, &deployment.shadows}) {
    for (const auto& share : *all) {
      std::vector<std::string> files = registry.read(share.record).blobs();
      files.insert(files.begin(), share.record);
      blobs.share("serving/" + deployment.name + "/" + share.record, files);
    }
  }
}

// Until it answers everywhere, or cannot. Gateways that answer come first.
ControllerView wait_until_live(const Handle<Controller>& controller, const std::string& name,
                               std::uint64_t generation) {
  auto begun = Clock::now(), heard = begun;
  bool has_told = false;
  for (;; std::this_thread::sleep_for(20ms)) {
    ControllerView view = controller.call<&Controller::view>().get();
    if (auto failed = view.failures.find(name); failed != view.failures.end()) throw Failed(failed->second);
    if (view.gateways.empty()) throw Failed("the gateways were stopped during the deployment");
    auto lost = std::stable_partition(view.gateways.begin(), view.gateways.end(), std::not_fn(is_lost));
    if (lost != view.gateways.begin()) heard = Clock::now();
    if (Clock::now() - heard > kPatience)
      throw Failed(fmt::format("node {} is not responding and will be updated when it reconnects: {}",
                               lost->node, lost->failure));
    bool is_there = false;
    for (const auto& status : view.deployments) {
      if (status.deployment.name != name) continue;
      is_there = true;
      if (!status.is_live || lost == view.gateways.begin()) continue;
      // What was served before answers again.
      if (status.generation > generation && !status.note.empty()) throw Failed(status.note);
      for (; lost != view.gateways.end(); ++lost)
        std::fprintf(stderr,
                     "node %s is not responding and will be updated when it reconnects; `troupe serve stop "
                     "--node %s` removes its gateway\n",
                     one_line(lost->node).c_str(), one_line(lost->node).c_str());
      return view;
    }
    if (!is_there) throw Failed(fmt::format("{} was deleted during the deployment", name));
    if (!has_told && Clock::now() - begun > kSilence) {
      has_told = true;
      std::fprintf(
          stderr, "%s is still loading; `troupe list actors` shows replicas that are waiting for resources\n",
          name.c_str());
    }
  }
}

std::string address_of(const std::string& gateway, const std::string& name) {
  return gateway + "/v2/models/" + encode_url(name);
}

// Only that can have a plain route.
bool is_own_code(const serve::Deployment& deployment) {
  Blobs blobs;
  auto version = serve::Registry(blobs).read(deployment.versions.front().record);
  return version.format == "program" ||
         std::any_of(version.files.begin(), version.files.end(),
                     [](const auto& file) { return file.path.ends_with(".py"); });
}

// Whether nobody runs a cluster that this command could use.
bool needs_cluster(const std::optional<std::string>& head) {
  if (head) {
    HeadClient client(head);  // Throws if the head is unreachable.
    return false;
  }
  if (OwnCluster::is_needed()) return true;
  try {
    HeadClient client({});
    client.wait(client.admin().statusRequest().send());
    return false;
  } catch (const Failed&) {
    if (OwnCluster::is_needed_after_all()) return true;
    throw;
  }
}

constexpr int kEnds[] = {SIGINT, SIGTERM, SIGHUP};

// The user's cluster while it lives: other shells find it.
class ClusterMeanwhile {
 public:
  ClusterMeanwhile() {
    sigemptyset(&signals_);
    for (int number : kEnds) sigaddset(&signals_, number);
    sigaddset(&signals_, SIGCHLD);
    ::pthread_sigmask(SIG_BLOCK, &signals_, nullptr);
    cluster_.emplace(1, std::vector<std::string>(), LocalCluster::Whose::users);
    ::setenv("TROUPE_HEAD", cluster_->address().c_str(), 1);
    ::setenv("TROUPE_TOKEN", cluster_->token().hex().c_str(), 1);
  }
  // Until somebody asks for the end, or it can do no more.
  int attend() {
    for (int number = 0;;) {
      ::sigwait(&signals_, &number);
      if (number != SIGCHLD) return kOk;
      int status = 0;
      for (pid_t pid = 0; (pid = ::waitpid(-1, &status, WNOHANG)) > 0;)
        if (cluster_->ended(pid, status) && !cluster_->can_go_on()) return kFailed;
    }
  }

 private:
  sigset_t signals_{};
  std::optional<LocalCluster> cluster_;
};

int deploy(const Options& options) {
  auto deployment = deployment_of(options);
  std::optional<ClusterMeanwhile> meanwhile;
  if (needs_cluster(options.head)) meanwhile.emplace();
  ::setenv(kHeritageVariable, "", 1);  // the gateways that this may start serve everybody's models
  auto runtime = std::make_unique<Runtime>(program_arguments().count, program_arguments().values, classes<>,
                                           RuntimeOptions().head(options.head.value_or("")));
  auto all = controller();
  open_gateways(all, options);
  share_files(deployment);
  auto generation = all.call<&Controller::deploy>(deployment).get();
  ControllerView view = wait_until_live(all, deployment.name, generation);
  for (const auto& now : view.deployments)
    if (now.deployment.name == deployment.name && now.deployment.versions != deployment.versions)
      throw Failed(
          fmt::format("{} was updated by another command during the deployment; see `troupe serve status`",
                      deployment.name));
  std::string address = address_of(view.gateways.front().address, deployment.name);
  if (options.json) {
    ordered_json versions = ordered_json::array();
    for (const auto& version : deployment.versions) versions.push_back(version.number);
    std::printf("%s\n",
                ordered_json({{"name", deployment.name}, {"address", address}, {"versions", versions}})
                    .dump()
                    .c_str());
  } else {
    std::printf("%s is serving at %s\n", deployment.name.c_str(), address.c_str());
    if (is_own_code(deployment) && deployment.name != "metrics" && deployment.name != "v2")
      std::printf("plain HTTP requests go to %s/%s, if the model handles them\n",
                  view.gateways.front().address.c_str(), encode_url(deployment.name).c_str());
  }
  std::fflush(stdout);
  if (!meanwhile) return kOk;
  std::fprintf(stderr,
               "no cluster was running, so a temporary one serves the model until this command exits; start "
               "a permanent one with `troupe head` and `troupe node`\n");
  all = {};
  runtime.reset();
  return meanwhile->attend();
}

// For commands that look at what is there: without a cluster there is nothing.
struct Visit {
  explicit Visit(const Options& options)
      : runtime(program_arguments().count, program_arguments().values, {},
                RuntimeOptions().head(options.head.value_or("")).own_cluster(false)) {
    if (!controller.call<&Controller::view>().wait_for(kPatience))
      throw Failed(fmt::format(
          "the serving controller (actor {}) did not respond within 60s; see `troupe list actors`",
          serve::kControllerName));
  }
  Runtime runtime;
  Handle<Controller> controller = find<Controller>(serve::kControllerName);
};

serve::VersionCounts counts_of(const serve::DeploymentStatus& of, std::uint32_t number, bool is_shadow) {
  for (const auto& one : of.counts)
    if (one.number == number && one.is_shadow == is_shadow) return one;
  return {};
}

// Of those that answer, or of the shadows.
serve::VersionCounts total(const serve::DeploymentStatus& of, bool is_shadow = false) {
  serve::VersionCounts out;
  for (const auto& one : of.counts) {
    if (one.is_shadow != is_shadow) continue;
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

int status(const Options& options) {
  ControllerView view;
  try {
    view = Visit(options).controller.call<&Controller::view>().get();
  } catch (const NotFound&) {
    // Nothing has been served yet.
  }
  if (options.json) {
    for (const auto& one : view.deployments) {
      ordered_json versions = ordered_json::array(), shadows = ordered_json::array(),
                   addresses = ordered_json::array();
      for (const auto& version : one.deployment.versions) versions.push_back(to_json(one, version, false));
      for (const auto& shadow : one.deployment.shadows) shadows.push_back(to_json(one, shadow, true));
      serve::VersionCounts all = total(one);
      for (const auto& gateway : view.gateways)
        if (!gateway.address.empty()) addresses.push_back(address_of(gateway.address, one.deployment.name));
      std::printf("%s\n", ordered_json({{"name", one.deployment.name},
                                        {"live", one.is_live},
                                        {"versions", versions},
                                        {"shadows", shadows},
                                        {"replicas", one.deployment.replicas},
                                        {"ready", all.replicas},
                                        {"answered", all.answered},
                                        {"failed", all.failed},
                                        {"addresses", addresses},
                                        {"note", one.note}})
                              .dump()
                              .c_str());
    }
    return kOk;
  }
  Table table({"NAME", "STATE", "VERSIONS", "REPLICAS", "SERVED", "FAILED", "NOTE"});
  for (const auto& one : view.deployments) {
    view.failures.erase(one.deployment.name);  // its note has it
    std::string versions;
    for (const auto& version : one.deployment.versions)
      versions += (versions.empty() ? "" : ", ") + std::to_string(version.number) +
                  (version.percent < 100 ? " (" + std::to_string(version.percent) + " %)" : "");
    for (const auto& shadow : one.deployment.shadows)
      versions += ", " + std::to_string(shadow.number) + " (shadow)";
    serve::VersionCounts all = total(one);
    std::string failed = std::to_string(all.failed);
    if (!one.deployment.shadows.empty()) failed += ", shadows " + std::to_string(total(one, true).failed);
    table.add({one.deployment.name, one.is_live ? "live" : "changing", versions, std::to_string(all.replicas),
               std::to_string(all.answered), failed, one.note.empty() ? "-" : one.note});
  }
  for (const auto& [name, why] : view.failures) table.add({name, "failed", "-", "-", "-", "-", why});
  std::fputs(table.text().c_str(), stdout);
  for (const auto& gateway : view.gateways)
    std::printf("node %s: %s\n", one_line(gateway.node).c_str(),
                one_line(gateway.address.empty() ? gateway.failure : gateway.address, 1000).c_str());
  return kOk;
}

int scale(const Options& options) {
  Visit visit(options);
  for (auto& one : visit.controller.call<&Controller::view>().get().deployments) {
    if (one.deployment.name != options.name) continue;
    if (one.deployment.scaling.most > 0)
      throw Failed(
          fmt::format("{} uses autoscaling; change the autoscaling section of its deployment file instead",
                      options.name));
    visit.controller.call<&Controller::scale>(options.name, options.replicas).get();
    return kOk;
  }
  throw Failed(fmt::format("deployment {} not found; see `troupe serve status`", options.name));
}

int roll_back(const Options& options) {
  Visit visit(options);
  auto generation = visit.controller.call<&Controller::roll_back>(options.name).get();
  if (!visit.controller.call<&Controller::view>().get().gateways.empty())
    wait_until_live(visit.controller, options.name, generation);
  return kOk;
}

int remove(const Options& options) {
  Visit visit(options);
  visit.controller.call<&Controller::remove>(options.name).get();
  Blobs().unshare("serving/" + options.name);
  return kOk;
}

int stop(const Options& options) {
  Visit visit(options);
  for (const auto& gateway : visit.controller.call<&Controller::view>().get().gateways)
    if (options.node.empty() || gateway.node == options.node)
      visit.controller.call<&Controller::close_gateway>(gateway.node).get();
  return kOk;
}

Run add_deploy(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("SOURCE", options->what,
                 "deployment file, or model version: NAME, NAME@VERSION or NAME@LABEL")
      ->required();
  add_head_option(app, options->head);
  add_value(app, options->name,
            {"--name", "NAME", "name of the deployment, which clients use",
             "the name in the file, or the model's name"});
  auto* host = add_value(app, options->host, {"--host", "HOST", "address on which the gateway listens"});
  auto* port =
      add_integer(app, options->port,
                  {"--port", "PORT", "port on which the gateway listens; 0 selects a free port"}, 0, 65535);
  auto* key =
      add_value(app, options->key_file,
                {"--key-file", "FILE",
                 "file with the API key that clients must send; required unless --host is a loopback address",
                 "no authentication"});
  auto* certificate = add_value(app, options->certificate,
                                {"--certificate", "FILE", "TLS certificate in PEM format", "plain HTTP"});
  add_value(app, options->certificate_key,
            {"--certificate-key", "FILE", "private key of the TLS certificate", "the certificate file"});
  auto* log = add_value(app, options->access_log,
                        {"--access-log", "FILE", "access log, with one line per request", "none"});
  add_repeated(
      app, options->nodes,
      {"--node", "NAME", "node that runs a gateway", "a node that has a gateway, or the first node"});
  app.add_flag("--json", options->json, "print JSON");
  set_help(app, {.notes = {"The certificate, its key and the access log are files on the gateway's node.",
                           "If no cluster is running, a temporary one serves until the command exits."},
                 .examples = {"troupe serve deploy digits@stable --port 8080",
                              "troupe serve deploy serve.yaml --host 0.0.0.0 --key-file api.key"}});
  return [options, host, port, key, certificate, log] {
    options->has_terms = host->count() + key->count() + certificate->count() + log->count() > 0;
    options->has_address = options->has_terms || port->count() > 0;
    return deploy(*options);
  };
}

template <int (*F)(const Options&)>
Run add_named(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("NAME", options->name, "name of the deployment")->required();
  add_head_option(app, options->head);
  set_help(app, {.examples = {command_path(app) + " digits"}});
  return [options] { return F(*options); };
}

Run add_scale(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("NAME", options->name, "name of the deployment")->required();
  add_integer(app, options->replicas, {"REPLICAS", "", "number of replicas per gateway"}, 1, 1000)
      ->required();
  add_head_option(app, options->head);
  set_help(app, {.examples = {"troupe serve scale digits 4"}});
  return [options] { return scale(*options); };
}

Run add_serve_status(CLI::App& app) {
  auto options = std::make_shared<Options>();
  add_head_option(app, options->head);
  app.add_flag("--json", options->json, "print one JSON object per deployment");
  set_help(app, {.examples = {"troupe serve status"}});
  return [options] { return status(*options); };
}

Run add_stop(CLI::App& app) {
  auto options = std::make_shared<Options>();
  add_head_option(app, options->head);
  add_value(app, options->node, {"--node", "NAME", "node whose gateway is stopped", "all nodes"});
  set_help(app, {.examples = {"troupe serve stop", "troupe serve stop --node gpu-3"}});
  return [options] { return stop(*options); };
}

}  // namespace

Run add_serve(CLI::App& app) {
  constexpr Command kCommands[] = {
      {"deploy", "deploy a model or update a deployment", add_deploy},
      {"status", "show the deployments and the gateway addresses", add_serve_status},
      {"scale", "set the number of replicas of a deployment", add_scale},
      {"rollback", "roll a deployment back to its previous version", add_named<roll_back>},
      {"delete", "delete a deployment", add_named<remove>},
      {"stop", "stop the HTTP gateways", add_stop},
  };
  set_help(app, {.examples = {"troupe serve deploy digits", "troupe serve status"}});
  return add_family(app, kCommands);
}

}  // namespace troupe::tools
