// troupe node
#include <fcntl.h>
#include <fmt/core.h>
#include <signal.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <asio/signal_set.hpp>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <optional>

#include "core/auth/tls_settings.h"
#include "core/base/backoff.h"
#include "core/base/labels.h"
#include "core/base/log.h"
#include "core/config/head_connection.h"
#include "core/config/home.h"
#include "core/config/written_files.h"
#include "core/control/kj_error.h"
#include "core/control/rpc.h"
#include "core/os/memory_use.h"
#include "core/os/process.h"
#include "core/os/signals.h"
#include "core/telemetry/metric_table.h"
#include "core/telemetry/scrape.h"
#include "runtime/agent/job_owner.h"
#include "runtime/agent/node_agent.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/cluster/credentials.h"
#include "tools/troupe/cluster/lifeline.h"
#include "tools/troupe/cluster/location_labels.h"
#include "tools/troupe/cluster/node_gpus.h"
#include "tools/troupe/cluster/resource_options.h"

namespace troupe::tools {
namespace {

using namespace std::chrono_literals;

constexpr auto kPatience = 60 * kj::SECONDS;
constexpr auto kFirstRetry = 50 * kj::MILLISECONDS;
constexpr auto kSlowestRetry = 1 * kj::SECONDS;
constexpr auto kTemporaryClusterGrace = 2s;  // The parent command kills the node after 10 s.
constexpr std::size_t kOldStates = 8;
constexpr std::uint64_t kDefaultObjectDisk = std::uint64_t{64} << 30;

// 30 % of the machine's memory: it is taken as objects come.
std::uint64_t default_object_memory() { return machine_memory().total / 10 * 3; }

struct Options {
  std::optional<std::uint16_t> metrics_port;
  double price = 0;
  std::optional<std::chrono::milliseconds> gpu_idle;
  std::optional<std::string> head;
  std::string name, host = "127.0.0.1", state;
  std::optional<std::chrono::milliseconds> notice;
  std::optional<std::chrono::milliseconds> lifetime;
  ResourceOptions resources;
  std::vector<std::string> labels;
  std::optional<std::chrono::milliseconds> head_patience;
  int lifeline = -1;
  std::string health_check;
  std::optional<std::chrono::milliseconds> health_check_interval, health_check_timeout;
  std::optional<std::string> fault_xids;
  std::size_t keep_job_logs = NodeAgent::kKeptTaskLogs;
  std::string users_directory;
  CertificateFiles certificates;
};

// Tries until the head has taken the node in; errors that waiting does not mend end it at once.
kj::Promise<void> join_patiently(ControlLoop& loop, const std::optional<std::string>& head_option,
                                 NodeAgent& agent, kj::TimePoint deadline, Backoff<kj::Duration> backoff) {
  kj::Duration pause = backoff.next();
  // Each try reads the head's address again, because a restarted head may listen on another port.
  auto cluster = find_cluster(head_option);
  if (!cluster) cluster = Error(ErrorKind::unavailable, cluster.error().message);
  auto connected = cluster ? connect_to_head(loop, std::move(*cluster))
                           : kj::Promise<kj::Own<RpcConnection>>(kj_exception(cluster.error()));
  return connected.then([&agent](kj::Own<RpcConnection> head) { return agent.join(kj::mv(head)); })
      .catch_([&loop, &head_option, &agent, deadline, pause,
               backoff](kj::Exception&& failure) -> kj::Promise<void> {
        ErrorKind kind = error_of(failure).kind;
        bool passes =
            kind == ErrorKind::unavailable || (kind == ErrorKind::already_exists && agent.drop_chosen_name());
        if (!passes || loop.timer().now() + pause > deadline) return kj::mv(failure);
        return loop.timer().afterDelay(pause).then([&loop, &head_option, &agent, deadline, backoff] {
          return join_patiently(loop, head_option, agent, deadline, backoff);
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
  if (pid <= 0 || !has_exited(pid)) return false;  // it runs, or its number is taken: the next one will see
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
    // Journals of durable actors wait here until a later node adopts them (runtime/durable/stray_journal.h).
    bool has_journals = !std::filesystem::is_empty(at->path() / "journals", gone) && !gone;
    if (!has_journals) ended.emplace_back(at->last_write_time(gone), at->path());
    std::filesystem::remove_all(at->path() / "sockets", gone);
    std::filesystem::remove_all(at->path() / "objects", gone);  // spilled ones: many GiB
    std::filesystem::remove_all(at->path() / "user-objects", gone);
  }
  std::sort(ended.rbegin(), ended.rend());
  for (std::size_t i = kOldStates; i < ended.size(); ++i)
    if (keep_written_files_below(ended[i].second)) std::filesystem::remove_all(ended[i].second, bad);
  return all + "/" + (name.empty() ? "node" : name) + "." + std::to_string(::getpid());
}

// The path does not depend on the process, so a restarted agent finds its tasks.
std::string default_task_directory(const std::string& name) {
  auto file_name = [](const std::string& text) {
    if (text.empty()) return std::string("unnamed");
    return text == "." || text == ".." ? "_" + text : text;
  };
  return fmt::format("{}/tasks/{}/{}", *home(), file_name(own_host_name()), file_name(name));
}

void set_task_options(const Options& options, NodeAgent::Options& to) {
  // The node of a temporary cluster must not adopt the tasks of a permanent node with the same name.
  to.tasks_have_siblings = options.state.empty() && options.lifeline < 0;
  to.tasks = to.tasks_have_siblings ? default_task_directory(options.name) : to.state + "/tasks";
  if (options.lifeline >= 0) to.max_shutdown_grace = kTemporaryClusterGrace;
  if (!options.lifetime) return;
  auto now = std::chrono::system_clock::now().time_since_epoch();
  to.expires_unix_ms =
      (std::chrono::duration_cast<std::chrono::milliseconds>(now) + *options.lifetime).count();
}

std::uint64_t bytes_of(const char* option, const std::optional<std::string>& text, std::uint64_t otherwise) {
  return text ? static_cast<std::uint64_t>(parse_size_option(option, *text)) : otherwise;
}

std::unique_ptr<HttpServer> serve_metrics(const std::string& host, std::uint16_t port, const Token& token) {
  HttpOptions http{.host = host, .port = port};
  http.limits.body = 1024;
  http.connections = 100;
  const char* scheme = secure_if_required(http);
  auto server = HttpServer::start(http, [token](const HttpRequest& request, HttpReply reply) {
    if (telemetry::admit_scraper(request, reply, token))
      reply.send(200, telemetry::own_metrics(), telemetry::kMetricsType);
  });
  if (!server) throw Failed(server.error());
  std::printf("node: metrics at %s://%s:%d/metrics\n", scheme, host.c_str(), (*server)->port());
  return std::move(*server);
}

// A label from the command line takes precedence over a discovered one with the same key.
void add_discovered_labels(const Options& options, NodeAgent::Options& to) {
  to.gpus = discover_gpus_or_fail(static_cast<unsigned>(to.resources.amount("gpu")));
  for (const char* key : {"zone=", "block=", "rack="}) {
    if (std::ranges::count_if(options.labels,
                              [&](const std::string& given) { return given.starts_with(key); }) > 1)
      fmt::print(stderr,
                 "node: --label {}... is given more than once; the topology uses only the alphabetically "
                 "first value\n",
                 key);
  }
  std::vector<std::string> labels = location_labels_from_environment();
  labels.insert(labels.end(), to.gpus.labels.begin(), to.gpus.labels.end());
  for (const std::string& label : labels) {
    std::string key = label.substr(0, label.find('=') + 1);
    if (std::ranges::none_of(options.labels,
                             [&](const std::string& given) { return given.starts_with(key); }))
      to.resources = with_label(std::move(to.resources), label);
  }
}

std::string describe_unreachable_directory(const std::filesystem::path& directory) {
  namespace fs = std::filesystem;
  for (fs::path at = directory; at.has_relative_path(); at = at.parent_path()) {
    std::error_code absent;
    fs::file_status status = fs::status(at, absent);
    if (!absent &&
        (status.permissions() & (fs::perms::others_exec | fs::perms::group_exec)) == fs::perms::none)
      return fmt::format(
          "users' jobs cannot start, because their accounts cannot enter {}; change --users-dir",
          at.string());
  }
  return "";
}

void set_user_options(const Options& options, NodeAgent::Options& to) {
  to.isolation_problem = describe_isolation_problem();
  if (!options.users_directory.empty())
    to.users_directory = std::filesystem::absolute(options.users_directory);
  else if (::geteuid() == 0)
    to.users_directory = "/var/lib/troupe-users";
  else if (options.state.empty())
    to.users_directory = *home() + "/users";
  std::string unreachable = ::geteuid() == 0 ? describe_unreachable_directory(to.users_directory) : "";
  if (!unreachable.empty()) to.isolation_problem = unreachable;
}

int node(Options options) {
  complete_certificate_options(options.certificates);
  if (options.name.find_first_of("/: \n") != std::string::npos) {
    throw UsageError(
        fmt::format("--name: expected a name without spaces, '/' or ':', got \"{}\"", options.name));
  }
  if (options.health_check.empty() && (options.health_check_interval || options.health_check_timeout))
    throw UsageError("--health-check-interval and --health-check-timeout require --health-check");
  Resources resources = options.resources.resources();
  for (const std::string& label : options.labels) {
    if (std::string fault = fault_of_label(label); !fault.empty()) throw UsageError("--label: " + fault);
    resources = with_label(std::move(resources), label);
  }
  auto cluster = find_cluster(options.head);
  if (!cluster) throw Failed(cluster.error());
  require_cluster_token(cluster->token, "node");
  NodeAgent::Options agent_options(cluster->token);
  agent_options.name = options.name;
  agent_options.default_name = own_host_name();
  agent_options.tcp_host = options.host == "auto" ? host_towards(cluster->addresses.front()) : options.host;
  agent_options.resources = std::move(resources);
  if (agent_options.resources.units("gpu") > 0) set_gpu_variables(options.lifeline >= 0);
  add_discovered_labels(options, agent_options);
  if (options.fault_xids) agent_options.fault_xids = parse_xids(*options.fault_xids);
  agent_options.kept_task_logs = options.keep_job_logs;
  agent_options.health_check = options.health_check;
  agent_options.health_check_interval = options.health_check_interval.value_or(1min);
  agent_options.health_check_timeout =
      std::chrono::ceil<std::chrono::seconds>(options.health_check_timeout.value_or(1min));
  // Workers begin in other folders.
  agent_options.state =
      std::filesystem::absolute(options.state.empty() ? default_state(options.name) : options.state);
  if (options.state.empty()) agent_options.journals = *home() + "/journals";
  set_task_options(options, agent_options);
  set_user_options(options, agent_options);
  agent_options.head = [head = options.head] {
    auto now = find_cluster(head);
    return now ? now->text() : "";
  };
  agent_options.reports = true;
  agent_options.price = options.price;
  agent_options.gpu_idle = options.gpu_idle.value_or(5min);
  agent_options.reaps_orphans = true;
  agent_options.object_memory =
      bytes_of("--object-memory", options.resources.object_memory, default_object_memory());
  agent_options.object_disk = bytes_of("--object-disk", options.resources.object_disk, kDefaultObjectDisk);
  if (auto made = make_private_directory(agent_options.state); !made) throw Failed(made.error());
  auto lock = lock_state(agent_options.state);
  if (!lock)
    throw Failed(
        fmt::format("another node is using {}: choose another directory with --state", agent_options.state));
  log_to(options.name.empty() ? "node" : "node " + options.name);
  std::string host = agent_options.tcp_host;
  use_certificates(options.certificates, cluster->token, agent_options.state, {host});

  ControlLoop loop;
  auto head_timeout = options.head_patience.value_or(10min);
  agent_options.head_patience = head_timeout.count() * kj::MILLISECONDS;
  if (head_timeout > 0ms) {
    agent_options.reconnect = [&loop, head = options.head] { return find_head(loop, head); };
  }
  auto metrics = options.metrics_port ? serve_metrics(host, *options.metrics_port, cluster->token) : nullptr;
  bool knew_of_tls = is_tls_required();
  loop.spawn("renewing the certificate", keep_certificate_fresh(loop.timer()));
  NodeAgent agent(loop, std::move(agent_options));
  auto stopped = kj::newPromiseAndFulfiller<bool>();
  bool joined = false;
  bool leaves = false;
  auto notice = options.notice.value_or(0ms);
  EndRequests requests(loop, options.lifeline, [&](const std::string& why) {
    // It comes first, so that it affects only a stop that has already begun.
    if (requests.signal_count() > 1) agent.kill_tasks();
    if (joined && notice.count() > 0 && !std::exchange(leaves, true))
      agent.leave(notice, why);
    else if (joined)
      agent.stop(why);
    else
      stopped.fulfiller->fulfill(false);
  });
  bool keeps_jobs = false;
  asio::signal_set restart(loop.io(), SIGUSR1);
  auto is_running = std::make_shared<int>();  // A signal that has arrived is delivered even after the return.
  restart.async_wait([&, alive = std::weak_ptr(is_running)](const std::error_code& error, int) {
    if (error || alive.expired()) return;
    keeps_jobs = true;
    if (joined)
      agent.stop_without_tasks("received SIGUSR1; batch jobs keep running");
    else
      stopped.fulfiller->fulfill(false);
  });
  try {
    auto deadline = loop.timer().now() + kPatience;
    auto taken_in =
        join_patiently(loop, options.head, agent, deadline, {kFirstRetry, kSlowestRetry}).then([] {
          return true;
        });
    if (!taken_in.exclusiveJoin(kj::mv(stopped.promise)).wait(loop.scope())) {
      if (!keeps_jobs) agent.stop_adopted_tasks().wait(loop.scope());
      return kOk;
    }
    joined = true;
    if (metrics && is_tls_required() && !knew_of_tls) {
      std::uint16_t port = std::exchange(metrics, nullptr)->port();
      metrics = serve_metrics(host, port, cluster->token);
    }
    if (auto current = find_cluster(options.head)) cluster = std::move(*current);
    std::printf("node: joined %s as %s\n", cluster->text().c_str(), agent.name().c_str());
    std::fflush(stdout);
    agent.ended().wait(loop.scope());
    loop.timer().afterDelay(10 * kj::MILLISECONDS).wait(loop.scope());
  } catch (const kj::Exception& failure) {
    throw Failed(error_of(failure));
  }
  retire_abandoned_directories();  // Workers may have had to be killed.
  return kOk;
}

}  // namespace

Run add_node(App& app) {
  auto options = std::make_shared<Options>();
  add_head_option(app, options->head);
  add_value(app, options->name,
            {"--name", "NAME", "name of the node", "the host name, or node-N if another node has it"});
  options->resources.add_to(app);
  add_repeated(app, options->labels, {"--label", "KEY=VALUE", "node label that jobs and actors can require"});
  add_value(app, options->host,
            {"--host", "HOST",
             "address on which workers accept calls from other machines; auto selects the address that "
             "routes to the head"});
  add_integer(app, options->metrics_port,
              {"--metrics-port", "PORT",
               "port for this node's Prometheus metrics, which the head also exports", "none"},
              0, 65535);
  add_amount(app, options->price,
             {"--price", "PRICE", "hourly price of the node, used to compute the cost of jobs"}, 1e9);
  add_duration(app, options->gpu_idle,
               {"--gpu-idle", "DURATION", "idle time after which a reserved GPU raises an alert", "5min"});
  add_integer(app, options->keep_job_logs,
              {"--keep-job-logs", "N", "number of logs of finished jobs to keep, at least 100"}, 100,
              1'000'000);
  add_value(app, options->fault_xids,
            {"--fault-xids", "LIST", "Xid errors that take a GPU out of service, separated by commas",
             "those that need a reset"});
  add_value(app, options->health_check,
            {"--health-check", "COMMAND",
             "shell command that takes the node out of service if it fails twice in a row", "none"});
  add_duration(app, options->health_check_interval,
               {"--health-check-interval", "DURATION", "time between runs of the health check", "1min"},
               {.min = 100ms, .max = 1'000'000s});
  add_duration(
      app, options->health_check_timeout,
      {"--health-check-timeout", "DURATION", "time after which a run of the health check fails", "1min"},
      {.min = 1s, .max = 1'000'000s});
  add_value(app, options->state,
            {"--state", "DIR", "directory for logs and sockets", "a new directory in $TROUPE_HOME/nodes"});
  add_duration(app, options->head_patience,
               {"--head-timeout", "DURATION",
                "time without a head and without running jobs after which the node exits; with 0, it exits "
                "as soon as it loses the head",
                "10min"},
               {.max = 1'000'000'000s, .plain_number_unit = 1s});
  add_duration(
      app, options->notice,
      {"--grace-period", "DURATION",
       "time for actors to save their state and exit when the node receives SIGTERM or SIGINT", "0s"});
  add_duration(
      app, options->lifetime,
      {"--lifetime", "DURATION",
       "time until something else shuts down the node; jobs that would run longer are not placed on it",
       "unlimited"},
      {.min = 1ms, .max = 1'000'000'000s});
  add_value(app, options->users_directory,
            {"--users-dir", "DIR", "directory for the programs, uploads and journals of users' jobs",
             "/var/lib/troupe-users for root, or else $TROUPE_HOME/users"});
  add_certificate_options(app, options->certificates);
  app.add_option("--lifeline", options->lifeline, "descriptor of a pipe; the node exits when it closes")
      ->hide();
  set_help(app,
           {.notes = {"SIGTERM or SIGINT stops batch jobs with their grace periods. Another one kills them.",
                      "SIGUSR1 makes the node exit and leave its batch jobs running for a restarted node."},
            .examples = {"troupe node", "troupe node --head 10.0.0.1:7000 --host auto --label zone=a"}});
  return [options] { return node(*options); };
}

}  // namespace troupe::tools
