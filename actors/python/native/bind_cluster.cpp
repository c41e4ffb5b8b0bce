// What a program can learn about its cluster, its metrics, and the files of a runtime_env.
#include <nanobind/stl/map.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/tuple.h>
#include <nanobind/stl/vector.h>

#include "actors/api/answered.h"
#include "actors/python/native/bindings.h"
#include "actors/python/native/mailbox.h"
#include "actors/support/directories/tree.h"
#include "core/cluster/wire.h"
#include "core/config/head_client.h"
#include "runtime/call/actor_cell.h"
#include "runtime/process/process.h"
#include "runtime/worker/own_actor.h"
#include "troupe/metrics.h"
#include "troupe/network.h"

namespace troupe::python {
namespace {

using Amounts = std::map<std::string, double>;
// troupe/_cluster.py names the fields.
using NodeRow = std::tuple<std::string, std::string, bool, Amounts, Amounts>;
using ActorRow = std::tuple<std::string, std::string, std::string, int, std::string, std::string, int, int>;
using GangRow =
    std::tuple<std::string, std::string, int, std::vector<Amounts>, bool, std::vector<std::string>>;

Amounts to_amounts(const Resources& resources) {
  Amounts amounts;
  for (const auto& entry : resources.all()) amounts[entry.first] = resources.amount(entry.first);
  return amounts;
}

std::optional<std::string> named_head(const std::string& head) {
  return head.empty() ? std::nullopt : std::optional(head);
}

std::vector<NodeRow> node_rows() {
  WithoutGil released;
  auto nodes = detail::answered<std::vector<NodeSummary>>(
      [](Answer<std::vector<NodeSummary>> answer) { Process::get().nodes(std::move(answer)); });
  std::vector<NodeRow> rows;
  for (const NodeSummary& node : nodes.get())
    rows.emplace_back(node.name, node.address, node.alive, to_amounts(node.total), to_amounts(node.free));
  return rows;
}

std::vector<ActorRow> actor_rows(HeadClient& client) {
  auto response = client.wait(client.admin().actorsRequest().send());
  std::vector<ActorRow> rows;
  for (auto actor : response.getActors()) {
    auto state = actor.getState();
    rows.emplace_back(to_string(ActorId{state.getActor()}), state.getClassName().cStr(),
                      actor.getName().cStr(), static_cast<int>(state.getPhase()),
                      to_string(JobId{actor.getJob()}), actor.getNode().cStr(), actor.getPid(),
                      actor.getRestarts());
  }
  return rows;
}

std::vector<GangRow> gang_rows(HeadClient& client) {
  auto response = client.wait(client.admin().queuesRequest().send());
  std::vector<GangRow> rows;
  for (auto gang : response.getGangs()) {
    if (gang.getRemoved()) continue;
    auto spec = gang.getSpec();
    std::vector<Amounts> bundles;
    for (auto run : spec.getBundles())
      bundles.insert(bundles.end(), run.getCount(), to_amounts(read_resources(run.getResources())));
    std::vector<std::string> nodes;
    for (auto node : gang.getState().getNodes()) nodes.emplace_back(node.cStr());
    rows.emplace_back(to_string(GangId{spec.getGang()}), spec.getName().cStr(),
                      static_cast<int>(spec.getStrategy()), std::move(bundles),
                      gang.getState().getPhase() == wire::GangPhase::PLACED, std::move(nodes));
  }
  return rows;
}

template <auto Question>
PyMailbox ask_head(const std::string& head) {
  return run_in_background([head](const auto&) -> Mailbox::Letter {
    HeadClient client(named_head(head));
    return [rows = Question(client)] { return nb::cast(rows); };
  });
}

std::string head_address(const std::string& head) {
  auto cluster = find_cluster(named_head(head));
  if (!cluster) throw_failure(cluster.error());
  return cluster->addresses.front().text();
}

PyGang gang_with_id(std::uint64_t id, int size) {
  Writer to;
  encode(to, id);
  encode(to, size);
  Reader from(to.bytes());
  return PyGang(detail::decode_one<PlacementGroup>(from));
}

PyMailbox copy_directory(const nb::bytes& source, const nb::bytes& target,
                         std::vector<std::string> excluded) {
  return run_in_background([source = std::string(source.c_str()), target = std::string(target.c_str()),
                            excluded = std::move(excluded)](const auto&) -> Mailbox::Letter {
    Blobs blobs;
    directories::unpack(blobs, directories::pack_without(blobs, source, excluded).blob, target);
    return [] { return nb::none(); };
  });
}

void bind_metrics(nb::module_& module) {
  using Text = const std::string&;
  using Labels = const telemetry::Labels&;
  module.def("add_to_counter", [](Text name, Text help, Labels labels, double amount) {
    counter(name, help, labels).add(amount);
  });
  module.def("set_gauge",
             [](Text name, Text help, Labels labels, double value) { gauge(name, help, labels).set(value); });
  module.def("observe", [](Text name, Text help, Labels labels, const std::vector<double>& bounds,
                           double value) { histogram(name, help, labels, bounds).observe(value); });
}

}  // namespace

void bind_cluster(nb::module_& module) {
  bind_metrics(module);
  module.def("nodes", &node_rows);
  module.def("actors", &ask_head<actor_rows>);
  module.def("gangs", &ask_head<gang_rows>);
  module.def("gang_with_id", &gang_with_id);
  module.def("head_address", &head_address);
  module.def("node_address", &node_address);
  module.def("own_cpus", [] { return own_actor() ? own_actor()->cpus : 0.0; });
  module.def("is_pickling", &is_pickling);
  module.def("copy_directory", &copy_directory);
}

}  // namespace troupe::python
