// troupe head
#include <fmt/core.h>
#include <poll.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <filesystem>
#include <optional>

#include "core/auth/tls_settings.h"
#include "core/base/labels.h"
#include "core/base/log.h"
#include "core/base/version.h"
#include "core/blobs/hash.h"
#include "core/config/cluster_file.h"
#include "core/config/find_cluster.h"
#include "core/config/home.h"
#include "core/config/host_id.h"
#include "core/control/address.h"
#include "core/control/kj_error.h"
#include "core/control/rpc.h"
#include "core/text/units.h"
#include "gcs/deadlocks/deadlock_tracker.h"
#include "gcs/head/head_server.h"
#include "gcs/head/vacate.h"
#include "gcs/observer/webhook.h"
#include "gcs/store/redis_lease.h"
#include "gcs/store/redis_process.h"
#include "gcs/store/redis_store.h"
#include "runtime/durable/state_file.h"
#include "tools/config/fleet_file.h"
#include "tools/config/fleet_providers.h"
#include "tools/config/legacy_table.h"
#include "tools/dashboard/dashboard.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/cluster/credentials.h"
#include "tools/troupe/cluster/head_storage.h"
#include "tools/troupe/cluster/lifeline.h"
#include "tools/troupe/cluster/standby.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kMostFormer = 100;  // addresses in the cluster file
constexpr std::size_t kMaxExternalValueBytes = 24 << 20;
constexpr auto kRedisCheck = 1 * kj::SECONDS;
constexpr auto kOwnershipCheck = 500 * kj::MILLISECONDS;
constexpr auto kLastPatience = 15 * kj::SECONDS;  // with a store that does not answer

// TCP gives a silent peer the same time.
constexpr std::chrono::milliseconds kDefaultHeartbeatTimeout(kSilentPeerMs);

struct Options {
  std::string host = "127.0.0.1";
  HeadStorage storage;
  std::uint16_t port = 0;
  std::optional<std::chrono::milliseconds> grace;
  std::optional<std::chrono::milliseconds> heartbeat_timeout;
  std::optional<std::chrono::milliseconds> job_node_timeout;
  std::string webhook;
  std::string autoscale;  // a file
  bool standby = false;
  int lifeline = -1;
  bool keeps_only_durable = false, keeps_nothing = false;
  std::string durable_refusal;
  int dashboard_port = 0;
  std::string dashboard_host = "127.0.0.1";
  bool tls = false;
  CertificateFiles certificates;
  std::string topology_levels = "zone,block,rack";
  std::uint32_t max_job_failures = 3;
  std::optional<std::chrono::milliseconds> deadlock_timeout;
  std::size_t keep_jobs = gcs::JobTable::Options().max_finished;
  std::size_t keep_actors = gcs::ControlStore::Options().dead_actors;
  std::size_t keep_nodes = gcs::ControlStore::Options().dead_nodes;
  std::size_t keep_events = gcs::EventLog::kKept;
  std::size_t keep_usage = gcs::UsageLedger::kDefaultPages * gcs::UsageLedger::kPageEntries;
  std::optional<std::string> keep_audit;
};

template <class T>
T value(Result<T> result) {
  if (!result) throw Failed(result.error());
  return std::move(*result);
}

// Whether somebody listens there, or may: one that does not say within a second.
bool may_answer(const std::string& text) {
  auto address = parse_address(text);
  if (!address) return false;
  auto socket = start_connect(*address);
  if (!socket) return false;
  pollfd ready{socket->get(), POLLOUT, 0};
  return ::poll(&ready, 1, 1000) == 0 || connect_result(socket->get(), *address);
}

