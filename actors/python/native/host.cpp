#include "actors/python/native/host.h"

#include <fmt/core.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/tuple.h>
#include <nanobind/stl/vector.h>

#include <map>
#include <mutex>

#include "actors/api/internal/finish_on_lane.h"
#include "actors/api/internal/target_state.h"
#include "actors/api/workers/function_worker.h"
#include "actors/python/native/constructor.h"
#include "actors/python/native/interrupts.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/dynamic_classes.h"
#include "troupe/detail/function_list.h"

namespace troupe::python {
namespace {

constexpr std::size_t kMaxCachedFunctions = 1024;

Error error_of_exception(nb::handle exception, bool is_for_python) {
  nb::handle pack = cached([] { return package_attribute("exceptions", "_pack"); });
  Error error(ErrorKind::actor_error, "");
  nb::bytes pickled;
  std::tie(error.type, error.message, error.backtrace, pickled) =
      nb::cast<std::tuple<std::string, std::string, std::vector<std::string>, nb::bytes>>(pack(exception));
  if (is_for_python) error.exception.assign(pickled.c_str(), pickled.size());
  return error;
}

// Runs Python code for a call. Throws ForeignException for what the code raises.
template <class F>
auto run_python(bool is_for_python, F code) {
  WithGil gil;
  std::shared_ptr<const Error> loss;  // It makes the caller recompute the arguments of a function.
  try {
    try {
      return code();
    } catch (const nb::builtin_exception& e) {
      PyErr_SetString(e.type() == nb::exception_type::type_error ? PyExc_TypeError : PyExc_ValueError,
                      e.what());
      throw nb::python_error();
    } catch (const ThrowsError& failure) {
      if (failure.error().kind == ErrorKind::object_lost) loss = std::make_shared<Error>(failure.error());
      raise_error(failure.error(), Origin::runtime);
    }
  } catch (const nb::python_error& e) {
    Error error = error_of_exception(e.value(), is_for_python);
    error.cause = std::move(loss);
    throw ForeignException(std::move(error));
  }
}

std::pair<nb::tuple, nb::dict> arguments_of(const Call& call, std::size_t first = 0) {
  if (call.method) {
    nb::object all = to_python(call.arguments.at(0));
    return {all.is_none() ? nb::tuple() : nb::borrow<nb::tuple>(all), nb::dict()};
  }
  std::size_t end = call.arguments.size() - call.keywords.size();
  nb::object joined;
  std::size_t taken = 0;
  auto argument = [&](std::size_t index) -> nb::object {
    if (index + call.joined == call.arguments.size())
      joined = to_python(call.arguments[index]);
    else if (call.arguments[index].tag != Value::Tag::joined || !joined.is_valid())
      return to_python(call.arguments[index]);
    return joined[taken++];
  };
  nb::list positional;
  for (std::size_t i = first; i < end; ++i) positional.append(argument(i));
  nb::dict named;
  for (std::size_t i = 0; i < call.keywords.size(); ++i)
    named[nb::str(call.keywords[i].data(), call.keywords[i].size())] = argument(end + i);
  return {nb::tuple(positional), std::move(named)};
}

nb::object invoke(nb::handle callable, const Call& call, std::size_t first = 0) {
  auto [positional, named] = arguments_of(call, first);
  PyObject* result =
      PyObject_Call(callable.ptr(), positional.ptr(), call.keywords.empty() ? nullptr : named.ptr());
  if (result == nullptr) throw nb::python_error();
  return nb::steal(result);
}

// What a caller expects.
struct ResultFormat {
  std::shared_ptr<const TypedMethod> method;
  std::size_t count = 1;

