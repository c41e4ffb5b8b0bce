// troupe serve deploy, status, scale, rollback, delete, stop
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
#include "runtime/process/own_cluster.h"
#include "runtime/worker/heritage.h"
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
    throw UsageError("--certificate-key belongs to a --certificate");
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
    if (out.key.starts_with("\xEF\xBB\xBF")) out.key.erase(0, 3);
    while (!out.key.empty() && std::isspace(static_cast<unsigned char>(out.key.back())) != 0)
      out.key.pop_back();
    if (out.key.empty()) throw Failed(options.key_file + " is empty: it must hold the key that clients send");
  } else if (!serve::is_loopback(options.host)) {
    throw UsageError("others can reach " + options.host +
                     ": give --key-file with the key that clients must send");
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
  if (!is_file && (ending == ".yaml" || ending == ".yml")) throw Failed("there is no file " + options.what);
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
            "node " + node +
            " has no gateway after a minute: `troupe serve status` and `troupe list actors` say more");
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
    if (view.gateways.empty()) throw Failed("the gateways were stopped meanwhile");
    auto lost = std::stable_partition(view.gateways.begin(), view.gateways.end(), std::not_fn(is_lost));
    if (lost != view.gateways.begin()) heard = Clock::now();
    if (Clock::now() - heard > kPatience)
      throw Failed("node " + lost->node +
                   " does not answer, and changes over when it is back: " + lost->failure);
    bool is_there = false;
    for (const auto& status : view.deployments) {
      if (status.deployment.name != name) continue;
      is_there = true;
      if (!status.is_live || lost == view.gateways.begin()) continue;
      // What was served before answers again.
      if (status.generation > generation && !status.note.empty()) throw Failed(status.note);
      for (; lost != view.gateways.end(); ++lost)
        std::fprintf(stderr,
                     "node %s does not answer, and changes over when it is back; `troupe serve stop --node "
                     "%s` forgets it\n",
                     lost->node.c_str(), lost->node.c_str());
      return view;
    }
    if (!is_there) throw Failed(name + " has been deleted meanwhile");
    if (!has_told && Clock::now() - begun > kSilence) {
      has_told = true;
      std::fprintf(stderr, "%s is being loaded; `troupe list actors` shows replicas that wait for room\n",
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
bool needs_cluster() {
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
  if (needs_cluster()) meanwhile.emplace();
  ::setenv(kHeritageVariable, "", 1);  // the gateways that this may start serve everybody's models
  auto runtime = std::make_unique<Runtime>(program_arguments().count, program_arguments().values);
  auto all = controller();
  open_gateways(all, options);
  share_files(deployment);
  auto generation = all.call<&Controller::deploy>(deployment).get();
  ControllerView view = wait_until_live(all, deployment.name, generation);
  for (const auto& now : view.deployments)
    if (now.deployment.name == deployment.name && now.deployment.versions != deployment.versions)
      throw Failed(deployment.name +
                   " has been changed again meanwhile: `troupe serve status` shows what answers");
  std::string address = address_of(view.gateways.front().address, deployment.name);
  if (options.json) {
    ordered_json versions = ordered_json::array();
    for (const auto& version : deployment.versions) versions.push_back(version.number);
    std::printf("%s\n",
                ordered_json({{"name", deployment.name}, {"address", address}, {"versions", versions}})
                    .dump()
                    .c_str());
  } else {
    std::printf("%s answers at %s\n", deployment.name.c_str(), address.c_str());
    if (is_own_code(deployment) && deployment.name != "metrics" && deployment.name != "v2")
      std::printf("plain requests go to %s/%s, if it handles them\n", view.gateways.front().address.c_str(),
                  encode_url(deployment.name).c_str());
  }
  std::fflush(stdout);
  if (!meanwhile) return kOk;
  std::fprintf(stderr,
               "until this command ends, with its cluster: there was none. `troupe head` and `troupe node` "
               "start one that "
               "stays\n");
  all = {};
  runtime.reset();
  return meanwhile->attend();
}

// For commands that look at what is there: without a cluster there is nothing.
struct Visit {
  Visit() {
    if (!controller.call<&Controller::view>().wait_for(kPatience))
      throw Failed(std::string(serve::kControllerName) +
                   " has not answered for a minute: `troupe list actors` says why");
  }
  Runtime runtime{
      program_arguments().count, program_arguments().values, {}, RuntimeOptions().own_cluster(false)};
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
    view = Visit().controller.call<&Controller::view>().get();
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
  Table table({"NAME", "STATE", "VERSIONS", "REPLICAS", "ANSWERED", "FAILED", "NOTE"});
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
    std::printf("node %s: %s\n", gateway.node.c_str(),
                gateway.address.empty() ? gateway.failure.c_str() : gateway.address.c_str());
  return kOk;
}

int scale(const Options& options) {
  Visit visit;
  for (auto& one : visit.controller.call<&Controller::view>().get().deployments) {
    if (one.deployment.name != options.name) continue;
    if (one.deployment.scaling.most > 0)
      throw Failed(options.name + " scales by itself, as its file says under autoscaling: change that");
    visit.controller.call<&Controller::scale>(options.name, options.replicas).get();
    return kOk;
  }
  throw Failed("nothing is served as " + options.name);
}

int roll_back(const Options& options) {
  Visit visit;
  auto generation = visit.controller.call<&Controller::roll_back>(options.name).get();
  if (!visit.controller.call<&Controller::view>().get().gateways.empty())
    wait_until_live(visit.controller, options.name, generation);
  return kOk;
}

int remove(const Options& options) {
  Visit visit;
  visit.controller.call<&Controller::remove>(options.name).get();
  Blobs().unshare("serving/" + options.name);
  return kOk;
}

int stop(const Options& options) {
  Visit visit;
  for (const auto& gateway : visit.controller.call<&Controller::view>().get().gateways)
    if (options.node.empty() || gateway.node == options.node)
      visit.controller.call<&Controller::close_gateway>(gateway.node).get();
  return kOk;
}

Run add_deploy(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("WHAT", options->what, "a deployment's file, or a model: NAME, NAME@VERSION, NAME@LABEL")
      ->required();
  app.add_option("--name", options->name, "what clients call it; else the model's name");
  auto* host = app.add_option("--host", options->host, "where the gateway listens");
  auto* port = app.add_option("--port", options->port, "0: any that is free");
  auto* key = app.add_option("--key-file", options->key_file, "a file with the key that clients must send");
  auto* certificate =
      app.add_option("--certificate", options->certificate,
                     "a file in PEM: clients speak HTTPS. It and the next two lie on the node "
                     "that answers");
  app.add_option("--certificate-key", options->certificate_key,
                 "its private key, unless it is in the same file");
  auto* log = app.add_option("--access-log", options->access_log, "a file that gets a line for each request");
  app.add_option("--node", options->nodes, "a node that answers, perhaps one of several; else the first")
      ->allow_extra_args(false);
  app.add_flag("--json", options->json, "as JSON");
  return [options, host, port, key, certificate, log] {
    options->has_terms = host->count() + key->count() + certificate->count() + log->count() > 0;
    options->has_address = options->has_terms || port->count() > 0;
    return deploy(*options);
  };
}

template <int (*F)(const Options&)>
Run add_named(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("NAME", options->name, "of the deployment")->required();
  return [options] { return F(*options); };
}

Run add_scale(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("NAME", options->name, "of the deployment")->required();
  app.add_option("REPLICAS", options->replicas, "in each gateway")->required()->check(CLI::Range(1, 1000));
  return [options] { return scale(*options); };
}

Run add_serve_status(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_flag("--json", options->json, "a line of JSON for each deployment");
  return [options] { return status(*options); };
}

Run add_stop(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("--node", options->node, "only the gateway of this node");
  return [options] { return stop(*options); };
}

}  // namespace

Run add_serve(CLI::App& app) {
  constexpr Command kCommands[] = {
      {"deploy", "answer with a model, or change what answers", add_deploy},
      {"status", "show what is served, and where", add_serve_status},
      {"scale", "change how many replicas compute", add_scale},
      {"rollback", "go back to what answered before", add_named<roll_back>},
      {"delete", "no longer answer under a name", add_named<remove>},
      {"stop", "end the gateways", add_stop},
  };
  return add_family(app, kCommands);
}

}  // namespace troupe::tools
