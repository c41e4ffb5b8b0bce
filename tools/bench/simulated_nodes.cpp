// Acts as many nodes, each with its own connection to the head, for tools/bench/cluster. The nodes send what
// an idle agent sends, rejoin as it does, and report every actor as alive without starting a process. Usage:
// troupe-bench-nodes COUNT
//
// It prints "joined" when all nodes have joined, and then answers each line of its input with one line:
//
//   spawn N     spawns N detached actors, and answers when all are placed
//   silence N   stops the heartbeats of N nodes, and answers when their actors are placed again
//   lost        waits until all other nodes are connected, and tells how often one of them was declared lost
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <iostream>
#include <list>
#include <set>
#include <thread>

#include "core/base/ids.h"
#include "core/base/resources.h"
#include "core/config/head_connection.h"
#include "core/control/kj_error.h"
#include "core/control/release_wire.h"
#include "core/os/open_files.h"
#include "core/protocol/jobs.capnp.h"
#include "core/telemetry/wire.h"
#include "runtime/agent/node_agent.h"

namespace troupe::bench {
namespace {

constexpr const char* kSlot = "simulated";  // A resource that keeps these actors off real nodes.
constexpr auto kReportInterval = 2 * kj::SECONDS;
constexpr int kGpus = 8;

void write_amounts(capnp::List<wire::Amount>::Builder to,
                   std::initializer_list<std::pair<const char*, int>> amounts) {
  unsigned next = 0;
  for (const auto& [name, amount] : amounts) {
    to[next].setName(name);
    to[next++].setUnits(amount * Resources::kOne);
  }
}

class SimulatedNode {
 public:
  SimulatedNode(ControlLoop& loop, int index)
      : loop_(loop), index_(index), name_(fmt::format("simulated-{}", index)) {
    // The heartbeats of real nodes are not in step.
    running_ = loop.timer()
                   .afterDelay(index % 1000 * kj::MILLISECONDS)
                   .then([this] { return run(); })
                   .eagerlyEvaluate(nullptr);
  }

  bool is_connected() const { return membership_ != nullptr; }
  bool is_silent() const { return is_silent_; }
  std::size_t actors() const { return is_silent_ ? 0 : actors_.size(); }
  int losses() const { return losses_; }
  void fall_silent() {
    is_silent_ = true;
    running_ = nullptr;
  }

 private:
  class Agent;

  kj::Promise<void> run() {
    auto session = find_head(loop_, std::nullopt).then([this](kj::Own<RpcConnection> head) {
      head_ = kj::mv(head);
      return join().exclusiveJoin(head_->on_disconnect());
    });
    return session.catch_([](kj::Exception&&) {})
        .then([this] {
          membership_ = nullptr;
          return loop_.timer().afterDelay(NodeAgent::kRetry);
        })
        .then([this] { return run(); });
  }

  kj::Promise<void> join();

  kj::Promise<void> beat(wire::Membership::Client membership) {
    auto next = loop_.timer().afterDelay(beat_interval_);
    if (loop_.timer().now() >= next_report_) report_usage(membership);
    return membership.heartbeatRequest()
        .send()
        .then([this,
               next = kj::mv(next)](capnp::Response<wire::Membership::HeartbeatResults>&& result) mutable {
          beat_interval_ = std::max(NodeAgent::kHeartbeat, result.getIntervalMs() * kj::MILLISECONDS);
          return kj::mv(next);
        })
        .then([this, membership]() mutable { return beat(kj::mv(membership)); });
  }

  // Only the gauges that have changed are sent, which these always have.
  void report_usage(wire::Membership::Client membership) {
    next_report_ = loop_.timer().now() + kReportInterval;
    telemetry::Report report;
    auto add = [&](const char* name, const std::string& labels) {
      report.samples.push_back(
          {.kind = telemetry::Kind::gauge, .name = name, .labels = labels, .help = "Simulated.", .value = 1});
    };
    for (const char* name :
         {"troupe_node_cpu_ratio", "troupe_node_memory_used_bytes", "troupe_node_disk_free_bytes"})
      add(name, fmt::format("node=\"{}\"", name_));
    for (int gpu = 0; gpu < kGpus; ++gpu)
      add("troupe_gpu_idle_seconds", fmt::format("gpu=\"{}\",node=\"{}\"", gpu, name_));
    auto request = membership.castAs<wire::Observed>().observeRequest();
    telemetry::write_report(request.initReport(), report);
    loop_.spawn("reporting usage", request.send().ignoreResult());
  }

