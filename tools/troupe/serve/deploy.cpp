// troupe serve deploy
#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <nlohmann/json.hpp>

#include "actors/serve/deployment/config.h"
#include "actors/serve/deployment/engine_config.h"
#include "actors/serve/deployment/update.h"
#include "actors/support/checked.h"
#include "core/os/files.h"
#include "core/text/encoding.h"
#include "core/text/strings.h"
#include "runtime/process/own_cluster.h"
#include "runtime/worker/inherited_attributes.h"
#include "tools/client/users.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/serve/gateway_address.h"
#include "tools/troupe/serve/live.h"
#include "tools/troupe/serve/open_gateways.h"
#include "troupe/nodes.h"
#include "troupe/runtime.h"

namespace troupe::tools {
namespace {

using nlohmann::ordered_json;
using serve::Controller;
using serve::ControllerView;

struct DeployOptions {
  std::optional<std::string> head;
  std::string what, name, file, route_prefix;
  std::string app_directory;
  std::vector<std::string> ignore;
  GatewayRequest gateway;
  bool json = false, leaves_files = false;
};

// A program or a data file in the working directory often has the name of the model.
bool is_deployment_file(const std::string& source, Blobs& blobs) {
  constexpr std::size_t kInspectedBytes = 1 << 16;
  std::error_code none;
  bool is_file = std::filesystem::is_regular_file(source, none);
  std::string extension = std::filesystem::path(source).extension().string();
  if (extension == ".yaml" || extension == ".yml") {
    if (!is_file) throw Failed(fmt::format("deployment file {} not found", source));
    return true;
  }
  if (!is_file) return false;
  std::vector<std::string> models = serve::Registry(blobs).models();
  if (std::ranges::find(models, source.substr(0, source.find('@'))) == models.end()) return true;
  std::string head(kInspectedBytes, '\0');
  head.resize(static_cast<std::size_t>(
      std::ifstream(source, std::ios::binary).read(head.data(), kInspectedBytes).gcount()));
  head = "\n" + std::string(text::without_bom(head));
  return head.find("\nmodel:") != std::string::npos || head.find("\napplication:") != std::string::npos;
}

struct Source {
  serve::DeploymentConfig plan;
  bool is_file = false;
};

// The name of a model may have a colon too.
bool is_application(const DeployOptions& options) {
  std::vector<std::string> modules = serve::application_modules(options.what);
  if (options.app_directory.empty())
    return std::ranges::any_of(modules,
                               [](const std::string& file) { return std::filesystem::exists(file); });
  if (modules.empty())
    throw UsageError(
        fmt::format("with --app-dir, SOURCE must have the form module:attribute, got \"{}\"", options.what));
  return true;
}

void push_application(serve::DeploymentConfig& plan, Blobs& blobs) {
  plan.model = plan.deployment.name;
  serve::ModelVersion version =
      serve::Registry(blobs).push(plan.model, plan.directory, {}, /*is_application=*/true);
  plan.model += "@" + std::to_string(version.number);
  if (std::filesystem::exists(std::filesystem::path(plan.directory) / ".env"))
    fmt::print(stderr,
               "warning: hidden files such as .env are not deployed; set `env` in a deployment file\n");
}

Source read_source(const DeployOptions& options) {
  Blobs blobs;
  Source out;
  if (is_application(options)) {
    auto directory = std::filesystem::absolute(options.app_directory.empty() ? "." : options.app_directory);
    out.plan =
        serve::read_config("application: " + ordered_json(options.what).dump() +
                               (options.name.empty() ? "" : "\nname: " + ordered_json(options.name).dump()),
                           directory / "the command");
  } else if (is_deployment_file(options.what, blobs)) {
    out = {serve::read_config(checked(read_file(options.what)), options.what), true};
  } else {
    out.plan = serve::read_config("model: " + ordered_json(options.what).dump(), "the command");
  }
  serve::Deployment& deployment = out.plan.deployment;
  if (!options.name.empty()) serve::check_name(deployment.name = options.name, "--name");
  if (!options.route_prefix.empty()) {
    deployment.route_prefix = serve::checked_route_prefix(options.route_prefix, "--route-prefix");
    out.plan.has_route_prefix = true;
  }
  if (!out.plan.directory.empty()) push_application(out.plan, blobs);
  if (!options.file.empty()) deployment.file = options.file;
  deployment.ignore.insert(deployment.ignore.end(), options.ignore.begin(), options.ignore.end());
  serve::Registry(blobs).find(out.plan.model);
  return out;
}

// A node gives a worker only the GPUs that it has reserved.
void reserve_gpu(serve::Deployment& deployment) {
  auto has_gpu = [&](const NodeDescription& node) {
    return node.alive && node.total.units("gpu") > 0 &&
           (deployment.node.empty() || deployment.node == node.name);
  };
  if (std::ranges::none_of(nodes(), has_gpu)) return;
  deployment.gpus = 1;
  fmt::print(stderr, "each replica reserves one GPU; set `gpus` in a deployment file to change that\n");
}

// Resolves the source against the cluster and its deployments, and reports what it has changed.
serve::Deployment deployment_of(const Source& source, const ControllerView& existing) {
  Blobs blobs;
  auto previous = std::ranges::find(existing.deployments, source.plan.deployment.name,
                                    [](const auto& one) { return one.deployment.name; });
  bool is_update = previous != existing.deployments.end();
  serve::DeploymentConfig plan = is_update && !source.is_file
                                     ? serve::with_settings_of(previous->deployment, source.plan, blobs)
                                     : source.plan;
  serve::Deployment out = serve::resolve(plan, blobs);
  if (!out.has_chosen_gpus && out.gpus == 0 && serve::wants_gpu(out, blobs)) reserve_gpu(out);
  if (std::string unused = serve::unused_files_warning(out, blobs); !unused.empty())
    fmt::print(stderr, "warning: {}\n", text::one_line(unused, 2000));
  auto is_judge = [&](const auto& other) { return other.deployment.name == out.filter.judge; };
  if (!out.filter.judge.empty() && std::ranges::none_of(existing.deployments, is_judge))
    throw Failed(
        fmt::format("filter.judge must name a deployment, got {}; deploy it first", out.filter.judge));
  if (out.ignore != source.plan.deployment.ignore)
    fmt::print(stderr, "this update keeps ignoring the files and weights {}\n", fmt::join(out.ignore, ", "));
  for (const auto& other : existing.deployments) {
    for (const std::string& name : serve::settle_names(out, other.deployment)) {
      fmt::print(
          stderr,
          "warning: the deployment {0} uses the name {1}, so this repository's model answers as {2}/{1}\n",
          other.deployment.name, name, out.name);
    }
  }
  if (auto dropped =
          is_update ? serve::dropped_settings(previous->deployment, out) : std::vector<std::string>();
      !dropped.empty())
    fmt::print(stderr, "warning: this update drops the previous settings {}\n", fmt::join(dropped, ", "));
  return out;
}

Handle<Controller> controller() {
  return spawn<Controller>(
      ActorOptions().name(serve::kControllerName).get_or_create().detached().durable(Durable()));
}

// Gateways and replicas elsewhere fetch the files from the head.
void share_files(const serve::Deployment& deployment) {
  Blobs blobs;
  serve::Registry registry(blobs);
  std::string prefix = "serving/" + serve::stored_name(deployment.name) + "/";
  // Warm-up requests that were kept from an earlier deployment have been shared already.
  for (const std::string& blob : deployment.warmup_blobs)
    if (blobs.has(blob)) blobs.share(prefix + blob, {blob});
  std::vector<std::string> records;
  for (const auto* all : {&deployment.versions, &deployment.shadows})
    for (const auto& share : *all) records.push_back(share.record);
  for (const serve::LoraAdapter& adapter : deployment.engine.adapters) records.push_back(adapter.record);
  for (const std::string& record : records) {
    std::vector<std::string> files = registry.read(record).blobs();
    files.insert(files.begin(), record);
    blobs.share(prefix + record, files);
  }
}

bool may_define(const serve::Deployment& deployment, std::string_view function) {
  Blobs blobs;
  const serve::VersionShare& share = deployment.versions.front();
  return serve::may_define(serve::Registry(blobs).read(share.record), {share.format, share.file}, function,
                           blobs);
}

// Returns whether there is no running cluster that this command could use.
bool needs_cluster(const std::optional<std::string>& head) {
  if (head) {
    HeadClient client(head);  // Throws if the head is unreachable.
    return false;
  }
  if (OwnCluster::is_needed()) return true;
  try {
    HeadClient client(std::nullopt);
    client.wait(client.admin().statusRequest().send());
    return false;
  } catch (const HeadFailed&) {
    if (OwnCluster::is_needed_after_all()) return true;
    throw;
  }
}

constexpr int kEnds[] = {SIGINT, SIGTERM, SIGHUP};

// A cluster that runs until this command exits. Commands in other shells can connect to it.
class TemporaryCluster {
 public:
  TemporaryCluster() {
    sigemptyset(&signals_);
    for (int number : kEnds) sigaddset(&signals_, number);
    sigaddset(&signals_, SIGCHLD);
    ::pthread_sigmask(SIG_BLOCK, &signals_, nullptr);
    cluster_ = checked(OwnCluster::launch({"--current"}));
    cluster_->make_current();
  }
  // Blocks until a termination signal arrives or the cluster fails.
  int wait() {
    for (int number = 0;;) {
      ::sigwait(&signals_, &number);
      if (number != SIGCHLD) return kOk;
      if (cluster_->has_failed()) return kFailed;
    }
  }

