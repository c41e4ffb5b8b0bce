// What a process tells the head about its waits.
#include <capnp/message.h>
#include <capnp/serialize.h>

#include <cstring>

#include "core/control/waits_wire.h"
#include "gcs/deadlocks/deadlock.h"
#include "tests/fuzz/target.h"

namespace troupe::fuzz::waits_target {
namespace {

// Two programs each hold one of two GPUs, and have asked for another.
struct CrowdedCluster {
  CrowdedCluster() {
    gcs::Actions out;
    Resources one_gpu, two_gpus;
    (void)one_gpu.set("gpu", 1);
    (void)two_gpus.set("gpu", 2);
    core.restore(gcs::Snapshot(), 1, out);
    core.apply(gcs::NodeJoin{1, {"a", "a", 1, "a", two_gpus}, {}, {}}, 1, out);
    for (int program = 0; program < 2; ++program) core.apply(gcs::JobOpen{1, {}}, 1, out);
    for (std::uint64_t serial : {1, 2}) {
      for (const auto& [id, job] : core.jobs()) {
        auto spec = std::make_shared<gcs::ActorSpec>();
        spec->actor = actor_of(job.driver, serial);
        spec->resources = one_gpu;
        core.apply(gcs::Spawn{1, job.driver, {spec}}, 1, out);
      }
    }
    for (const auto& [id, actor] : core.actors())
      if (actor.node) core.apply(gcs::ActorAlive{actor.node, id, actor.incarnation, {}}, 1, out);
  }

  gcs::ControlStore core;
};

}  // namespace

void run(std::span<const std::uint8_t> input) {
  static const CrowdedCluster cluster;
  auto words = kj::heapArray<capnp::word>(input.size() / sizeof(capnp::word));
  if (words.size() == 0) return;
  std::memcpy(static_cast<void*>(words.begin()), input.data(), words.asBytes().size());
  WaitReport report;
  try {
    capnp::FlatArrayMessageReader message(words);
    report = read_wait_report(message.getRoot<wire::WaitReport>());
  } catch (const kj::Exception&) {
    return;
  }
  mark_accepted();
  gcs::ClusterWaits waits;
  for (std::uint64_t process = 1; process < 8; ++process) waits.processes[{process}] = report;
  for (const gcs::Deadlock& deadlock : gcs::find_deadlocks(cluster.core, waits))
    require(!deadlock.describe([](JobId) { return true; }).empty(), "a deadlock has a description");
}

std::vector<Input> seeds() {
  std::vector<Input> inputs;
  for (ActorId target : {actor_of({1}, 1), actor_of({1}, 2)}) {
    WaitReport report;
    report.backlogged = {target};
    AwaitedRequest request{7, {{WaitTarget::Kind::call, target.value, 3}, {WaitTarget::Kind::threads}}};
    report.waits = {{Wait::Role::thread, {}, {}, 0, {request}},
                    {Wait::Role::method, actor_of({1}, 1), {}, 0, {request}}};
    capnp::MallocMessageBuilder message;
    write_wait_report(message.initRoot<wire::WaitReport>(), report);
    kj::Array<capnp::word> words = capnp::messageToFlatArray(message);
    inputs.emplace_back(words.asBytes().begin(), words.asBytes().end());
  }
  return inputs;
}

const bool kIsRegistered = register_target({"waits", run, seeds});

}  // namespace troupe::fuzz::waits_target