  void place(capnp::List<wire::Placement>::Reader placements) {
    if (is_silent_) return;
    KJ_IF_MAYBE (membership, membership_) {
      auto request = membership->reportRequest();
      auto events = request.initEvents(placements.size());
      for (unsigned i = 0; i < events.size(); ++i) {
        actors_.insert(placements[i].getSpec().getActor());
        auto alive = events[i].initActorAlive();
        alive.getOf().setActor(placements[i].getSpec().getActor());
        alive.getOf().setIncarnation(placements[i].getIncarnation());
        alive.initEndpoint().setProcess(placements[i].getProcess());
        alive.getEndpoint().setNode(id_);
        alive.getEndpoint().setHostId(name_.c_str());
      }
      loop_.spawn("reporting actors", request.send().ignoreResult());
    }
  }

  ControlLoop& loop_;
  const int index_;
  const std::string name_;
  std::uint64_t id_ = 0;
  std::set<std::uint64_t> actors_, jobs_;
  int losses_ = 0;
  bool is_silent_ = false;
  kj::Duration beat_interval_ = NodeAgent::kHeartbeat;
  kj::TimePoint next_report_ = kj::origin<kj::TimePoint>();
  kj::Own<RpcConnection> head_;
  kj::Maybe<wire::Membership::Client> membership_;
  kj::Promise<void> running_{nullptr};
};

// The head's commands may overtake its answer to the join.
class SimulatedNode::Agent final : public wire::Agent::Server {
 public:
  Agent(SimulatedNode& node, kj::Promise<void> joined) : node_(node), joined_(joined.fork()) {}

  kj::Promise<void> startJob(StartJobContext context) override {
    node_.jobs_.insert(context.getParams().getInfo().getJob());
    return kj::READY_NOW;
  }
  kj::Promise<void> place(PlaceContext context) override {
    return joined_.addBranch().then(
        [this, context]() mutable { node_.place(context.getParams().getPlacements()); });
  }
  kj::Promise<void> destroy(DestroyContext context) override {
    for (auto actor : context.getParams().getActors()) node_.actors_.erase(actor.getActor());
    return kj::READY_NOW;
  }
  kj::Promise<void> endJob(EndJobContext context) override {
    node_.jobs_.erase(context.getParams().getJob());
    return kj::READY_NOW;
  }

 private:
  SimulatedNode& node_;
  kj::ForkedPromise<void> joined_;
};

kj::Promise<void> SimulatedNode::join() {
  auto request = head_->bootstrap().castAs<wire::Head>().joinRequest();
  auto info = request.initInfo();
  info.setName(name_.c_str());
  info.setHostId(name_.c_str());
  info.setPid(index_ + 1);
  write_current_release(info.initRelease());
  write_amounts(info.initResources(3), {{"cpu", 128}, {"gpu", kGpus}, {kSlot, 128}});
  request.setWas(id_);
  std::vector<std::uint64_t> jobs(jobs_.begin(), jobs_.end());
  request.setJobs(kj::arrayPtr(std::as_const(jobs).data(), jobs.size()));
  auto joined = kj::newPromiseAndFulfiller<void>();
  request.setAgent(kj::heap<Agent>(*this, kj::mv(joined.promise)));
  return request.send().then(
      [this, done = kj::mv(joined.fulfiller)](capnp::Response<wire::Head::JoinResults>&& result) mutable {
        if (id_ != 0 && id_ != result.getNode()) {
          ++losses_;
          actors_.clear();
        }
        id_ = result.getNode();
        membership_ = result.getMembership();
        done->fulfill();
        return beat(result.getMembership());
      });
}

class SimulatedCluster {
 public:
  SimulatedCluster(ControlLoop& loop, int count) : loop_(loop) {
    for (int i = 0; i < count; ++i) nodes_.emplace_back(loop, i);
  }