  Value convert(nb::handle result) const {
    if (method) return to_cpp_result(method, result);
    if (count <= 1) return count == 0 ? Value() : to_value(result);
    nb::tuple results(result);
    if (results.size() != count)
      throw nb::value_error(
          fmt::format("num_returns is {}, but the call returned {} values", count, results.size()).c_str());
    Value several{.tag = Value::Tag::several};
    for (nb::handle one : results) several.parts.push_back({std::make_shared<Outcome>(to_value(one))});
    return several;
  }
};

// Returns nothing at the end.
std::optional<Value> next_item(nb::handle iterator, const Call& call) {
  nb::object next = nb::steal(PyIter_Next(iterator.ptr()));
  if (next.is_valid()) return ResultFormat{call.method}.convert(next);
  if (PyErr_Occurred() != nullptr) throw nb::python_error();
  return std::nullopt;
}

// Lets the thread or the event loop of a concurrent actor answer a call. It has no value at the end of a
// stream.
struct Reply {
  using State = detail::FutureState<std::optional<Value>>;

  Ref<State> state;
  ResultFormat format;

  void finish(Result<std::optional<Value>> result) const { detail::finish_on_lane(state, std::move(result)); }
  void resolve(nb::handle result) const {
    Value value = format.convert(result);
    // The actor continues before the lane has written the value.
    for (Part& part : value.parts) {
      auto* tensor = std::get_if<Tensor>(&part.what);
      if (format.method && tensor != nullptr && tensor->defined() && tensor->device().is_cpu())
        *tensor = tensor->clone();
    }
    finish(std::optional(std::move(value)));
  }
  void reject(nb::handle exception) const { finish(error_of_exception(exception, !format.method)); }
};

Reply make_reply(const Call& call) {
  auto* state =
      new detail::TargetState<std::optional<Value>>(detail::default_lane(), {WaitTarget::Kind::threads});
  return {Ref<Reply::State>::adopt(state), {call.method, call.returns}};
}

// A Python object whose close() is called when the lane drops it.
class Closing {
 public:
  explicit Closing(nb::object object) : object_(std::move(object)) {}
  Closing(Closing&&) = default;
  ~Closing() {
    if (!object_.is_valid()) return;
    WithGil gil;
    if (PyObject_HasAttrString(object_.ptr(), "close") != 0 &&
        !nb::steal(PyObject_CallMethod(object_.ptr(), "close", nullptr)).is_valid())
      PyErr_WriteUnraisable(object_.ptr());
    object_.reset();
  }
  nb::handle get() const { return object_; }

 private:
  nb::object object_;
};

// See troupe._worker.Host.
struct HostedActor {
  Closing host;
  nb::handle instance, runner;  // The host owns them. The runner is null unless the actor is concurrent.

