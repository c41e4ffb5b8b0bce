// troupe node
#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <optional>

#include "core/base/labels.h"
#include "core/base/log.h"
#include "core/config/amounts.h"
#include "core/config/head_connection.h"
#include "core/config/home.h"
#include "core/control/kj_error.h"
#include "core/control/rpc.h"
#include "core/os/memory_use.h"
#include "core/telemetry/metric_table.h"
#include "core/telemetry/scrape.h"
#include "runtime/agent/node_agent.h"
#include "tools/troupe/cli/duration_option.h"
#include "tools/troupe/client/head_client.h"
#include "tools/troupe/cluster/lifeline.h"
#include "tools/troupe/cluster/resource_options.h"

namespace troupe::tools {
namespace {

constexpr auto kPatience = 60 * kj::SECONDS;
constexpr auto kFirstRetry = 50 * kj::MILLISECONDS;
constexpr auto kSlowestRetry = 1 * kj::SECONDS;
constexpr std::size_t kOldStates = 8;
constexpr std::uint64_t kDefaultObjectDisk = std::uint64_t{64} << 30;

// 30 % of the machine's memory: it is taken as objects come.
std::uint64_t default_object_memory() { return machine_memory().total / 10 * 3; }

struct Options {
  std::optional<std::uint16_t> metrics_port;
  double price = 0;
  std::string gpu_idle = "5m";
  std::optional<std::string> head;
  std::string name, host = "127.0.0.1", state, notice;
  ResourceOptions resources;
  std::vector<std::string> labels;
  int head_patience = 600;  // seconds
  int lines_per_second = 200;
  int lifeline = -1;
};

// Tries until the head has taken the node in; errors that waiting does not mend end it at once.
kj::Promise<void> join_patiently(ControlLoop& loop, const ClusterLocation& cluster, NodeAgent& agent,
                                 kj::TimePoint deadline, kj::Duration pause) {
  return connect_to_head(loop, cluster)
      .then([&agent](kj::Own<RpcConnection> head) { return agent.join(kj::mv(head)); })
      .catch_([&loop, &cluster, &agent, deadline, pause](kj::Exception&& failure) -> kj::Promise<void> {
        ErrorKind kind = error_of(failure).kind;
        bool passes =
            kind == ErrorKind::unavailable || (kind == ErrorKind::already_exists && agent.drop_chosen_name());
        if (!passes || loop.timer().now() + pause > deadline) return kj::mv(failure);
        return loop.timer().afterDelay(pause).then([&loop, &cluster, &agent, deadline, pause] {
          return join_patiently(loop, cluster, agent, deadline,
                                std::min<kj::Duration>(pause * 2, kSlowestRetry));
        });
      });
}

// Held by a node while it runs; nullopt: another one holds it. The home may be shared by machines, whose
// processes cannot be seen from here, so the lock tells which nodes run.
std::optional<UniqueFd> lock_state(const std::string& state) {
  UniqueFd lock(::open((state + "/lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!lock) throw Failed(system_error(errno, "cannot open " + state + "/lock"));
  if (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0) return std::nullopt;
  return lock;
}

bool has_ended(const std::filesystem::path& state) {
  int pid = std::atoi(state.extension().string().substr(1).c_str());
  if (pid <= 0 || ::kill(pid, 0) == 0)
    return false;  // it runs, or its number is taken: the next one will see
  UniqueFd lock(::open((state / "lock").c_str(), O_RDWR | O_CLOEXEC));
  return !lock || ::flock(lock.get(), LOCK_EX | LOCK_NB) == 0;
}

// $TROUPE_HOME/nodes/NAME.PID; of nodes that have ended only the newest are kept, for their logs. What a
// killed one could not remove is removed here.
std::string default_state(const std::string& name) {
  auto folder = home();
  if (!folder) throw Failed(folder.error());
  std::string all = *folder + "/nodes";
  if (auto made = make_private_directory(all); !made) throw Failed(made.error());
  std::vector<std::pair<std::filesystem::file_time_type, std::filesystem::path>> ended;
  std::error_code bad;
  for (std::filesystem::directory_iterator at(all, bad), end; !bad && at != end; at.increment(bad)) {
    std::error_code gone;
    if (!has_ended(at->path())) continue;
    ended.emplace_back(at->last_write_time(gone), at->path());
    std::filesystem::remove_all(at->path() / "sockets", gone);
    std::filesystem::remove_all(at->path() / "objects", gone);  // spilled ones: many GiB
  }
  std::sort(ended.rbegin(), ended.rend());
  for (std::size_t i = kOldStates; i < ended.size(); ++i) std::filesystem::remove_all(ended[i].second, bad);
  return all + "/" + (name.empty() ? "node" : name) + "." + std::to_string(::getpid());
}

std::uint64_t bytes_of(const char* option, const std::optional<std::string>& text, std::uint64_t otherwise) {
  if (!text) return otherwise;
  auto bytes = parse_bytes(*text);
  if (!bytes) throw UsageError(std::string(option) + ": " + bytes.error().message);
  return static_cast<std::uint64_t>(*bytes);
}

std::unique_ptr<HttpServer> serve_metrics(const std::string& host, std::uint16_t port, const Token& token) {
  HttpOptions http{.host = host, .port = port};
  http.limits.body = 1024;
  http.connections = 100;
  auto server = HttpServer::start(http, [token](const HttpRequest& request, HttpReply reply) {
    if (telemetry::admit_scraper(request, reply, token))
      reply.send(200, telemetry::own_metrics(), telemetry::kMetricsType);
  });
  if (!server) throw Failed(server.error());
  std::printf("node: metrics at http://%s:%d/metrics\n", host.c_str(), (*server)->port());
  return std::move(*server);
}

int node(const Options& options) {
  if (options.name.find_first_of("/: \n") != std::string::npos) {
    throw UsageError("--name: a node's name has no blanks, '/' or ':'");
  }
  Resources resources = options.resources.resources();
  for (const std::string& label : options.labels) {
    if (std::string fault = fault_of_label(label); !fault.empty()) throw UsageError("--label: " + fault);
    resources = with_label(std::move(resources), label);
  }
  auto cluster = find_cluster(options.head);
  if (!cluster) throw Failed(cluster.error());
  NodeAgent::Options agent_options(cluster->token);
  agent_options.name = options.name;
  agent_options.tcp_host = options.host == "auto" ? host_towards(cluster->addresses.front()) : options.host;
  agent_options.resources = std::move(resources);
  // Workers begin in other folders.
  agent_options.state =
      std::filesystem::absolute(options.state.empty() ? default_state(options.name) : options.state);
  if (options.state.empty()) agent_options.journals = *home() + "/journals";
  agent_options.head = [head = options.head] {
    auto now = find_cluster(head);
    return now ? now->text() : "";
  };
  agent_options.reports = true;
  agent_options.price = options.price;
  agent_options.gpu_idle = duration_of("--gpu-idle", options.gpu_idle);
  agent_options.reaps_orphans = true;
  agent_options.lines_per_second = options.lines_per_second;
  agent_options.object_memory =
      bytes_of("--object-memory", options.resources.object_memory, default_object_memory());
  agent_options.object_disk = bytes_of("--object-disk", options.resources.object_disk, kDefaultObjectDisk);
  if (auto made = make_private_directory(agent_options.state); !made) throw Failed(made.error());
  auto lock = lock_state(agent_options.state);
  if (!lock)
    throw Failed("another node uses " + agent_options.state + ": choose another folder with --state");
  log_to(options.name.empty() ? "node" : "node " + options.name);

  ControlLoop loop;
  agent_options.head_patience = options.head_patience * kj::SECONDS;
  if (options.head_patience > 0) {
    agent_options.reconnect = [&loop, head = options.head] { return find_head(loop, head); };
  }
  auto metrics = options.metrics_port
                     ? serve_metrics(agent_options.tcp_host, *options.metrics_port, cluster->token)
                     : nullptr;
  NodeAgent agent(loop, std::move(agent_options));
  auto stopped = kj::newPromiseAndFulfiller<bool>();
  bool joined = false;
  bool leaves = false;
  auto notice = duration_of("--notice", options.notice);
  EndRequests requests(loop, options.lifeline, [&](const std::string& why) {
    if (joined && notice.count() > 0 && !std::exchange(leaves, true))
      agent.leave(notice, why);
    else if (joined)
      agent.stop(why);
    else
      stopped.fulfiller->fulfill(false);
  });
  try {
    auto deadline = loop.timer().now() + kPatience;
    auto taken_in = join_patiently(loop, *cluster, agent, deadline, kFirstRetry).then([] { return true; });
    if (!taken_in.exclusiveJoin(kj::mv(stopped.promise)).wait(loop.scope())) return kOk;
    joined = true;
    std::printf("node: joined %s as %s\n", cluster->text().c_str(), agent.name().c_str());
    std::fflush(stdout);
    agent.ended().wait(loop.scope());
    loop.timer().afterDelay(10 * kj::MILLISECONDS).wait(loop.scope());
  } catch (const kj::Exception& failure) {
    throw Failed(error_of(failure));
  }
  return kOk;
}

}  // namespace

Run add_node(CLI::App& app) {
  auto options = std::make_shared<Options>();
  add_head_option(app, options->head);
  app.add_option("--name", options->name, "the node's name in the cluster; else the head chooses one");
  options->resources.add_to(app);
  app.add_option("--label", options->labels, "KEY=VALUE, which jobs and actors may ask for; may be repeated")
      ->allow_extra_args(false);
  app.add_option(
      "--host", options->host,
      "address at which its workers take calls from other machines; auto: where its way to the head begins");
  app.add_option("--metrics-port", options->metrics_port,
                 "answer Prometheus here too; the head has all of it");
  app.add_option("--price", options->price, "what an hour of it costs; jobs bear their part")
      ->check(CLI::Range(0.0, 1e9));
  app.add_option("--gpu-idle", options->gpu_idle,
                 "a reserved GPU that does nothing for so long raises an alarm; 5m");
  app.add_option("--state", options->state, "folder for logs and sockets; else one below $TROUPE_HOME/nodes");
  app.add_option("--head-patience", options->head_patience,
                 "seconds without a head after which the node ends; 0: it ends with its head")
      ->check(CLI::Range(0, 1'000'000'000));
  app.add_option("--notice", options->notice,
                 "how long actors have to leave when the node is asked to end, such as 30s; else none");
  app.add_option("--lines-per-second", options->lines_per_second,
                 "how much of a worker's output its program shows; the log has all of it")
      ->check(CLI::Range(1, 1'000'000));
  app.add_option("--lifeline", options->lifeline, "descriptor of a pipe whose end is this command's")
      ->group("");
  return [options] { return node(*options); };
}

}  // namespace troupe::tools