void publish(const std::string& home, ClusterFile mine, bool took_over) {
  auto other = read_cluster_file(home);
  // Whoever holds the lock of the state folder has taken it over from a head that is gone, wherever that ran:
  // in an earlier container, say, or before a restart of the machine, whose processes cannot be seen from
  // here. The same path outside of the home may be another machine's folder, where the other head runs on.
  took_over |=
      other && other->state == mine.state &&
      (mine.state.rfind(home + "/", 0) == 0 || other->address == mine.address || !may_answer(other->address));
  if (!took_over && other && other->head_pid != mine.head_pid && other->head_may_run()) {
    std::fprintf(
        stderr,
        "head: %s/cluster still points to another head (process %d); use --head %s to connect to this one\n",
        home.c_str(), other->head_pid, mine.address.c_str());
    // From now on who names this address means this cluster.
    if (std::erase(other->former, mine.address) != 0) (void)write_cluster_file(home, *other);
    return;
  }
  if (took_over && other) {
    mine.former = other->former;
    mine.former.push_back(other->address);
    std::erase(mine.former, mine.address);
    if (mine.former.size() > kMostFormer) mine.former.erase(mine.former.begin());
  }
  if (auto written = write_cluster_file(home, mine); !written) throw Failed(written.error());
}

// Starts the embedded Redis again when it has ended.
kj::Promise<void> look_after(kj::Timer& timer, gcs::RedisProcess& redis) {
  return timer.afterDelay(kRedisCheck).then([&timer, &redis] {
    if (!redis.running()) {
      std::string why = redis.likely_cause();
      log(Level::warning, "restarting redis-server, which exited" + (why.empty() ? why : ": " + why));
      if (auto again = redis.relaunch(); !again) log(Level::error, again.error().message);
    }
    return look_after(timer, redis);
  });
}

// A cluster goes on without one.
std::unique_ptr<Dashboard> show_dashboard(const Options& options, const Token& token,
                                          const std::string& head) {
  if (options.dashboard_port < 0) return nullptr;
  HttpOptions http{.host = options.dashboard_host,
                   .port = static_cast<std::uint16_t>(options.dashboard_port)};
  secure_if_required(http);
  auto dashboard = Dashboard::start(http, token, head);
  if (dashboard) return std::move(*dashboard);
  log(Level::warning, "cannot start the dashboard: " + dashboard.error().message);
  return nullptr;
}

std::string dashboard_url(const Options& options, std::uint16_t port) {
  auto is_wildcard = [](const std::string& host) { return host == "0.0.0.0" || host == "::"; };
  std::string host = is_wildcard(options.dashboard_host) ? options.host : options.dashboard_host;
  return (is_tls_required() ? "https://" : "http://") +
         Address{is_wildcard(host) ? own_host_name() : host, port, ""}.text();
}

void choose_tls(Options& options) {
  if (complete_certificate_options(options.certificates) || options.tls) require_tls();
  const std::string& host = options.dashboard_host;
  if (!is_tls_required() && !host.starts_with("127.") && host != "localhost" && host != "::1")
    throw UsageError(
        fmt::format("--dashboard-host must be a loopback address unless --tls is given, got {}", host));
}

gcs::TopologyLevels parse_topology_levels(const std::string& text) {
  gcs::TopologyLevels levels;
  for (const std::string& level : split_option_list(text)) {
    if (!fault_of_label(level + "=x").empty() || std::ranges::count(levels, level) > 0)
      throw UsageError(fmt::format(
          "--topology-levels: expected distinct label keys other than node, such as zone,rack, got \"{}\"",
          text));
    levels.push_back(level);
  }
  return levels;
}

std::uint64_t parse_audit_size(const std::optional<std::string>& text) {
  constexpr std::int64_t kMinBytes = 128 << 10;
  if (!text) return gcs::AuditLog::kDefaultBytes;
  std::int64_t bytes = parse_size_option("--keep-audit", *text);
  if (bytes < kMinBytes) throw UsageError(fmt::format("--keep-audit must be at least 128KiB, got {}", *text));
  return bytes;
}

