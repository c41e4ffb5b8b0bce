// Actors, their methods, and remote functions.
#include <fmt/core.h>
#include <nanobind/stl/map.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "actors/python/native/bindings.h"
#include "actors/python/native/constructor.h"
#include "actors/python/native/host.h"
#include "core/base/log.h"
#include "runtime/worker/actor_variables.h"
#include "runtime/worker/interpreter.h"
#include "troupe/runtime.h"

namespace troupe::python {
namespace {

// The options of troupe._options.Options that the runtime applies.
class Settings {
 public:
  explicit Settings(nb::handle options) : options_(options) {}

  template <class T>
  T get(const char* name) const {
    return nb::cast<T>(options_.attr(name));
  }

  template <class Options>
  Options with_retries(Options options) const {
    options.retries(get<int>("retries"))
        .retry_exceptions(nb::cast<bool>(nb::bool_(options_.attr("retry_exceptions"))));
    if (auto timeout = get<std::optional<double>>("timeout"))
      options.timeout(duration_of(*timeout, "timeout"));
    return options;
  }

  template <class Options>
  Options with_resources(Options options) const {
    for (const auto& [name, amount] : get<std::map<std::string, double>>("resources"))
      options.resource(name, amount);
    for (auto [name, value] : get<nb::dict>("variables"))
      options.env(nb::cast<nb::bytes>(name).c_str(), nb::cast<nb::bytes>(value).c_str());
    return options.node(get<std::string>("node"));
  }

  FunctionOptions function_options() const {
    FunctionOptions options;
    if (auto* gang = get<PyGang*>("gang"))
      bundle() < 0 ? options.bundle(gang->get()) : options.bundle(gang->get(), bundle());
    return with_retries(with_resources(options));
  }

  ActorOptions actor_options() const {
    ActorOptions options;
    if (auto* gang = get<PyGang*>("gang"))
      options = bundle() < 0 ? gang->get().bundle() : gang->get().bundle(bundle());
    options.name(get<std::string>("name"))
        .detached(get<bool>("is_detached"))
        .get_or_create(get<bool>("get_if_exists"));
    options.max_restarts(get<int>("max_restarts")).ends_with_handles(get<bool>("ends_with_handles"));
    // Python's programs learn of a death from their calls, and do not exit because of it.
    if (!get<bool>("is_detached")) options.on_failure(warn_of_death);
    return with_resources(options);
  }

 private:
  static void warn_of_death(const ActorFailure& failure) {
    log(Level::warning,
        fmt::format("an actor of class {} has died: {}", failure.class_name, failure.error.message));
  }
  int bundle() const { return get<int>("bundle"); }

  nb::handle options_;
};

// Sending a small value never waits, and releasing the GIL would cost more than the call.
template <class F>
auto send_value(bool is_small, F send) {
  return is_small ? send() : without_gil(send);
}

bool is_small(const Value& value) { return value.parts.empty() && value.bytes.size() < kMaxInlineBytes; }

nb::object to_references(const std::shared_ptr<Outcome>& outcome, std::size_t count) {
  if (count <= 1) return count == 0 ? nb::none() : to_reference(outcome);
  nb::list references;
  for (auto& result : split_results(outcome, count)) references.append(to_reference(std::move(result)));
  return references;
}

struct PythonMethod {
  PythonMethod(const PyActor& callee, std::string its_name, bool keeps_order, nb::handle settings)
      : actor(callee.actor),
        name(std::move(its_name)),
        is_ordered(keeps_order),
        streams(Settings(settings).get<bool>("streams")),
        has_backpressure(Settings(settings).get<bool>("backpressure")),
        returns(Settings(settings).get<std::uint16_t>("num_returns")),
        options(Settings(settings).with_retries(CallOptions())) {}

  nb::object remote(const nb::args& args, const nb::kwargs& kwargs) const {
    nb::handle resolved_by_callee =
        cached([] { return package_attribute("_objects", "resolved_by_callee"); });
    Call call = to_call(args, kwargs);
    call.name = name;
    call.returns = returns;
    call.streams = streams;
    if (streams) {
      // The runtime cannot hold a stream back until its arguments are done. The callee then resolves all of
      // them, so that the first failed argument is the call's error, as in other calls.
      bool has_pending = !call.pending().empty();
      for (Value& argument : call.arguments) {
        if (!has_pending || argument.tag != Value::Tag::reference) continue;
        auto outcome = std::get<std::shared_ptr<Outcome>>(argument.parts.at(0).what);
        argument = to_value(resolved_by_callee(to_reference(outcome)));
      }
      return to_generator(without_gil(
          [&] { return stream_from_python_actor(actor, std::move(call), options, has_backpressure); }));
    }
    bool is_quick = std::ranges::all_of(call.arguments, is_small);
    return to_references(
        send_value(is_quick, [&] { return call_python_actor(actor, std::move(call), options, is_ordered); }),
        returns);
  }