 private:
  sigset_t signals_{};
  std::unique_ptr<OwnCluster> cluster_;
};

// Workers print to the standard output of the command that has started their gateway. This sends their lines
// to standard error, and returns the original standard output.
std::FILE* reserve_standard_output() {
  std::FILE* original = ::fdopen(::fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0), "w");
  if (original == nullptr) return stdout;
  ::dup2(STDERR_FILENO, STDOUT_FILENO);
  return original;
}

// Returns a gateway that this machine can reach, or else the first one.
std::pair<serve::GatewayStatus, GatewayAddress> nearest_gateway(const DeployOptions& options,
                                                                const ControllerView& view) {
  HeadClient client(options.head);
  for (const serve::GatewayStatus& gateway : view.gateways) {
    GatewayAddress address = address_from_here(client, gateway);
    if (!address.http.empty() && address.is_reachable) return {gateway, address};
  }
  return {view.gateways.front(), address_from_here(client, view.gateways.front())};
}

void print_deployment_json(std::FILE* output, const serve::Deployment& deployment,
                           const serve::GatewayStatus& gateway, const GatewayAddress& address) {
  ordered_json versions = ordered_json::array();
  for (const auto& version : deployment.versions) versions.push_back(version.number);
  ordered_json out = {{"name", deployment.name},
                      {"address", model_address(address.http, deployment.name)},
                      {"versions", versions},
                      {"base_url", address.http + "/v1"},
                      {"node", gateway.node},
                      {"reachable", address.is_reachable},
                      {"requires_key", gateway.has_keys}};
  if (!deployment.route_prefix.empty()) out["address"] = address.http + deployment.route_prefix;
  if (!address.grpc.empty()) out["grpc_address"] = address.grpc;
  if (std::fprintf(output, "%s\n", out.dump().c_str()) < 0 || std::fflush(output) != 0)
    throw Failed(system_error(errno, "cannot write the output, although the model was deployed"));
}

void print_deployment(const serve::Deployment& deployment, const serve::GatewayStatus& gateway,
                      const GatewayAddress& address) {
  const std::string& name = deployment.name;
  std::string base_url = address.http + "/v1";
  if (!address.is_reachable) {
    fmt::print(
        "{} is serving on node {}, but only for clients on that machine, at port {} of its loopback "
        "interface\n"
        "to reach it from here, run `troupe serve stop`, and deploy it again with --host 0.0.0.0\n",
        name, gateway.node, port_of(address.http));
    return;
  }
  if (deployment.versions.front().format == serve::kApplicationFormat) {
    const std::string& prefix = deployment.route_prefix;
    fmt::print("{} is serving {}\n", name, prefix.empty() ? "handles" : "at " + address.http + prefix);
  } else if (deployment.versions.front().format == serve::kEngineFormat) {
    fmt::print("{} is serving at {} (the base_url for OpenAI clients)\n", name, base_url);
    for (const serve::LoraAdapter& adapter : deployment.engine.adapters)
      fmt::print("its adapter {} is served under that name\n", adapter.name);
  } else {
    fmt::print("{} is serving at {}\n", name, model_address(address.http, name));
    if (!deployment.models.empty())
      fmt::print("its models answer under their own names: {}\n", fmt::join(deployment.models, ", "));
    if (!address.grpc.empty()) fmt::print("gRPC clients connect to {}\n", address.grpc);
    if (may_define(deployment, "generate") && name != "v1")
      fmt::print("OpenAI clients use the base_url {}, if the model generates text\n", base_url);
    if (deployment.versions.front().format == "mlflow")
      fmt::print("MLflow's requests go to {}/{}/invocations\n", address.http, encode_url(name));
    if (may_define(deployment, "handle") && name != "metrics" && name != "v2")
      fmt::print("plain HTTP requests go to {}/{}, if the model handles them\n", address.http,
                 encode_url(name));
  }
  fmt::print("the gateway runs on node {}\n", gateway.node);
}

int deploy(const DeployOptions& options) {
  if (options.gateway.no_key && !options.gateway.key_file.empty())
    throw UsageError("--no-key and --key-file exclude each other");
  std::FILE* json_output = options.json ? reserve_standard_output() : nullptr;
  Source source = read_source(options);
  std::optional<TemporaryCluster> temporary;
  // An invalid model is reported before anything starts, unless the settings of its deployment may mend it.
  if (Blobs blobs; source.is_file) serve::resolve(source.plan, blobs);
  if (needs_cluster(options.head)) {
    if (Blobs blobs; !source.is_file) serve::resolve(source.plan, blobs);
    temporary.emplace();
  }
  ::setenv(kAttributesVariable, "", 1);  // Gateways are shared, so they must not inherit this environment.
  auto runtime = std::make_unique<Runtime>(program_arguments().count, program_arguments().values, classes<>,
                                           RuntimeOptions().head(options.head.value_or("")));
  auto all = controller();
  connect_to(all);
  const ControllerView before = all.call<&Controller::view>().get();
  serve::Deployment deployment = deployment_of(source, before);
  if (!options.leaves_files) refuse_to_leave_files(before, deployment);
  {
    HeadClient client(options.head);
    open_gateways(client, all, options.gateway);
  }
  share_files(deployment);
  record_action(options.head, "deploy", "deployment " + deployment.name);
  auto generation = all.call<&Controller::deploy>(deployment).get();
  ControllerView view = wait_until_live(all, deployment.name, generation);
  for (const auto& now : view.deployments)
    if (now.deployment.name == deployment.name && now.deployment.versions != deployment.versions)
      throw Failed(
          fmt::format("{} was updated by another command during the deployment; see `troupe serve status`",
                      deployment.name));
  auto [gateway, address] = nearest_gateway(options, view);
  if (options.json)
    print_deployment_json(json_output, deployment, gateway, address);
  else
    print_deployment(deployment, gateway, address);
  std::fflush(stdout);
  if (!temporary) return kOk;
  std::fprintf(stderr,
               "no cluster was running, so a temporary one serves the model until this command exits; start "
               "a permanent one with `troupe head` and `troupe node`\n");
  all = {};
  runtime.reset();
  return temporary->wait();
}

}  // namespace