void add_retention_options(App& app, Options& options) {
  constexpr std::int64_t kMaxRecords = 1'000'000;
  add_integer(app, options.keep_jobs,
              {"--keep-jobs", "N", "number of finished batch jobs to remember, at least 100"}, 100,
              kMaxRecords);
  add_integer(app, options.keep_actors,
              {"--keep-actors", "N", "number of dead actors to remember, at least 100"}, 100, kMaxRecords);
  add_integer(app, options.keep_nodes, {"--keep-nodes", "N", "number of dead nodes to remember, at least 10"},
              10, kMaxRecords);
  add_integer(
      app, options.keep_events,
      {"--keep-events", "N", "number of failures, and again of other events, to remember, at least 10"}, 10,
      kMaxRecords);
  add_integer(
      app, options.keep_usage,
      {"--keep-usage", "N", "number of usage records to keep before they are summed up by day, at least 128"},
      2 * gcs::UsageLedger::kPageEntries, 100 * kMaxRecords);
  add_value(app, options.keep_audit,
            {"--keep-audit", "SIZE", "size of all files of the audit log, at least 128KiB", "1GiB"});
}

int head(Options options) {
  std::uint64_t audit_bytes = parse_audit_size(options.keep_audit);
  choose_tls(options);
  gcs::TopologyLevels topology_levels = parse_topology_levels(options.topology_levels);
  log_to("head");
  std::string folder = value(home());
  Token token = value(cluster_token(true));
  require_cluster_token(token, "head");
  FleetFile fleet;
  if (!options.autoscale.empty())
    fleet = read_fleet(options.autoscale);  // its faults are told before all else
  if (!options.autoscale.empty() && !options.certificates.certificate.empty())
    log(Level::warning,
        "with --tls-cert, autoscaled nodes can join only if their environment sets TROUPE_TLS_CERT, "
        "TROUPE_TLS_KEY and TROUPE_TLS_CA");
  std::string state = options.storage.create_state_directory();
  std::optional<gcs::RedisAddress> external_store = options.storage.external_store();
  gcs::RedisAddress address = external_store.value_or(gcs::RedisAddress());
  UniqueFd lock;
  if (options.standby) {
    std::printf("head: standing by\n");
    std::fflush(stdout);
    lock = wait_for_state(state, options.lifeline);
    if (!lock || (external_store && !wait_for_lease(address, options.lifeline))) return kOk;
    log(Level::warning, "the active head is gone; taking over");
  } else {
    lock = lock_state(state);
  }
  std::optional<gcs::RestoreRecord> restored = check_restore(state);
  use_certificates(options.certificates, token, state, {options.host, options.dashboard_host});
  Address bound;
  // Before all else, so that a port in use leaves nothing to undo.
  UniqueFd listening = value(listen_on(Address{options.host, options.port, ""}, bound));

  std::unique_ptr<gcs::RedisProcess> redis;
  if (!external_store) {
    redis = value(gcs::RedisProcess::start({state + "/redis", redis_program(), std::chrono::seconds(60)}));
    address = redis->address();
  }

  ControlLoop loop;
  gcs::RedisStore::Options store_options;
  if (redis) store_options.cause = [&redis] { return redis->likely_cause(); };
  gcs::RedisStore store(loop.io(), address, store_options);
  gcs::HeadServer::Options server_options;
  server_options.address = bound.text();
  server_options.version = troupe::version();
  server_options.is_temporary = options.lifeline >= 0;
  server_options.keeps = options.keeps_nothing        ? gcs::KeptState::nothing
                         : options.keeps_only_durable ? gcs::KeptState::durable_actors
                                                      : gcs::KeptState::everything;
  server_options.durable_refusal = options.durable_refusal;
  server_options.earlier_cluster_id = restored && !restored->cluster_key.empty()
                                          ? restored->cluster_key
                                          : hash_of(std::filesystem::absolute(state).string()).substr(0, 16);
  // A standby of an external store may lack the blobs, so that store holds all values that it can bear.
  if (external_store) server_options.max_journal_value_bytes = kMaxExternalValueBytes;
  server_options.read_exported_image = [](std::span<const std::byte> exported) {
    auto file = decode_state_file(exported);
    return file ? Result<std::span<const std::byte>>(file->image) : file.error();
  };
  server_options.log_archive = state + "/logs-1";
  server_options.restored = restored;
  server_options.backup_sources =
      std::make_shared<gcs::BackupSources>(backup_sources(address, state, options.certificates));
  server_options.events = state + "/events.jsonl";
  if (!options.webhook.empty()) {
    auto webhook = gcs::Webhook::create(options.webhook);
    if (!webhook) throw UsageError("--webhook: " + webhook.error().message);
    server_options.webhook = std::move(*webhook);
  }
  server_options.audit_log = state + "/audit.jsonl";
  server_options.token = token;
  server_options.requires_tls = is_tls_required();
  if (is_tls_required()) value(current_tls_context());
  loop.spawn("renewing the certificate", keep_certificate_fresh(loop.timer()));
  // It outlives the listener: its thread may wait for an answer.
  auto dashboard = show_dashboard(options, token, bound.text());
  if (dashboard) server_options.dashboard = dashboard->port();
  if (dashboard) server_options.dashboard_url = dashboard_url(options, dashboard->port());
  // On a store of its own nobody can take its place.
  if (external_store) server_options.ownership_check = kOwnershipCheck;
  server_options.heartbeat_timeout =
      options.heartbeat_timeout.value_or(kDefaultHeartbeatTimeout).count() * kj::MILLISECONDS;
  server_options.core.grace = options.grace.value_or(30s).count();
  server_options.core.jobs.node_timeout = options.job_node_timeout.value_or(5min).count();
  server_options.core.jobs.max_finished = options.keep_jobs;
  server_options.core.dead_actors = options.keep_actors;
  server_options.core.dead_nodes = options.keep_nodes;
  server_options.core.usage_pages = options.keep_usage / gcs::UsageLedger::kPageEntries;
  server_options.kept_events = options.keep_events;
  server_options.audit_bytes = audit_bytes;
  server_options.core.topology_levels = std::move(topology_levels);
  server_options.core.max_job_failures = options.max_job_failures;
  server_options.deadlock_timeout =
      options.deadlock_timeout ? options.deadlock_timeout->count() : gcs::DeadlockTracker::kDefaultTimeout;
  server_options.vacate = [&loop, token](const gcs::NodeInfo& node, bool despite_holders) {
    return gcs::request_vacate(loop, token, node, despite_holders);
  };
  server_options.read_legacy_jobs = read_legacy_table;
  if (!options.autoscale.empty())
    server_options.fleet =
        make_fleet(fleet, {loop, token, folder, std::filesystem::absolute(state), bound.text()});
  gcs::HeadServer server(loop.timer(), store, server_options);
  auto force = kj::newPromiseAndFulfiller<void>();
  bool asked = false;
  EndRequests requests(loop, options.lifeline, [&](const std::string& why) {
    log(Level::info, "shutting down: " + why);
    if (std::exchange(asked, true)) return force.fulfiller->fulfill();
    server.shut_down(why);
    loop.spawn("ending", loop.timer().afterDelay(kLastPatience).then([&] { force.fulfiller->fulfill(); }));
  });
  try {
    std::optional<gcs::RedisLease>
        lease;  // a standby has it already: it must not run out while records are read
    if (!redis) lease.emplace(loop.io(), address).keep();
    auto started = server.start().then([] { return true; });
    auto ended = force.promise.then([] { return false; }).fork();
    if (!started.exclusiveJoin(ended.addBranch()).wait(loop.scope())) return kFailed;
    if (restored && restored->stage != gcs::RestoreRecord::Stage::adopted) {
      restored->stage = gcs::RestoreRecord::Stage::adopted;
      if (auto written = gcs::write_restore_record(state, *restored); !written) throw Failed(written.error());
    }
    RpcListener listener(
        loop, std::move(listening), token, [&](const PeerIdentity& peer) { return server.bootstrap(peer); },
        [&](const std::string& claim) { return server.admits(claim); });
    publish(folder, {bound.text(), ::getpid(), host_id(), state}, options.standby);
    server.begin_fleet();
    std::printf("head: listening on %s\n", bound.text().c_str());
    if (dashboard) std::printf("head: `troupe dashboard` opens %s\n", server_options.dashboard_url.c_str());
    std::fflush(stdout);
    auto until = server.shutdown_requested().exclusiveJoin(ended.addBranch().ignoreResult());
    if (redis) until = until.exclusiveJoin(look_after(loop.timer(), *redis));
    until.wait(loop.scope());
    // The last answers are still on their way.
    loop.timer().afterDelay(20 * kj::MILLISECONDS).wait(loop.scope());
  } catch (const kj::Exception& failure) {
    remove_cluster_file(folder, ::getpid());
    throw Failed(error_of(failure));
  }
  if (!server.leaves()) remove_cluster_file(folder, ::getpid());
  return kOk;
}

}  // namespace

