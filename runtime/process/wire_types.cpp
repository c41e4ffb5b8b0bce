#include "runtime/process/wire_types.h"

#include "core/control/kj_error.h"

namespace troupe {

ActorNews read_news(wire::ActorState::Reader from) {
  ActorNews out;
  out.actor = {from.getActor()};
  out.incarnation = from.getIncarnation();
  out.phase = static_cast<ActorPhase>(from.getPhase());
  out.infeasible = from.getInfeasible();
  out.durable = from.getDurable();
  out.is_stopped = from.getStopped();
  out.partitions = from.getPartitions();
  if (from.hasEndpoint()) out.place = std::make_shared<const Endpoint>(read_endpoint(from.getEndpoint()));
  if (from.hasFailure()) out.failure = std::make_shared<const Error>(read_failure(from.getFailure()));
  out.class_name = from.getClassName().cStr();
  return out;
}

void write_spec(wire::ActorSpec::Builder to, const SpawnRequest& request) {
  to.setActor(request.actor.value);
  to.setClassName(request.class_name.c_str());
  to.setArgs(kj::arrayPtr(reinterpret_cast<const kj::byte*>(request.args.data()), request.args.size()));
  to.setOwner(request.owner.value);
  auto options = to.initOptions();
  options.setName(request.name.c_str());
  options.setDetached(request.detached);
  options.setGetOrCreate(request.get_or_create);
  options.setIsolation(request.light ? wire::Isolation::LIGHT : wire::Isolation::PROCESS);
  options.setNode(request.node.c_str());
  options.setMaxRestarts(request.max_restarts);
  if (request.durability) write_durability(options.initDurability(), *request.durability);
  if (request.partitioning.count > 0) write_partitioning(options.initPartitioning(), request.partitioning);
  options.setFollowsOwner(request.follows_owner);
  options.setRestartWindow(request.restart_window);
  options.setShared(request.shared);
  options.setPinned(request.pinned);
  options.setThreads(static_cast<std::uint16_t>(request.threads));
  if (!request.variables.empty()) {
    auto variables = options.initEnvironment(static_cast<unsigned>(request.variables.size()));
    for (unsigned i = 0; i < variables.size(); ++i) variables.set(i, request.variables[i].c_str());
  }
  options.setGang(request.seat.gang.value);
  options.setBundle(request.seat.bundle);
  options.setElsewhere(request.seat.elsewhere);
  auto amounts = options.initResources(static_cast<unsigned>(request.resources.all().size()));
  unsigned i = 0;
  for (const auto& [name, units] : request.resources.all()) {
    amounts[i].setName(name.c_str());
    amounts[i++].setUnits(units);
  }
}

}  // namespace troupe