  std::shared_ptr<Actor> actor;
  std::string name;
  bool is_ordered, streams, has_backpressure;
  std::uint16_t returns;
  CallOptions options;
};

struct CppMethod {
  CppMethod(const PyActor& callee, std::string its_name, const std::vector<nb::bytes>& signatures,
            nb::handle settings)
      : actor(callee.actor),
        name(std::move(its_name)),
        options(Settings(settings).with_retries(CallOptions())) {
    for (const nb::bytes& text : signatures)
      overloads.push_back(TypedMethod::parse({text.c_str(), text.size()}));
  }

  nb::object remote(const nb::args& args, const nb::kwargs& kwargs) const {
    if (!kwargs.empty())
      throw nb::type_error(
          fmt::format("{}() is a C++ method, which takes no keyword arguments", name).c_str());
    Value arguments = convert(args);
    if (arguments.method->streams)
      return to_generator(without_gil([&] { return stream_from_cpp_actor(actor, arguments, options); }));
    return to_reference(
        send_value(is_small(arguments), [&] { return call_cpp_actor(actor, arguments, options); }));
  }

  // Overloads that need a conversion count only if all do. Exactly one must fit.
  Value convert(const nb::args& args) const {
    if (overloads.size() == 1) return to_cpp_arguments(overloads.front(), args, name);
    auto exact = overloads;
    std::erase_if(exact, [&](const auto& overload) { return !has_exact_kinds(*overload, args); });
    std::vector<Value> fitting;
    std::string problems;
    for (const auto& overload : exact.empty() ? overloads : exact) {
      try {
        fitting.push_back(to_cpp_arguments(overload, args, name));
        problems +=
            fmt::format("\n  {}{} fits", name, overload->text_of(overload->types[overload->parameters]));
      } catch (const nb::builtin_exception& e) {
        problems += fmt::format("\n  {}", e.what());
      }
    }
    if (fitting.size() != 1)
      throw nb::type_error(
          fmt::format("the arguments must fit exactly one overload of {}():{}", name, problems).c_str());
    return std::move(fitting.front());
  }

  std::shared_ptr<Actor> actor;
  std::string name;
  CallOptions options;
  std::vector<std::shared_ptr<const TypedMethod>> overloads;
};

// Equal definitions have the same ID, so a worker loads a function once, also if other workers submit it.
PyObjectRef export_function(nb::handle function) {
  constexpr std::size_t kMaxInlineDefinition = 4 << 10;
  Survey survey;
  Value value = to_value(function);
  preload_for_functions(survey.libraries("for_functions"));
  XXH128_hash_t hash = XXH3_128bits(value.bytes.data(), value.bytes.size());
  Outcome::Id id = value.parts.empty() ? Outcome::Id(hash.high64, hash.low64) : Outcome::next_id();
  store_if_large(value, kMaxInlineDefinition);
  return {std::make_shared<Outcome>(std::move(value), Origin::runtime, id)};
}

struct Function {
  // The worker calls what the adapter, if any, returns for the function.
  Function(const PyObjectRef& exported, const PyObjectRef* adapter, const std::string& its_name,
           nb::handle settings)
      : definition{.tag = Value::Tag::reference, .parts = {{exported.outcome}}},
        name(its_name),
        returns(Settings(settings).get<std::uint16_t>("num_returns")),
        streams(Settings(settings).get<bool>("streams")),
        has_backpressure(Settings(settings).get<bool>("backpressure")),
        max_calls(Settings(settings).get<std::uint32_t>("max_calls")),
        options(Settings(settings).function_options()),
        kind(kind_of(its_name)) {
    if (adapter != nullptr) definition.parts.push_back({adapter->outcome});
    if (!Settings(settings).get<bool>("spreads")) return;
    for (const NodeDescription& node : without_gil([] { return nodes(); })) {
      if (node.alive && node.total.covers(options.resources())) spread_over.push_back(node.id);
    }
  }

  static detail::WorkKind& kind_of(const std::string& name) {
    static auto* const kinds = new std::map<std::string, detail::WorkKind>;  // The GIL guards it.
    return (*kinds)[name];
  }