  kj::Promise<std::string> run(const std::string& command, std::size_t count) {
    if (command == "spawn")
      return spawn(count).then([this] { return until_settled(); }).then([] { return std::string("placed"); });
    if (command == "silence") {
      std::for_each_n(nodes_.begin(), std::min(count, nodes_.size()),
                      [](SimulatedNode& node) { node.fall_silent(); });
      return until_settled().then([] { return std::string("placed"); });
    }
    return until_settled().then([this] {
      int losses = 0;
      for (const SimulatedNode& node : nodes_) losses += node.losses();
      return fmt::format("lost {}", losses);
    });
  }

  kj::Promise<void> until_settled() {
    std::size_t placed = 0;
    for (const SimulatedNode& node : nodes_) placed += node.actors();
    auto is_missing = [](const SimulatedNode& node) { return !node.is_connected() && !node.is_silent(); };
    if (placed >= actors_ && std::ranges::none_of(nodes_, is_missing)) return kj::READY_NOW;
    return loop_.timer().afterDelay(20 * kj::MILLISECONDS).then([this] { return until_settled(); });
  }

 private:
  class Driver final : public wire::JobClient::Server {
    kj::Promise<void> changed(ChangedContext) override { return kj::READY_NOW; }
  };

  kj::Promise<void> spawn(std::size_t count) {
    actors_ += count;
    return find_head(loop_, std::nullopt).then([count](kj::Own<RpcConnection> head) {
      auto request = head->bootstrap().castAs<wire::Head>().openJobRequest();
      request.initInfo().setName("simulated");
      write_current_release(request.getInfo().initRelease());
      request.setClient(kj::heap<Driver>());
      auto spawned = request.send().then([count](capnp::Response<wire::Head::OpenJobResults>&& job) {
        return spawn_from(job.getSession(), ProcessId{job.getProcess()}, count);
      });
      return spawned.attach(kj::mv(head));
    });
  }

  static kj::Promise<void> spawn_from(wire::Session::Client session, ProcessId process, std::size_t left) {
    if (left == 0) return kj::READY_NOW;
    auto request = session.spawnRequest();
    for (auto actor : request.initActors(static_cast<unsigned>(std::min<std::size_t>(left, 1000)))) {
      actor.setActor(actor_of(process, left).value);
      actor.setClassName("Simulated");
      auto options = actor.initOptions();
      options.setName(fmt::format("actor-{}-{}", process.value, left--).c_str());
      options.setDetached(true);
      options.setMaxRestarts(-1);
      write_amounts(options.initResources(2), {{"cpu", 1}, {kSlot, 1}});
    }
    return request.send().then(
        [session, process, left](capnp::Response<wire::Session::SpawnResults>&& result) mutable {
          for (auto one : result.getSpawned()) {
            if (one.hasFailure()) kj::throwFatalException(kj_exception(read_failure(one.getFailure())));
          }
          return spawn_from(kj::mv(session), process, left);
        });
  }

  ControlLoop& loop_;
  std::list<SimulatedNode> nodes_;
  std::size_t actors_ = 0;
};

void answer(const std::string& line) {
  std::puts(line.c_str());
  std::fflush(stdout);
}

[[noreturn]] void fail(const std::string& why) {
  std::fprintf(stderr, "troupe-bench-nodes: %s\n", why.c_str());
  ::_exit(1);
}

}  // namespace
}  // namespace troupe::bench

int main(int argc, char** argv) {
  using namespace troupe;
  using namespace troupe::bench;
  if (argc != 2) fail("expected the number of nodes");
  if (auto location = find_cluster(); !location) fail(location.error().message);
  allow_many_open_files();
  ControlLoop loop;
  SimulatedCluster cluster(loop, std::stoi(argv[1]));
  loop.spawn("joining", cluster.until_settled().then([] { answer("joined"); }));
  std::thread input([&] {
    for (std::string command; std::cin >> command;) {
      std::size_t count = 0;
      if (command != "lost") std::cin >> count;
      loop.post([&, command, count] {
        loop.spawn("running a command",
                   cluster.run(command, count)
                       .then([](const std::string& line) { answer(line); },
                             [](kj::Exception&& failure) { fail(error_of(failure).message); }));
      });
    }
    ::_exit(0);
  });
  loop.run();
}
