// AgentState's workers: how they start, register and report, the session each has with the head, and what is
// told of their end.
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <thread>

#include "core/base/log.h"
#include "core/cluster/shared_service.h"
#include "core/control/kj_error.h"
#include "core/os/affinity.h"
#include "core/os/process.h"
#include "runtime/agent/agent_state.h"
#include "runtime/agent/machine.h"

namespace troupe {
namespace {

constexpr auto kAskAgain = 1 * kj::SECONDS;

std::string text(capnp::Text::Reader from) { return std::string(from.cStr(), from.size()); }

std::string short_name(std::string class_name) {
  auto colon = class_name.rfind(':');
  return colon == class_name.npos ? class_name : class_name.substr(colon + 1);
}

}  // namespace

// A worker that was there before: its session leads to the head of now.
void AgentState::open_session(WorkerProcess& worker) {
  KJ_IF_MAYBE (membership, membership_) {
    KJ_IF_MAYBE (client, worker.client) {
      auto request = membership->workerSessionRequest();
      request.setProcess(worker.process);
      request.setClient(*client);
      auto opened = request.send();
      worker.new_session(opened.getSession());
      auto refused = [this, alive = weak_from_this(), head = heads_lost_,
                      weak = worker.weak_from_this()](kj::Exception&& failure) {
        auto self = weak.lock();
        if (!alive.expired() && head == heads_lost_ && self) no_session(*self, error_of(failure));
      };
      loop_.spawn("opening a worker's session", opened.ignoreResult().catch_(kj::mv(refused)));
    }
  }
}

// A head that has lost the record of a worker gives what it holds to others.
void AgentState::no_session(WorkerProcess& worker, const Error& why) {
  if (why.kind == ErrorKind::not_found) {
    return worker.kill(
        Error(ErrorKind::actor_died,
              fmt::format("worker process {} was terminated: the head has no record of it", worker.process)));
  }
  // The head says so only when its store has confirmed it, which may be away.
  ask_again("retrying a worker's session request", [this, weak = worker.weak_from_this()] {
    auto self = weak.lock();
    if (self && !self->dying()) open_session(*self);
  });
}

// The same for one actor of a process that hosts others.
void AgentState::end_unknown_actors() {
  KJ_IF_MAYBE (membership, membership_) {
    std::vector<std::uint64_t> light;
    for (const auto& [actor, place] : actors_) {
      auto worker = workers_.find(place.process);
      if (worker != workers_.end() && worker->second->light) light.push_back(actor);
    }
    if (light.empty()) return;
    auto request = membership->unknownActorsRequest();
    auto asked = request.initAsked(static_cast<unsigned>(light.size()));
    for (unsigned i = 0; i < asked.size(); ++i) asked.set(i, light[i]);
    auto answered = [this, alive = weak_from_this(),
                     head = heads_lost_](capnp::Response<wire::Membership::UnknownActorsResults>&& answer) {
      if (alive.expired() || head != heads_lost_) return;
      std::vector<WorkerProcess::Placed> unknown;
      for (auto actor : answer.getUnknown()) {
        auto at = actors_.find(actor);
        if (at != actors_.end()) unknown.push_back({actor, at->second.incarnation});
      }
      if (unknown.empty()) return;
      log(Level::warning,
          fmt::format("terminating {} actors that the head has no record of, starting with {}",
                      unknown.size(), unknown.front().actor));
      loop_.spawn("terminating actors that the head has no record of", destroy(unknown));
    };
    auto failed = [this, alive = weak_from_this(), head = heads_lost_](kj::Exception&&) {
      if (alive.expired() || head != heads_lost_) return;
      ask_again("retrying the request for the node's actors", [this] { end_unknown_actors(); });
    };
    loop_.spawn("requesting the node's actors", request.send().then(kj::mv(answered), kj::mv(failed)));
  }
}

void AgentState::ask_again(const char* what, kj::Function<void()> ask) {
  loop_.spawn(what, loop_.timer().afterDelay(kAskAgain).then(
                        [this, alive = weak_from_this(), head = heads_lost_, ask = kj::mv(ask)]() mutable {
                          if (!alive.expired() && head == heads_lost_) ask();
                        }));
}

WorkerProcess& AgentState::worker_for(wire::Placement::Reader placement, Job& job) {
  auto& worker = workers_[placement.getProcess()];
  auto spec = placement.getSpec();
  bool shared = spec.getOptions().getShared() || spec.getOptions().hasDurability() ||
                is_shared_service(job.description().environment);
  if (worker) {
    worker->shared &= shared;
    worker->is_durable |= spec.getOptions().hasDurability();
    return *worker;
  }
  bool light = spec.getOptions().getIsolation() == wire::Isolation::LIGHT;
  std::string label = std::to_string(placement.getProcess()) + " ";
  std::string name = text(spec.getOptions().getName());
  label += light ? "light" : !name.empty() ? name : short_name(text(spec.getClassName()));
  std::replace(label.begin(), label.end(), '\n', ' ');
  worker = std::make_shared<WorkerProcess>(
      loop_, placement.getProcess(), job.description().id, light, std::move(label),
      [this](WorkerProcess& from, const WorkerProcess::Line& line) { this->line(from, line); },
      [this](WorkerProcess& gone, const Error& how) { worker_ended(gone, how); });
  worker->shared = shared;
  worker->limits_memory = find_variable(job.description().environment, "TROUPE_LIMIT_MEMORY") != "0";
  worker->is_durable = spec.getOptions().hasDurability();
  worker->threads = spec.getOptions().getThreads();
  if (worker->threads == 0 && find_variable(job.description().environment, "TROUPE_LIMIT_THREADS") == "1")
    worker->threads = 1;
  if (!light) {
    for (auto entry : spec.getOptions().getEnvironment()) worker->variables.push_back(text(entry));
    for (auto slot : placement.getGpus()) worker->gpus.push_back(slot);
    for (auto amount : spec.getOptions().getResources()) {
      if (amount.getName() == "gpu") worker->gpu_units = std::min(amount.getUnits(), Resources::kOne);
      if (amount.getName() == "cpu") worker->cpu_units = amount.getUnits();
    }
    auto cpus = (worker->cpu_units + Resources::kOne - 1) / Resources::kOne;
    if (spec.getOptions().getPinned())
      worker->cpus = cpus_.take(static_cast<std::size_t>(std::max<std::int64_t>(cpus, 1)),
                                options_.gpus.cpus_near(worker->gpus));
  }
  return *worker;
}

void AgentState::expect_registration(WorkerProcess& worker) {
  // Counted from the wish on, so it covers the zygote's patience and a queue of other workers before it.
  auto patience = 2 * options_.patience;
  loop_.spawn("waiting for a worker",
              loop_.timer().afterDelay(patience).then([agent = weak_from_this(),
                                                       weak = worker.weak_from_this(), patience] {
                auto self = weak.lock();
                auto state = agent.lock();
                if (!self || !state || self->over() || self->stage() == WorkerProcess::Stage::registered)
                  return;
                // Downloading the program has its own timeout.
                auto job = state->jobs_.find(self->job);
                if (job != state->jobs_.end() && job->second->time_since_staging() < patience / 2)
                  return state->expect_registration(*self);
                self->kill(Error(ErrorKind::unavailable, "worker process " + std::to_string(self->process) +
                                                             " did not register with its agent in " +
                                                             std::to_string(patience / kj::SECONDS) + " s"));
              }));
}

WorkerStart AgentState::parameters_of(const WorkerProcess& worker) const {
  WorkerStart start;
  start.process = worker.process;
  start.job = worker.job;
  start.node = node_;
  start.node_name = name_;
  start.host_id = host_id_;
  start.isolation = worker.light ? 1 : 0;
  start.lanes = worker.light
                    ? static_cast<int>(std::max<std::int64_t>(
                          1, std::min<std::int64_t>(std::thread::hardware_concurrency(),
                                                    options_.resources.units("cpu") / Resources::kOne)))
                    : 1;
  start.journals = journals_.folder();
  start.socket_dir = sockets_;
  start.tcp_host = options_.tcp_host;
  start.token_hex = options_.token.hex();
  // Libraries that compute with threads take as many as were asked for.
  start.threads = worker.threads;
  if (worker.cpu_units > 0)
    start.threads = static_cast<int>(std::max<std::int64_t>(1, worker.cpu_units / Resources::kOne));
  start.cpus = cpu_list(worker.cpus);
  // Linux allocates memory on the NUMA node of the thread that first uses it.
  std::vector<int> near = options_.gpus.cpus_near(worker.gpus);
  if (worker.cpus.empty() && std::ssize(near) >= start.threads) start.cpus = cpu_list(near);
  // On a node with GPUs a worker sees its own slots only.
  if (options_.resources.units("gpu") > 0) {
    start.set_devices = true;
    start.devices = devices_of(worker.gpus, std::getenv("CUDA_VISIBLE_DEVICES"));
    start.gpu_units = worker.gpu_units;
  }
  return start;
}

void AgentState::register_worker(std::uint64_t process, wire::Worker::Client worker,
                                 wire::JobClient::Client client, std::uint64_t fingerprint,
                                 std::uint64_t& job) {
  auto at = workers_.find(process);
  if (at == workers_.end() || at->second->dying() ||
      at->second->stage() == WorkerProcess::Stage::registered) {
    kj::throwFatalException(kj_exception(Error(ErrorKind::unavailable, "this worker is no longer expected")));
  }
  auto self = at->second;
  const auto& description = jobs_[self->job]->description();
  if (fingerprint != description.fingerprint && !self->shared) {
    std::error_code unknown;
    auto here =
        std::filesystem::read_symlink("/proc/" + std::to_string(self->pid()) + "/exe", unknown).string();
    if (here.empty()) here = description.executable;
    Error error(ErrorKind::mismatch,
                fmt::format("{} on node {} is a different build from the driver's {} of job {}: restart the "
                            "driver, because its program was replaced while it was running; actors of "
                            "shared classes, including durable actors, can run in any build",
                            here, name_, description.executable, self->job));
    self->kill(error);
    kj::throwFatalException(kj_exception(error));
  }
  if (stopping_)
    kj::throwFatalException(kj_exception(Error(ErrorKind::unavailable, "the node is shutting down")));
  job = self->job;
  self->client = kj::mv(client);
  // Placements and its session leave after the answer to this call.
  loop_.spawn("registering a worker",
              kj::evalLast([this, alive = weak_from_this(), self, worker = kj::mv(worker)]() mutable {
                if (alive.expired() || self->over()) return;
                self->registered(kj::mv(worker));
                open_session(*self);
              }));
}

void AgentState::tell_alive(std::uint64_t actor, const ActorPlace& place) {
  auto worker = workers_.find(place.process);
  if (!place.lane || worker == workers_.end() || !worker->second->endpoint) return;
  events_.actor_alive(actor, place.incarnation,
                      worker->second->endpoint->getRoot<wire::Endpoint>().asReader(), *place.lane);
}

void AgentState::worker_report(std::uint64_t process, capnp::List<wire::NodeEvent>::Reader events) {
  auto at = workers_.find(process);
  if (at == workers_.end()) return;
  auto worker = at->second;
  auto job = jobs_.find(worker->job);
  bool is_trusted = job != jobs_.end() && !job->second->description().owner;
  for (auto event : events) {
    if (!is_trusted && !may_report(*worker, event)) continue;
    events_.forward(event);
    bool failed = event.which() == wire::NodeEvent::ACTOR_FAILED;
    if (!failed && event.which() != wire::NodeEvent::ACTOR_ALIVE) continue;
    auto of = failed ? event.getActorFailed().getOf() : event.getActorAlive().getOf();
    auto known = actors_.find(of.getActor());
    if (known == actors_.end() || known->second.incarnation != of.getIncarnation()) continue;
    if (!failed) {
      auto endpoint = event.getActorAlive().getEndpoint();
      known->second.lane = endpoint.getLane();
      worker->keep(endpoint);
      continue;
    }
    if (!worker->light) {
      // It stays until its process, which has nothing left to do, is gone with what it holds.
      known->second.lane.reset();
      worker->kill(read_failure(event.getActorFailed().getFailure()));
      continue;
    }
    remember_end(of.getActor(), of.getIncarnation());
    actors_.erase(known);
    worker->actors.erase(of.getActor());
  }
}

void AgentState::worker_ended(WorkerProcess& worker, const Error& how) {
  auto keep = worker.shared_from_this();
  for (const auto& [actor, hosted] : worker.actors) {
    auto at = actors_.find(actor);
    if (at == actors_.end() || at->second.process != worker.process) continue;
    remember_end(actor, hosted.incarnation);
    actors_.erase(at);
  }
  cpus_.give_back(worker.cpus);
  workers_.erase(worker.process);
  confine_job(worker.job);
  // A worker that was killed could not remove it itself.
  std::error_code ignored;
  std::filesystem::remove(sockets_ + "/w" + std::to_string(worker.process), ignored);
  Error error = how;
  error.node = {node_};
  ended_processes_[worker.process] = events_.next_report();
  events_.process_ended(worker.process, error, worker.is_refused);
}

}  // namespace troupe
