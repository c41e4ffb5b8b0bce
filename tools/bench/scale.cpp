// Measures the head's tables for a large cluster, with the real code but without connections to nodes.
#include <malloc.h>

#include <memory>

#include "gcs/head/record_codec.h"
#include "tools/bench/harness.h"

namespace troupe::bench {
namespace {

using namespace gcs;

constexpr std::uint64_t kScaleNodes = 10'000, kActors = 1'000'000, kAtOnce = 1'000;
constexpr double kGiB = 1024.0 * 1024 * 1024;

double allocated() {
  struct mallinfo2 info = ::mallinfo2();
  return static_cast<double>(info.uordblks + info.hblkhd);
}

class LargeCluster {
 public:
  LargeCluster() : before_(allocated()), core_(std::make_unique<ControlStore>()) {
    for (std::uint64_t i = 1; i <= kScaleNodes; ++i) {
      NodeInfo info{"node" + std::to_string(i), "host" + std::to_string(i), 100, "10.0.0.1:7000", {}, "", 0};
      (void)info.resources.set("cpu", 96);
      (void)info.resources.set("gpu", 8);
      apply(NodeJoin{1, std::move(info)});
    }
    apply(JobOpen{1, {}});
    for (std::uint64_t made = 0; made < kActors; made += kAtOnce) spawn(made);
  }

  double bytes() const { return allocated() - before_; }
  const ControlStore& core() const { return *core_; }

 private:
  void apply(Event event) {
    Actions out;
    core_->begin_turn(++turn_);
    core_->apply(std::move(event), now_ += 1, out);
    for (const Action& action : out) {
      if (const auto* reply = std::get_if<Reply>(&action.what)) {
        if (const auto* opened = std::get_if<JobOpened>(&reply->answer)) program_ = opened->process;
      }
      if (const auto* place = std::get_if<gcs::PlaceActor>(&action.what)) placed_.push_back(*place);
    }
  }

  void spawn(std::uint64_t from) {
    Spawn request{1, program_, {}};
    request.actors.reserve(kAtOnce);
    for (std::uint64_t i = 1; i <= kAtOnce; ++i) {
      auto spec = std::make_shared<ActorSpec>();
      spec->actor = actor_of(program_, from + i);
      spec->class_name = "Counter";
      spec->args = std::string(16, 'a');
      spec->isolation = gcs::Isolation::light;
      (void)spec->resources.set("cpu", 0.1);
      request.actors.push_back(std::move(spec));
    }
    apply(std::move(request));
    std::vector<gcs::PlaceActor> placed;
    placed.swap(placed_);
    for (const gcs::PlaceActor& one : placed)
      apply(ActorAlive{
          one.node, one.spec->actor, one.incarnation,
          Endpoint{one.process, one.node, "host", "/run/user/1000/troupe/lane", "10.0.0.1", 7000}});
  }

  double before_;
  std::unique_ptr<ControlStore> core_;
  Time now_ = 0;
  Turn turn_ = 0;
  ProcessId program_;
  std::vector<gcs::PlaceActor> placed_;
};

double memory_gib() {
  LargeCluster cluster;
  return cluster.core().count(ActorPhase::alive) == kActors ? cluster.bytes() / kGiB : 0;
}

// Measures the time to restore the head's state from the records of its store.
double head_recovery_seconds() {
  Tables stored;
  {
    LargeCluster cluster;
    for (Write& write : encode_all(cluster.core()))
      if (write.value)
        stored[static_cast<std::size_t>(write.table)].push_back(
            {std::move(write.key), std::move(*write.value)});
  }
  ControlStore core;
  Batch repairs;
  Actions out;
  double begin = seconds_now();
  core.begin_turn(1);
  core.restore(decode(stored, repairs), 1, out);
  double took = seconds_now() - begin;
  return core.actors().size() == kActors && core.nodes().size() == kScaleNodes ? took : 0;
}

}  // namespace

std::vector<Case> scale_cases() {
  return {{.name = "head_scale",
           .unit = "GiB",
           .what = "memory of the head's tables with 10,000 nodes and 1,000,000 actors",
           .value = memory_gib,
           .cluster = false,
           .runs = 1},
          {.name = "head_scale_recovery",
           .unit = "s",
           .what = "time for a new head to restore those tables, excluding the read from the store",
           .value = head_recovery_seconds,
           .cluster = false,
           .runs = 1}};
}

}  // namespace troupe::bench