  nb::object method_of(const Call& call) const {
    nb::str name(call.name.data(), call.name.size());
    return call.method ? host.get().attr("method_for_cpp")(name, call.streams)
                       : nb::object(instance.attr(name));
  }
  // Hands the call to the runner.
  template <class... More>
  Closing delegate(const char* how, const Call& call, More... more) const {
    return run_python(!call.method, [&] {
      auto [positional, named] = arguments_of(call);
      return Closing(runner.attr(how)(method_of(call), positional, named, more...));
    });
  }
  Generator<Value> stream(Call call) const;
};

Generator<Value> HostedActor::stream(Call call) const {
  if (!call.method) expect_own_user(*current().call);
  if (current().call->credit == kUnlimitedCredit) current().call->counts_bytes = false;
  bool is_for_python = !call.method;
  Closing items =
      runner ? delegate("stream", call)
             : run_python(is_for_python, [&] { return Closing(nb::iter(invoke(method_of(call), call))); });
  for (;;) {
    std::optional<Value> item;
    if (runner) {
      Reply reply = make_reply(call);
      run_python(is_for_python, [&] { items.get().attr("request")(nb::cast(reply, nb::rv_policy::copy)); });
      Future<std::optional<Value>> answer(reply.state);
      try {
        item = co_await std::move(answer);
      } catch (const Failure& failure) {
        throw ForeignException(failure.error());
      }
    } else {
      item = run_python(is_for_python, [&] { return next_item(items.get(), call); });
    }
    if (!item) co_return;
    co_yield *item;
  }
}

// The first part is the user's function. A second one adapts it to the options of the call.
const Outcome& definition_of(const Call& call, std::size_t part = 0) {
  return *std::get<std::shared_ptr<Outcome>>(call.arguments.at(0).parts.at(part).what);
}

nb::object load_definition(const Outcome& definition) {
  static auto* const known = new std::map<Outcome::Id, nb::object>;  // The GIL guards it.
  if (auto found = known->find(definition.id()); found != known->end()) return found->second;
  nb::object function = to_python(definition);
  // The actors and references that a function captures must not outlive its calls.
  auto is_data = [](const Part& part) {
    return std::holds_alternative<Tensor>(part.what) || std::holds_alternative<AnyObject>(part.what);
  };
  if (!std::ranges::all_of(definition.value().parts, is_data)) return function;
  if (known->size() >= kMaxCachedFunctions) std::exchange(*known, {});
  return (*known)[definition.id()] = function;
}

nb::object function_of(const Call& call) {
  nb::object function = load_definition(definition_of(call));
  if (call.arguments.at(0).parts.size() == 1) return function;
  return load_definition(definition_of(call, 1))(function);
}

void count_toward_max_calls(const Call& call) {
  static auto* const counts = new std::map<Outcome::Id, std::uint32_t>;  // Only the main thread uses it.
  if (call.max_calls == 0) return;
  Inside inside;
  if (++(*counts)[definition_of(call).id()] >= call.max_calls)
    detail::FunctionWorker::of(current().cell)->take_no_more_functions();
}

Generator<Value> items_of_function(Call call) {
  auto step = [](auto code) {
    Cancelable cancelable(*current().call);
    return run_python(true, code);
  };
  Closing items = step([&] { return Closing(nb::iter(invoke(function_of(call), call, 1))); });
  while (std::optional<Value> item = step([&] { return next_item(items.get(), call); })) co_yield *item;
}

// The pool that has sent the call knows nothing of streams, so the credit is in the arguments.
Generator<Value> stream_function(Call call) {
  {
    Inside inside;
    Invocation& running = *current().call;
    expect_own_user(running);
    running.credit = call.has_backpressure ? kStreamWindow : kUnlimitedCredit;
    running.counts_bytes = call.has_backpressure;
  }
  count_toward_max_calls(call);
  return items_of_function(std::move(call));
}

// A call with one reply.
class PythonInvocation final : public Invocation {
 public:
  PythonInvocation(Call call, bool is_function) : call_(std::move(call)), is_function_(is_function) {
    may_share = false;
  }

  void start(void* object) override {
    try {
      if (!call_.method) expect_own_user(*this);
      const auto* actor = is_function_ ? nullptr : static_cast<const HostedActor*>(object);
      if (actor != nullptr && actor->runner) return delegate(*actor);
      result_ = actor == nullptr ? run_function() : run_python(!call_.method, [&] {
        return ResultFormat{call_.method, call_.returns}.convert(invoke(actor->method_of(call_), call_));
      });
    } catch (...) {
      return failed(current_error());
    }
    finished();
  }
  void abandon() override {
    if (is_waiting_) stop_waiting();
  }
  void encode_result(Writer& to) override { result_.write(to); }
  void part_with_result() override {}
  void deliver(CallState& to) override { static_cast<Outcome::State&>(to).value = std::move(result_); }
  void encode_arguments(Writer& to) const override { call_.write(to); }
  std::string_view dynamic_name() const override { return call_.name; }

 private:
  Value run_function() {
    Cancelable cancelable(*this);
    count_toward_max_calls(call_);
    if (has_object_arguments) {
      Outside outside;
      detail::await_object_arguments(*this);
    }
    return run_python(true, [&] {
      Value result = ResultFormat{nullptr, call_.returns}.convert(invoke(function_of(call_), call_, 1));
      store_as_a_whole(result);
      return result;
    });
  }
  void delegate(const HostedActor& actor) {
    Reply reply = make_reply(call_);
    auto work = std::make_shared<Closing>(actor.delegate("call", call_, reply));
    is_waiting_ = std::make_shared<bool>(true);
    cell->call_waits_for(this, reply.state.get());
    detail::when_done(reply.state, [this, work, is_waiting = is_waiting_](Reply::State& answered) {
      if (!*is_waiting) return;
      stop_waiting();
      if (answered.status() == CallState::kFailed) return failed(answered.error());
      result_ = std::move(answered.value).value_or(std::nullopt).value_or(Value());
      finished();
    });
  }
  void stop_waiting() {
    *is_waiting_ = false;
    cell->call_waits_for(this, nullptr);
  }

