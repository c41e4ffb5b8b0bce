#include "runtime/agent/node_agent.h"

#include <fmt/core.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>

#include "core/base/fault_point.h"
#include "core/base/log.h"
#include "core/config/host_id.h"
#include "core/control/kj_error.h"
#include "core/control/periods.h"
#include "core/control/release_wire.h"
#include "core/os/memory_meter.h"
#include "core/os/memory_use.h"
#include "core/os/process.h"
#include "core/os/process_tree.h"
#include "runtime/agent/agent_state.h"
#include "runtime/agent/node_health.h"
#include "runtime/agent/node_reports.h"
#include "runtime/agent/servants.h"
#include "runtime/agent/tasks/task_host.h"
#include "runtime/agent/zygote_starter.h"
#include "runtime/objects/object_service.h"
#include "runtime/objects/transfer/transfer.h"

namespace troupe {
namespace {

constexpr int kMostBeats = 20;
// A process that hangs in a driver or a file system cannot be ended.
constexpr auto kEndPatience = 30 * kj::SECONDS;

FaultPoint beat_lost("agent.heartbeat.lose_request");

void write_info(wire::NodeInfo::Builder to, const NodeAgent::Options& options, const std::string& name) {
  to.setName(name.c_str());
  to.setHostId(options.host_id.c_str());
  to.setPid(options.pid);
  write_current_release(to.initRelease());
  to.setAddress(options.tcp_host.c_str());
  to.setExpiresUnixMs(options.expires_unix_ms);
  to.setSupportsUsers(true);
  to.setChangesTasks(true);
  to.setSignalsSteps(true);
  to.setPrice(options.price);
  to.setIsolationProblem(options.isolation_problem.c_str());
  if (!options.gpus.distances.empty())
    to.setGpuDistances({options.gpus.distances.data(), options.gpus.distances.size()});
  const auto& amounts = options.resources.all();
  auto list = to.initResources(static_cast<unsigned>(amounts.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    list[i].setName(amounts[i].first.c_str());
    list[i].setUnits(amounts[i].second);
  }
}

// Without waiting for any of it: something hangs.
void kill_what_is_left(const std::vector<pid_t>& keep) {
  for (pid_t pid : children_of_this_process()) {
    if (std::find(keep.begin(), keep.end(), pid) == keep.end()) ::kill(pid, SIGKILL);
  }
}

NodeAgent::Options completed(ControlLoop& loop, NodeAgent::Options options) {
  if (options.host_id.empty()) options.host_id = host_id();
  if (options.pid == 0) options.pid = ::getpid();
  if (!options.starter) options.starter = zygotes(loop);
  if (!options.memory.machine) {
    auto meter = std::make_shared<MemoryMeter>();
    options.memory = {machine_memory, [meter](pid_t pid) { return meter->measure(process_tree(pid)); }};
  }
  return options;
}

telemetry::Reporter::Head head_for_reports(kj::Maybe<wire::Membership::Client>& membership,
                                           std::uint64_t connection) {
  return {membership.map([](auto& client) -> capnp::Capability::Client { return client; }), connection};
}

}  // namespace

NodeAgent::NodeAgent(ControlLoop& loop, Options options)
    : NodeAgent(static_cast<Executor&>(loop), completed(loop, std::move(options))) {
  control_ = &loop;
}

NodeAgent::NodeAgent(Executor& loop, Options options)
    : loop_(loop),
      state_(std::make_shared<AgentState>(loop, std::move(options))),
      watch_(loop, state_->options().reconnect,
             [this](kj::Own<RpcConnection> head) { move_to(kj::mv(head)); }),
      ended_(nullptr) {
  auto paf = kj::newPromiseAndFulfiller<void>();
  tell_ended_ = kj::mv(paf.fulfiller);
  ended_ = kj::mv(paf.promise);
}

NodeAgent::~NodeAgent() noexcept(false) {
  alive_ = nullptr;
  state_->set_tasks(nullptr);
  health_ = nullptr;
  reports_ = nullptr;
  objects_ = nullptr;
  membership_ = nullptr;
  joining_ = nullptr;
  head_ = nullptr;
}

Result<void> NodeAgent::start_objects() {
  const Options& options = state_->options();
  if (control_ == nullptr || options.object_memory == 0 || objects_) return {};
  ObjectServiceOptions store(options.token);
  store.memory = options.object_memory;
  store.disk = options.object_disk;
  store.folder = options.state + "/objects";
  store.socket = state_->sockets() + "/objects";
  store.host = options.tcp_host;
  store.name = options.name;
  store.users_socket = state_->users_sockets() + "/objects";
  store.users_folder = options.state + "/user-objects";
  store.runs_job = [this](const std::string& claim) { return state_->runs_job_with(claim); };
  if (!store.host.empty()) {
    store.puller = [loop = control_, token = options.token, host = store.host](ObjectHost& of) {
      return Transfer::create(*loop, of, token, host);
    };
  }
  auto made = std::make_unique<ObjectService>(*control_, std::move(store));
  if (auto started = made->start(); !started) return started.error();
  objects_ = std::move(made);
  return {};
}

Result<void> NodeAgent::start_tasks() {
  using node_tasks::DirectoryUse;
  const Options& options = state_->options();
  if (control_ == nullptr || options.tasks.empty() || state_->tasks() != nullptr) return {};
  DirectoryUse shared = options.name.empty() ? DirectoryUse::unnamed : DirectoryUse::named;
  auto store = node_tasks::TaskStore::open(
      options.tasks, options.tasks_have_siblings ? shared : DirectoryUse::exclusive, options.kept_task_logs);
  if (!store) return store.error();
  node_tasks::TaskHost::Options host{
      options.tcp_host,          options.token, options.resources.units("gpu") > 0,
      [this] { return name(); }, options.head,  state_->users_directory()};
  host.on_start_failure = [this](const std::string& reason) {
    if (health_) health_->report_start_failure(reason);
  };
  state_->set_tasks(std::make_unique<node_tasks::TaskHost>(*control_, std::move(*store), std::move(host),
                                                           state_->cpu_slots(), options.gpus));
  return {};
}

kj::Promise<void> NodeAgent::join(kj::Own<RpcConnection> connection) {
  if (auto ready = state_->prepare(); !ready) return kj_exception(ready.error());
  if (auto ready = start_objects(); !ready) return kj_exception(ready.error());
  if (auto ready = start_tasks(); !ready) return kj_exception(ready.error());
  if (state_->options().reaps_orphans) become_subreaper();
  // The GPUs are monitored before the head can place work on them.
  if (state_->options().reports && !health_)
    health_ = std::make_unique<NodeHealth>(loop_, state_->options(),
                                           [this] { return head_for_reports(membership_, connection_); });
  auto join = [this, connection = kj::mv(connection)]() mutable {
    return enter(kj::mv(connection)).then([this] {
      loop_.spawn("heartbeat", beat());
      start_reports();
    });
  };
  return health_ ? health_->await_first_checks().then(kj::mv(join)) : join();
}

void NodeAgent::start_reports() {
  if (!state_->options().reports || finishing_) return;
  reports_ = std::make_unique<NodeReports>(loop_, *state_, objects_.get(),
                                           [this] { return head_for_reports(membership_, connection_); });
}

bool NodeAgent::drop_chosen_name() { return state_->drop_chosen_name(); }

kj::Promise<void> NodeAgent::enter(kj::Own<RpcConnection> connection) {
  state_->head_lost();  // what a join that failed may have brought
  std::uint64_t number = ++connection_;
  auto lost = connection->on_disconnect();
  auto& to_head = *connection;
  head_ = kj::mv(connection);
  std::weak_ptr<int> alive = alive_;
  loop_.spawn("watching the head", lost.then([this, alive, number] {
    // A first join fails, and who asked for it tries again.
    if (alive.expired() || number != connection_ || !has_joined_) return;
    head_lost(Error(ErrorKind::unavailable, "the connection to the head was closed"), false);
  }));
  auto bootstrap = to_head.bootstrap().castAs<wire::Head>();
  auto request = bootstrap.joinRequest();
  write_info(request.initInfo(), state_->options(), state_->name());
  if (objects_) {
    request.getInfo().setObjectsPath(objects_->path().c_str());
    request.getInfo().setObjectsPort(objects_->port());
    request.getInfo().setUsersObjectsPath((state_->users_sockets() + "/objects").c_str());
  }
  if (health_) request.getInfo().setIsUnchecked(health_->begin_join());
  request.setWas(state_->node());
  auto jobs = state_->job_ids();
  auto list = request.initJobs(static_cast<unsigned>(jobs.size()));
  for (unsigned i = 0; i < list.size(); ++i) list.set(i, jobs[i]);
  if (auto* tasks = state_->tasks()) {
    request.getInfo().setRunsJobs(true);
    auto ids = tasks->reporter().tasks();
    auto keys = request.initTasks(static_cast<unsigned>(ids.size()));
    for (unsigned i = 0; i < keys.size(); ++i) ids[i].write(keys[i]);
  }
  request.setAgent(
      kj::heap<AgentServant>(state_, state_->heads_lost(), [this, alive](const std::string& reason) {
        if (alive.expired()) return;
        give_up_head();
        stop(reason);
      }));
  joining_ = bootstrap;
  auto over = [this, alive, number] {
    if (alive.expired() || number != connection_) return false;
    joining_ = nullptr;
    watch_.left();  // what it was asked while it joined
    return true;
  };
  auto checked = request.send().then([](capnp::Response<wire::Head::JoinResults>&& result) {
    require_compatible({"the head"}, result.getRelease(), {"this node"});
    return kj::mv(result);
  });
  return checked.then(
      [this, over](capnp::Response<wire::Head::JoinResults>&& result) -> kj::Promise<void> {
        if (!over()) return kj::READY_NOW;
        return entered(result.getNode(), result.getName().cStr(), result.getMembership());
      },
      [over](kj::Exception&& failure) -> kj::Promise<void> {
        over();
        return kj::mv(failure);
      });
}

// The head's commands, which may have come already, wait in the servants until the node is named.
kj::Promise<void> NodeAgent::entered(std::uint64_t node, std::string name,
                                     wire::Membership::Client membership) {
  std::uint64_t number = connection_;
  kj::Promise<void> ready = kj::READY_NOW;
  membership_ = membership;  // heartbeats begin: what is to be ended first may take its time
  beats_ = 0;
  beat_interval_ = kHeartbeat;
  if (state_->node() != 0 && state_->node() != node) {
    ready = end_what_was_lost("the head has declared this node lost")
                .then([this, alive = std::weak_ptr<int>(alive_)] {
                  if (!alive.expired() && !finishing_) state_->forget_workers();
                });
  } else {
    // A job that is ordered anew must find its place empty; one that stays is refused.
    ready = in_time(state_->finish_endings()).ignoreResult();
  }
  return ready.then([this, alive = std::weak_ptr<int>(alive_), number, node, name = std::move(name),
                     membership = kj::mv(membership)]() mutable {
    if (alive.expired() || number != connection_ || finishing_) return;
    has_joined_ = true;
    if (connection_ > 1) log(Level::info, fmt::format("rejoined the cluster as {}", name));
    if (objects_) {
      objects_->named({node}, name);
      objects_->joined(membership);
    }
    state_->named(node, std::move(name));
    state_->joined(kj::mv(membership));
  });
}

void NodeAgent::leave_head() {
  ++connection_;
  watch_.left();
  state_->head_lost();
  if (objects_) objects_->head_lost();
  // A turn later: this may run on behalf of the connection that is dropped here.
  loop_.spawn("disconnecting from the head",
              kj::evalLast([head = kj::mv(head_), membership = kj::mv(membership_),
                            joining = kj::mv(joining_)]() mutable {
                membership = nullptr;
                joining = nullptr;
                head = nullptr;
              }));
  head_ = nullptr;
  membership_ = nullptr;
  joining_ = nullptr;
}

void NodeAgent::move_to(kj::Own<RpcConnection> head) {
  if (finishing_) return;
  leave_head();
  std::weak_ptr<int> alive = alive_;
  std::uint64_t search = ++search_;
  auto until = loop_.timer().now() + state_->options().head_patience;
  loop_.spawn("joining another head",
              enter(kj::mv(head)).catch_([this, alive, search, until](kj::Exception&& failure) {
                if (!alive.expired() && search == search_) look_for_head(error_of(failure), until);
              }));
}

void NodeAgent::head_lost(const Error& why, bool fenced) {
  if (is_ending_) return;
  leave_head();
  if (finishing_ || !state_->options().reconnect) {
    // Their actors run elsewhere by now, so the workers cannot wait for the tasks' grace periods.
    if (fenced && state_->tasks() != nullptr)
      loop_.spawn("stopping the workers of a lost node", state_->end_workers(why.message));
    return finish(kj_exception(why), "the head is unreachable");
  }
  log(Level::warning, fmt::format("{}; trying to reconnect", why.message));
  refusal_.clear();
  auto until = loop_.timer().now() + state_->options().head_patience;
  if (!fenced) return look_for_head(why, until);
  std::weak_ptr<int> alive = alive_;
  loop_.spawn("stopping the workers of a lost node",
              end_what_was_lost(why.message).then([this, alive, why, until] {
                if (!alive.expired()) look_for_head(why, until);
              }));
}

kj::Promise<bool> NodeAgent::in_time(kj::Promise<void> ending) {
  return ending.then([] { return true; }).exclusiveJoin(loop_.timer().afterDelay(kEndPatience).then([] {
    return false;
  }));
}

// Others were given the place of these processes. Where one stays, its node must take nothing new.
kj::Promise<void> NodeAgent::end_what_was_lost(const std::string& reason) {
  return in_time(state_->end_workers(reason)).then([this, alive = std::weak_ptr<int>(alive_)](bool ended) {
    if (ended || alive.expired()) return;
    Error why(ErrorKind::internal, fmt::format("processes on this node did not exit within {} s and may "
                                               "still hold its GPUs; kill them, then restart the node",
                                               kEndPatience / kj::SECONDS));
    log(Level::error, why.message);
    finish(kj_exception(why), why.message);
  });
}

void NodeAgent::look_for_head(const Error& why, kj::TimePoint until) {
  if (finishing_) return;
  std::uint64_t search = ++search_;  // what an earlier one still brings is of no interest
  std::weak_ptr<int> alive = alive_;
  // Running jobs continue for as long as the head is away, so the timeout counts from the end of the last
  // one.
  if (state_->tasks() != nullptr && state_->tasks()->has_running())
    until = loop_.timer().now() + std::max(state_->options().head_patience, 2 * kRetry);
  if (loop_.timer().now() >= until) {
    return finish(kj_exception(Error(why.kind, fmt::format("{}, and reconnecting timed out", why.message))),
                  "the head is unreachable");
  }
  auto attempt = state_->options().reconnect().then(
      [this, alive, search](kj::Own<RpcConnection> head) -> kj::Promise<void> {
        if (alive.expired() || finishing_ || search != search_) return kj::READY_NOW;
        return enter(kj::mv(head));
      });
  loop_.spawn("rejoining the cluster",
              attempt.catch_([this, alive, why, until, search](kj::Exception&& failure) -> kj::Promise<void> {
                Error error = error_of(failure);
                if (!alive.expired() && error.kind == ErrorKind::unauthenticated &&
                    std::exchange(refusal_, error.message) != error.message)
                  log(Level::warning, "cannot reconnect: " + error.message);
                if (!alive.expired() && error.kind == ErrorKind::mismatch)
                  finish(kj::mv(failure), "the head is of an incompatible release");
                return loop_.timer().afterDelay(kRetry).then([this, alive, why, until, search] {
                  if (!alive.expired() && search == search_) look_for_head(why, until);
                });
              }));
}

kj::Promise<void> NodeAgent::beat() {
  std::weak_ptr<int> alive = alive_;
  return after_period(loop_.timer(), beat_interval_).then([this, alive]() -> kj::Promise<void> {
    if (alive.expired() || is_ending_) return kj::READY_NOW;
    // It may hang before it has answered the join.
    KJ_IF_MAYBE (head, joining_) watch_.ask(*head);
    KJ_IF_MAYBE (membership, membership_) {
      if (beats_ >= kMostBeats) {
        watch_.asked();
      } else if (!beat_lost.fires()) {
        ++beats_;
        watch_.asked();
        std::uint64_t number = connection_;
        auto answered = [this, alive, number](bool sure, std::uint64_t head) {
          if (alive.expired() || number != connection_) return;
          --beats_;
          watch_.answered(sure, head);
        };
        auto refused = [this, alive, answered, number](kj::Exception&& failure) {
          answered(true, 0);
          // Declared lost, its actors run elsewhere by now: nothing may go on here.
          if (!alive.expired() && number == connection_ && error_of(failure).kind == ErrorKind::not_found) {
            head_lost(Error(ErrorKind::unavailable, "the head has declared this node lost"), true);
          }
        };
        loop_.spawn(
            "heartbeat",
            last_beat_.send(membership->heartbeatRequest())
                .then(
                    [this, alive, answered](capnp::Response<wire::Membership::HeartbeatResults> result) {
                      if (alive.expired()) return;
                      beat_interval_ = std::max(kHeartbeat, result.getIntervalMs() * kj::MILLISECONDS);
                      answered(result.getSure(), result.getHead());
                      last_beat_.keep(kj::mv(result));
                    },
                    kj::mv(refused)));
      }
    }
    return beat();
  });
}

void NodeAgent::stop(const std::string& reason) { finish(nullptr, reason); }

void NodeAgent::kill_tasks() {
  if (auto* tasks = state_->tasks()) tasks->kill_all();
}

void NodeAgent::stop_without_tasks(const std::string& reason) {
  is_stopping_ = true;
  if (auto* tasks = state_->tasks()) tasks->detach();
  end_processes(nullptr, reason);
}

kj::Promise<void> NodeAgent::stop_adopted_tasks() {
  if (std::exchange(is_stopping_, true) || !start_tasks() || state_->tasks() == nullptr) return kj::READY_NOW;
  give_up_head();
  leave_head();
  return state_->tasks()->shut_down(state_->options().max_shutdown_grace);
}

void NodeAgent::leave(std::chrono::milliseconds notice, const std::string& reason) {
  KJ_IF_MAYBE (membership, membership_) {
    auto request = membership->leaveRequest();
    request.setNoticeMs(notice.count());
    auto left = request.send().ignoreResult().catch_([](kj::Exception&&) {});  // without a head: at once
    loop_.spawn("leaving the cluster", left.then([this, reason, alive = std::weak_ptr<int>(alive_)] {
      if (!alive.expired()) stop(reason);
    }));
    return;
  }
  stop(reason);
}

void NodeAgent::finish(kj::Maybe<kj::Exception> failure, const std::string& reason) {
  if (failure != nullptr) give_up_head();
  if (std::exchange(is_stopping_, true)) return;
  auto* tasks = state_->tasks();
  if (tasks == nullptr) return end_processes(kj::mv(failure), reason);
  auto stopped = tasks->shut_down(state_->options().max_shutdown_grace).catch_([](kj::Exception&&) {});
  loop_.spawn("stopping the node's jobs", stopped.then([this, failure = kj::mv(failure), reason,
                                                        alive = std::weak_ptr<int>(alive_)]() mutable {
    if (!alive.expired()) end_processes(kj::mv(failure), reason);
  }));
}

// The results of tasks then stay on disk, and the next agent reports them.
void NodeAgent::give_up_head() {
  finishing_ = true;
  if (auto* tasks = state_->tasks()) tasks->reporter().disconnect();
}

void NodeAgent::end_processes(kj::Maybe<kj::Exception> failure, const std::string& reason) {
  if (std::exchange(is_ending_, true)) return;
  give_up_head();
  auto state = state_;
  auto told = reports_ && failure == nullptr ? reports_->report_shutdown() : kj::Promise<void>(kj::READY_NOW);
  auto ended = in_time(state->end_all(reason).then([told = kj::mv(told)]() mutable { return kj::mv(told); }));
  loop_.spawn("shutting down the node", ended.then([this, failure = kj::mv(failure),
                                                    alive = std::weak_ptr<int>(alive_)](bool all) mutable {
    if (alive.expired()) return;
    if (!all && state_->options().reaps_orphans) kill_what_is_left(state_->surviving_processes());
    // A turn later: this may run on behalf of the connection that is dropped here.
    loop_.post([this, alive] {
      if (alive.expired()) return;
      reports_ = nullptr;
      objects_ = nullptr;
      membership_ = nullptr;
      joining_ = nullptr;
      head_ = nullptr;
    });
    KJ_IF_MAYBE (exception, failure)
      tell_ended_->reject(kj::mv(*exception));
    else
      tell_ended_->fulfill();
  }));
}

std::uint64_t NodeAgent::node() const { return state_->node(); }
const std::string& NodeAgent::name() const { return state_->name(); }

}  // namespace troupe
