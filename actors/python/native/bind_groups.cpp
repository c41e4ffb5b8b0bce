// Placement groups and collectives.
#include <fmt/core.h>
#include <nanobind/stl/map.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include "actors/python/native/arrays.h"
#include "actors/python/native/bindings.h"
#include "troupe/group.h"

namespace troupe::python {
namespace {

using PyGroup = InSession<Group>;

template <class T>
void bind_pickling(nb::class_<InSession<T>>& type) {
  type.def("__getstate__", [](InSession<T>& self) {
    Writer to;
    encode(to, self.get());
    return nb::bytes(to.bytes().data(), to.size());
  });
  type.def("__setstate__", [](InSession<T>* self, const nb::bytes& state) {
    Reader from(std::as_bytes(std::span(state.c_str(), state.size())));
    new (self) InSession<T>(detail::decode_one<T>(from));
  });
}

void create_gang(PyGang* self, const std::vector<std::map<std::string, double>>& amounts,
                 const std::string& strategy, const std::string& name, bool is_detached) {
  std::vector<Bundle> bundles(amounts.size());
  for (std::size_t i = 0; i < amounts.size(); ++i) {
    for (const auto& [resource, amount] : amounts[i]) bundles[i].resource(resource, amount);
  }
  const PlacementGroupOptions options =
      with_strategy(PlacementGroupOptions().name(name).detached(is_detached), strategy);
  new (self) PyGang(without_gil([&] { return PlacementGroup(bundles, options); }));
}

nb::object when_placed(PyGang& self, nb::handle result) {
  DuringMethods during_methods(true);
  Future<Value> placed = self.get().placed().then(
      [value = to_value(result, kNeverStored)](const std::vector<std::string>&) { return value; });
  return to_reference(std::make_shared<Outcome>(placed.release(), Origin::runtime));
}

void create_group(PyGroup* self, const std::vector<PyActor>& members, bool uses_gpus, double timeout,
                  double join_timeout) {
  std::vector<ActorId> ids;
  ids.reserve(members.size());
  for (const PyActor& member : members) ids.push_back(member.actor->get()->id());
  using std::chrono::milliseconds;
  GroupOptions options = GroupOptions().keep_order().gpu(uses_gpus).timeout(
      std::chrono::duration_cast<milliseconds>(duration_of(timeout, "timeout")));
  new (self) PyGroup(Group(ids, options.join_timeout(std::chrono::duration_cast<milliseconds>(
                                    duration_of(join_timeout, "join_timeout")))));
}

// None stands for a tensor that this rank does not need.
Tensor operand(nb::handle array, bool is_written) {
  if (array.is_none()) return {};
  if (std::optional<Tensor> tensor = view_as_tensor(array, is_written)) return *tensor;
  throw nb::type_error(fmt::format("a collective needs {} array or tensor here, got {}",
                                   is_written ? "a writable" : "an", nb::inst_name(array).c_str())
                           .c_str());
}

ReduceOp reduce_op(const std::string& name) {
  for (int i = 0; i < kReduceOps; ++i) {
    if (name == to_string(static_cast<ReduceOp>(i))) return static_cast<ReduceOp>(i);
  }
  throw nb::value_error(fmt::format("op must be sum, product, min, max or average, got '{}'", name).c_str());
}

// Runs an operation, and waits for it. Its operands are converted before the GIL is released.
template <class Operation, class... Operand>
void run(PyGroup& group, Operation operation, Operand... operands) {
  without_gil([&] { (group.get().*operation)(operands...).get(); });
}

void bind_collectives(nb::class_<PyGroup>& type) {
  using Array = nb::handle;
  using Op = const std::string&;
  using nb::arg;
  auto sum = arg("op") = "sum";
  type.def("join", [](PyGroup& self) { run(self, &Group::join); })
      .def("reform", [](PyGroup& self) { run(self, &Group::reform); })
      .def("barrier", [](PyGroup& self) { run(self, &Group::barrier); })
      .def(
          "broadcast",
          [](PyGroup& self, Array tensor, int root) {
            run(self, &Group::broadcast, operand(tensor, root != self.get().rank()), root);
          },
          arg("tensor"), arg("root"))
      .def(
          "all_reduce",
          [](PyGroup& self, Array tensor, Op op) {
            run(self, &Group::all_reduce, operand(tensor, true), reduce_op(op));
          },
          arg("tensor"), sum)
      .def(
          "reduce",
          [](PyGroup& self, Array in, Array out, int root, Op op) {
            run(self, &Group::reduce, operand(in, false), operand(out, true), root, reduce_op(op));
          },
          arg("input"), arg("output").none(), arg("root"), sum)
      .def(
          "reduce_scatter",
          [](PyGroup& self, Array in, Array out, Op op) {
            run(self, &Group::reduce_scatter, operand(in, false), operand(out, true), reduce_op(op));
          },
          arg("input"), arg("output"), sum)
      .def(
          "all_gather",
          [](PyGroup& self, Array in, Array out) {
            run(self, &Group::all_gather, operand(in, false), operand(out, true));
          },
          arg("input"), arg("output"))
      .def(
          "gather",
          [](PyGroup& self, Array in, Array out, int root) {
            run(self, &Group::gather, operand(in, false), operand(out, true), root);
          },
          arg("input"), arg("output").none(), arg("root"))
      .def(
          "scatter",
          [](PyGroup& self, Array in, Array out, int root) {
            run(self, &Group::scatter, operand(in, false), operand(out, true), root);
          },
          arg("input").none(), arg("output"), arg("root"))
      .def(
          "all_to_all",
          [](PyGroup& self, Array in, Array out) {
            run(self, &Group::all_to_all, operand(in, false), operand(out, true),
                std::vector<std::int64_t>());
          },
          arg("input"), arg("output"))
      .def(
          "send",
          [](PyGroup& self, Array tensor, int rank) {
            run(self, &Group::send, operand(tensor, false), rank);
          },
          arg("tensor"), arg("rank"))
      .def(
          "recv",
          [](PyGroup& self, Array tensor, int rank) { run(self, &Group::recv, operand(tensor, true), rank); },
          arg("tensor"), arg("rank"));
}

}  // namespace

PlacementGroupOptions with_strategy(PlacementGroupOptions options, const std::string& strategy) {
  if (strategy == "SPREAD")
    options.spread();
  else if (strategy == "STRICT_PACK")
    options.strict_pack();
  else if (strategy == "STRICT_SPREAD")
    options.strict_spread();
  else if (strategy != "PACK")
    throw nb::value_error(
        fmt::format("strategy must be PACK, SPREAD, STRICT_PACK or STRICT_SPREAD, got '{}'", strategy)
            .c_str());
  return options;
}

void bind_groups(nb::module_& module) {
  nb::class_<PyGang> gang(module, "Gang");
  gang.def("__init__", &create_gang)
      .def_prop_ro("id", [](const PyGang& self) { return to_string(self.unchecked().id()); })
      .def("when_placed", &when_placed)
      .def("nodes", [](PyGang& self) { return without_gil([&] { return self.get().placed().get(); }); })
      .def("remove", [](PyGang& self) { without_gil([&] { self.get().remove(); }); });
  bind_pickling(gang);
  nb::class_<PyGroup> group(module, "Group",
                            "Actors that run collectives together. See troupe.make_group().");
  group.def("__init__", &create_group)
      .def_prop_ro("rank", [](PyGroup& self) { return self.get().rank(); })
      .def_prop_ro("size", [](PyGroup& self) { return self.get().size(); });
  bind_pickling(group);
  bind_collectives(group);
}

}  // namespace troupe::python