Run add_deploy(App& app) {
  auto options = std::make_shared<DeployOptions>();
  app.add_option("SOURCE", options->what,
                 "deployment file, application (MODULE:ATTRIBUTE), or model version: NAME, NAME@VERSION or "
                 "NAME@LABEL")
      ->required();
  add_head_option(app, options->head);
  add_value(app, options->name,
            {"--name", "NAME", "name of the deployment, which clients use",
             "the name in the file, or that of the model or of the application's directory"});
  add_value(app, options->app_directory,
            {"--app-dir", "DIR", "directory of the application, which is pushed as a version",
             "the working directory"});
  add_value(app, options->route_prefix,
            {"--route-prefix", "PATH", "path under which the application answers, or none", "/"});
  add_value(app, options->file,
            {"--file", "FILE", "model file to serve, if the version has several", "the only one"});
  add_repeated(app, options->ignore,
               {"--ignore", "PATTERN", "files or weights that the model does not need", "none"});
  auto* host =
      add_value(app, options->gateway.host, {"--host", "HOST", "address on which the gateway listens"});
  auto* port =
      add_integer(app, options->gateway.port,
                  {"--port", "PORT", "port on which the gateway listens; 0 selects a free port"}, 0, 65535);
  auto* grpc =
      add_integer(app, options->gateway.grpc_port,
                  {"--grpc-port", "PORT", "port for gRPC; 0 selects a free port", "no gRPC"}, 0, 65535);
  auto* cors =
      add_repeated(app, options->gateway.cors_origins,
                   {"--cors-origin", "ORIGIN", "origin whose web pages may call the gateway, or *", "none"});
  add_value(app, options->gateway.key_file,
            {"--key-file", "FILE",
             "file with the API keys, one per line; required unless --host is a loopback address",
             "on a cluster with users, $TROUPE_HOME/serve.key, and otherwise no authentication"});
  app.add_flag("--no-key", options->gateway.no_key,
               "start the gateway without an API key on a cluster with users");
  auto* certificate = add_value(app, options->gateway.certificate,
                                {"--certificate", "FILE", "TLS certificate in PEM format", "plain HTTP"});
  add_value(app, options->gateway.certificate_key,
            {"--certificate-key", "FILE", "private key of the TLS certificate", "the certificate file"});
  auto* log = add_value(app, options->gateway.access_log,
                        {"--access-log", "FILE", "access log, with one line per request", "none"});
  add_repeated(
      app, options->gateway.nodes,
      {"--node", "NAME", "node that runs a gateway", "a node that has a gateway, or one that accepts work"});
  app.add_flag("--leave-files", options->leaves_files,
               "update an application even if the new version starts without the files that it has written");
  app.add_flag("--json", options->json, "print JSON");
  set_help(
      app,
      {.notes =
           {"A model version keeps the settings of the deployment that it updates. A file replaces them.",
            "The certificate, its key and the access log are files on the gateway's node.",
            "If no cluster is running, a temporary one serves until the command exits."},
       .examples = {"troupe serve deploy digits@stable --port 8080",
                    "troupe serve deploy main:app --name shop",
                    "troupe serve deploy serve.yaml --host 0.0.0.0 --key-file api.key"}});
  return [options, host, port, grpc, cors, certificate, log] {
    options->gateway.has_terms =
        host->count() + grpc->count() + cors->count() + certificate->count() + log->count() > 0;
    options->gateway.has_port = port->count() > 0;
    return deploy(*options);
  };
}

}  // namespace troupe::tools
