#include "runtime/process/gang_client.h"

#include "core/cluster/wire.h"
#include "core/control/kj_error.h"

namespace troupe {
namespace {

GangUpdate read_gang_update(wire::GangState::Reader from) {
  GangUpdate update;
  update.gang = {from.getGang()};
  update.placed = from.getPhase() == wire::GangPhase::PLACED;
  update.epoch = from.getEpoch();
  for (auto node : from.getNodes()) update.nodes.emplace_back(node.cStr());
  update.waiting = from.getWaiting().cStr();
  if (from.hasFailure()) update.failure = std::make_shared<const Error>(read_failure(from.getFailure()));
  return update;
}

void write(wire::Gang::Builder to, const GangRequest& from) {
  to.setGang(from.gang.value);
  to.setName(from.name.c_str());
  auto bundles = to.initBundles(static_cast<unsigned>(from.bundles.size()));
  for (unsigned i = 0; i < bundles.size(); ++i) {
    const auto& [resources, count] = from.bundles[i];
    bundles[i].setCount(count);
    auto amounts = bundles[i].initResources(static_cast<unsigned>(resources.all().size()));
    unsigned at = 0;
    for (const auto& [name, units] : resources.all()) {
      amounts[at].setName(name.c_str());
      amounts[at++].setUnits(units);
    }
  }
  to.setStrategy(static_cast<wire::Strategy>(from.strategy));
  to.setQueue(from.queue.c_str());
  to.setPriority(from.priority);
  to.setEstimateMs(from.estimate_ms);
  to.setPreemptible(from.notice_ms.has_value());
  to.setNoticeMs(from.notice_ms.value_or(0));
  to.setOwner(from.owner.value);
  to.setDetached(from.detached);
  to.setGetOrCreate(from.get_or_create);
  to.setEndsWithActors(from.ends_with_actors);
  if (!from.topology.empty()) write_topology(to.initTopology(), from.topology);
  auto excluded = to.initExcludedNodes(static_cast<unsigned>(from.excluded_nodes.size()));
  for (unsigned i = 0; i < excluded.size(); ++i) excluded.set(i, from.excluded_nodes[i].c_str());
}

}  // namespace

void GangClient::create(GangRequest request, const Answer<GangUpdate>& answer) {
  auto send = [request = std::make_shared<GangRequest>(std::move(request)),
               answer](wire::Session::Client& session) {
    auto call = session.gangCreateRequest();
    write(call.initGang(), *request);
    return call.send().then([answer](capnp::Response<wire::Session::GangCreateResults> response) {
      answer(read_gang_update(response.getState()));
    });
  };
  session_.request(send, answer);
}

void GangClient::await(GangId gang, std::optional<std::uint32_t> after, const Answer<GangUpdate>& answer) {
  auto send = [gang, after, answer](wire::Session::Client& session) {
    auto call = session.gangAwaitRequest();
    call.setGang(gang.value);
    call.setAfter(after.value_or(0));
    call.setNow(!after);
    return call.send().then([answer](capnp::Response<wire::Session::GangAwaitResults> response) {
      answer(read_gang_update(response.getState()));
    });
  };
  session_.request(send, answer);
}

void GangClient::remove(GangId gang) {
  auto send = [gang](wire::Session::Client& session) {
    auto call = session.gangRemoveRequest();
    call.setGang(gang.value);
    return call.send().ignoreResult();
  };
  session_.request(send, [](const Error&) {});
}

}  // namespace troupe