  Call call_;
  bool is_function_;
  Value result_;
  std::shared_ptr<bool> is_waiting_;
};

Invocation* decode_function(Reader& args) {
  Invocation* invocation = make_function_invocation(Call::read(args));
  invocation->has_object_arguments = args.attachments() != nullptr;
  return invocation;
}

detail::FunctionEntry function_entry("of Python", &decode_function);

struct Classes {
  std::mutex mutex;
  std::map<std::string, ClassTable> tables;
  std::string description;  // Of the hosted actor.
};

Classes& python_classes() {
  static auto* const all = new Classes;
  return *all;
}

void* construct_actor(Reader& args) {
  Call call = read_constructor_arguments(args);
  return run_python(true, [&] {
    nb::object host = invoke(package_attribute("_worker", "Host"), call);
    nb::object instance = host.attr("instance"), runner = host.attr("runner");
    auto concurrency = nb::cast<int>(host.attr("concurrency"));
    auto description = nb::cast<std::string>(host.attr("description"));
    std::lock_guard lock(python_classes().mutex);
    python_classes().tables.at(current().cell->table().name).concurrency = concurrency;
    python_classes().description = std::move(description);
    return new HostedActor{Closing(std::move(host)), instance,
                           runner.is_none() ? nb::handle() : nb::handle(runner)};
  });
}

constexpr MethodEntry kPythonMethods[] = {
    {[](Reader& args) { return make_method_invocation(Call::read_typed(args)); }, true, 0, "a Python method"},
    {[](Reader& args) { return make_method_invocation(Call::read(args)); }, true, 0, "a Python method"},
    {&detail::decode_exit_watch, false},
    {&detail::decode_ping, false}};

const ClassTable& table_for(const std::string& name) {
  std::lock_guard lock(python_classes().mutex);
  auto [entry, is_new] = python_classes().tables.try_emplace(name);
  if (is_new) {
    entry->second = {entry->first.c_str(),
                     &construct_actor,
                     [](void* actor) { delete static_cast<HostedActor*>(actor); },
                     kPythonMethods,
                     std::size(kPythonMethods),
                     1};
  }
  return entry->second;
}

constexpr DynamicClasses kPythonClasses{&table_for, &describe_hosted_actor, &interrupt};

}  // namespace

void bind_host(nb::module_& module) {
  install_dynamic_classes(kPythonClasses);
  nb::class_<Reply>(module, "Reply")
      .def("resolve", &Reply::resolve, nb::arg("result").none())
      .def("reject", &Reply::reject)
      .def("end_stream", [](const Reply& reply) { reply.finish(std::optional<Value>()); });
  module.attr("interrupt_signal") = interrupt_signal();
  module.def("take_interrupt", &take_interrupt);
  module.def("run_worker", [] { run_worker([] { package_attribute("_worker", "on_start")(); }); });
}

const ClassTable& python_class(const std::string& name) {
  const ClassTable* table = find_class(name);
  if (table->methods != kPythonMethods)
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("the class name '{}' is reserved; rename the class", name)));
  return *table;
}

std::string describe_hosted_actor() {
  std::lock_guard lock(python_classes().mutex);
  return python_classes().description;
}

std::uint16_t function_method() { return function_entry.number(); }

Invocation* make_function_invocation(Call call) {
  if (!call.streams) return new PythonInvocation(std::move(call), true);
  return new detail::InvocationOf<detail::Functions, &stream_function>(std::tuple(std::move(call)));
}

Invocation* make_method_invocation(Call call) {
  if (!call.streams) return new PythonInvocation(std::move(call), false);
  return new detail::InvocationOf<HostedActor, &HostedActor::stream>(std::tuple(std::move(call)));
}

}  // namespace troupe::python