Run add_head(App& app) {
  auto options = std::make_shared<Options>();
  add_value(app, options->host, {"--host", "HOST", "address to listen on"});
  add_integer(app, options->port, {"--port", "PORT", "port to listen on; 0 selects a free port"}, 0, 65535);
  add_storage_options(app, options->storage);
  add_value(app, options->autoscale,
            {"--autoscale", "FILE", "YAML file with the node types for autoscaling", "no autoscaling"});
  app.add_flag(
      "--standby", options->standby,
      "run as a standby that takes over when the active head with the same --state or --redis stops");
  add_duration(
      app, options->grace,
      {"--grace", "DURATION", "time for nodes and drivers to reconnect after the head restarts", "30s"},
      {.min = 1s, .max = 1'000'000s, .plain_number_unit = 1s});
  add_duration(app, options->heartbeat_timeout,
               {"--heartbeat-timeout", "DURATION",
                "time without a heartbeat after which a node is considered lost; a number without a unit is "
                "in milliseconds",
                text::format_limit(kDefaultHeartbeatTimeout).c_str()},
               {.min = 100ms, .max = 1h, .plain_number_unit = 1ms});
  add_value(
      app, options->webhook,
      {"--webhook", "URL", "address that gets a JSON POST request when a job ends or a node fails", "none"});
  add_duration(app, options->job_node_timeout,
               {"--job-node-timeout", "DURATION",
                "time for which a running job waits for the agent of a lost node to come back", "5min"},
               {.min = 1s, .max = 1'000'000s});
  add_duration(
      app, options->deadlock_timeout,
      {"--deadlock-timeout", "DURATION",
       "time from the report of a deadlock until its youngest request fails; 0 disables the failure", "30s"},
      {.min = 0s, .max = 1'000'000s, .plain_number_unit = 1s});
  add_value(
      app, options->topology_levels,
      {"--topology-levels", "KEYS", "keys of the node labels that describe the network, the widest first"});
  add_integer(app, options->max_job_failures,
              {"--max-job-failures", "N",
               "number of jobs that fail on a node and succeed elsewhere before that node is taken out of "
               "service; 0 disables this"},
              0, 1000);
  add_retention_options(app, *options);
  add_integer(app, options->dashboard_port,
              {"--dashboard-port", "PORT",
               "port of the dashboard and /metrics; 0 selects a free port, and -1 disables both"},
              -1, 65535);
  add_value(app, options->dashboard_host,
            {"--dashboard-host", "HOST", "address of the dashboard; any other than loopback requires --tls"});
  app.add_flag("--tls", options->tls,
               "encrypt all connections of the cluster; --tls-cert and TROUPE_TLS=1 imply it");
  add_certificate_options(app, options->certificates);
  app.add_option("--lifeline", options->lifeline, "descriptor of a pipe; the head exits when it closes")
      ->hide();
  app.add_flag("--keep-only-durable", options->keeps_only_durable, "forget all but durable actors")->hide();
  app.add_flag("--keep-nothing", options->keeps_nothing, "the state is removed with the head")->hide();
  app.add_option("--refuse-durable", options->durable_refusal, "why no durable state can be kept")->hide();
  set_help(app, {.notes = {"A Redis URL has one of these forms:", "redis://[:password@]host[:port][/db]",
                           "redis+sentinel://host[:port][,host[:port]...]/master",
                           "With rediss instead of redis, the connection uses TLS."},
                 .examples = {"troupe head", "troupe head --host 10.0.0.1 --port 7000"}});
  return [options] { return head(*options); };
}

}  // namespace troupe::tools