  nb::object remote(const nb::args& args, const nb::kwargs& kwargs) const {
    expect_session(session);
    Call call = to_call(args, kwargs);
    bool is_quick = std::ranges::all_of(call.arguments, is_small);
    call.arguments.insert(call.arguments.begin(), definition);
    call.name = name;
    call.returns = returns;
    call.streams = streams;
    call.has_backpressure = has_backpressure;
    call.max_calls = max_calls;
    static std::size_t turn = 0;  // The GIL guards it.
    if (!spread_over.empty()) call.preferred_node = spread_over[turn++ % spread_over.size()].value;
    if (streams)
      return to_generator(without_gil([&] { return stream_from_function(std::move(call), options, kind); }));
    return to_references(send_value(is_quick, [&] { return call_function(std::move(call), options, kind); }),
                         returns);
  }

  Value definition;
  std::string name;
  std::uint16_t returns;
  bool streams, has_backpressure;
  std::uint32_t max_calls;
  FunctionOptions options;
  detail::WorkKind& kind;
  std::vector<NodeId> spread_over;  // The calls prefer these nodes in turn.
  std::uint32_t session = current_session();
};

PyActor spawn_actor(const std::string& class_name, nb::handle settings, const nb::tuple& args,
                    const nb::dict& kwargs) {
  ActorOptions options = Settings(settings).actor_options();
  Survey survey;
  // The head keeps the arguments of a detached actor longer than any object lives.
  Call call = to_call(nb::borrow<nb::args>(args), nb::borrow<nb::kwargs>(kwargs),
                      std::as_const(options).detached() ? kNeverStored : kMaxInlineBytes);
  if (std::string libraries = survey.libraries("for_actor"); !libraries.empty())
    options.env(kPreloadVariable, libraries);
  WithoutGil released;
  if (Outcomes pending = call.pending(); !pending.empty()) wait_for_some(pending, pending.size(), 0);
  return {spawn_with(python_class(class_name), options, call)};
}

PyActor actor_with_id(ActorId id, std::string key = {}) {
  return {std::make_shared<Actor>(std::make_shared<detail::ActorRef>(id, nullptr, std::move(key)))};
}

nb::tuple describe(const PyActor& self) {
  ActorDescription description = without_gil([&] { return describe_actor(self.actor); });
  nb::list methods;
  for (const std::string& text : description.signatures)
    methods.append(nb::make_tuple(TypedMethod::parse(text)->name, nb::bytes(text.data(), text.size())));
  return nb::make_tuple(description.class_name, description.is_foreign, description.python, methods);
}

// It waits for the end, so that the running call does not reply first.
void exit_actor(const PyActor& self) {
  WithoutGil released;
  Future<Error> ended = detail::end_of(self.actor->get());
  detail::kill(self.actor->get()->id(), true).get();
  ended.get(std::chrono::minutes(1));
}

}  // namespace

void bind_callables(nb::module_& module) {
  nb::class_<PyActor>(module, "Actor", nb::is_weak_referenceable())
      .def_prop_ro("id", [](const PyActor& self) { return to_string(self.actor->unchecked()->id()); })
      .def_prop_ro("key",
                   [](const PyActor& self) {
                     const std::string& key = self.actor->unchecked()->key();
                     return nb::bytes(key.data(), key.size());
                   })
      .def("describe", &describe)
      .def("kill",
           [](const PyActor& self, bool no_restart) {
             detail::refuse_key(self.actor->get(), "kill()");
             without_gil([&] { detail::kill(self.actor->get()->id(), no_restart).get(); });
           })
      .def("exit", &exit_actor)
      .def("__reduce__", [](const PyActor& self) { return reduce_part({self.actor}, "an actor handle"); });
  nb::class_<PythonMethod>(module, "PythonMethod")
      .def(nb::init<const PyActor&, std::string, bool, nb::handle>())
      .def("remote", &PythonMethod::remote);
  nb::class_<CppMethod>(module, "CppMethod")
      .def(nb::init<const PyActor&, std::string, const std::vector<nb::bytes>&, nb::handle>())
      .def("remote", &CppMethod::remote);
  nb::class_<Function>(module, "Function")
      .def(nb::init<const PyObjectRef&, const PyObjectRef*, const std::string&, nb::handle>(), nb::arg(),
           nb::arg().none(), nb::arg(), nb::arg())
      .def("remote", &Function::remote);
  module.def("export_function", &export_function);
  module.def("spawn", &spawn_actor);
  module.def("find", [](const std::string& name) {
    return actor_with_id(without_gil([&] { return detail::find("", name); }));
  });
  module.def("find_key", [](const std::string& name, const nb::bytes& key) {
    std::string text(key.c_str(), key.size());
    return PyActor{
        std::make_shared<Actor>(without_gil([&] { return detail::find_key("", name, text, nullptr); }))};
  });
  module.def("actor_with_id", [](const std::string& id, const nb::bytes& key) {
    return actor_with_id(parse_actor_id(id), {key.c_str(), key.size()});
  });
}

}  // namespace troupe::python
