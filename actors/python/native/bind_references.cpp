// ObjectRef, streams, and the waits for them.
#include <fmt/core.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include "actors/python/native/bindings.h"
#include "actors/python/native/mailbox.h"
#include "actors/python/native/promises.h"

namespace troupe::python {
namespace {

std::int64_t limit_of(std::optional<double> timeout) {
  return timeout ? detail::limit_after(duration_of(*timeout, "timeout")) : 0;
}

std::string hex_of(const PyObjectRef& ref) {
  return fmt::format("{:016x}{:016x}", ref.outcome->id().first, ref.outcome->id().second);
}

nb::tuple reduce_reference(const PyObjectRef& ref) {
  nb::handle borrow = cached([] { return package_attribute("_serialization", "borrow"); });
  Outcome& outcome = *ref.outcome;
  if (outcome.is_done() || !is_pickling()) return reduce_part({ref.outcome}, "an ObjectRef");
  std::shared_ptr<Actor> promise = outcome.promise.lock();
  if (!promise) outcome.promise = promise = without_gil([&] { return publish(ref.outcome); });
  return nb::make_tuple(borrow, nb::make_tuple(PyActor{promise}, outcome.id()));
}

PyObjectRef borrow_reference(const PyActor& promise, const Outcome::Id& id) {
  auto outcome = std::make_shared<Outcome>(await_published(promise.actor), Origin::runtime, id);
  outcome->keep_alive(promise.actor);
  outcome->promise = promise.actor;
  outcome->is_borrowed = true;
  return {outcome};
}

void cancel_reference(const PyObjectRef& ref, bool with_force) {
  if (!ref.outcome->is_borrowed) return ref.outcome->cancel(with_force);
  if (std::shared_ptr<Actor> promise = ref.outcome->promise.lock(); promise && !ref.outcome->is_done())
    cancel_published(promise, with_force);
}

Outcomes outcomes_of(const nb::tuple& refs, const char* caller) {
  Outcomes outcomes;
  for (nb::handle ref : refs) {
    if (!nb::isinstance<PyObjectRef>(ref))
      throw nb::type_error(fmt::format("{}() takes a list of ObjectRefs, got an element of type {}", caller,
                                       nb::inst_name(ref).c_str())
                               .c_str());
    outcomes.push_back(nb::cast<const PyObjectRef&>(ref).outcome);
  }
  return outcomes;
}

Outcomes pending_among(Outcomes outcomes) {
  std::erase_if(outcomes, [](const auto& outcome) { return outcome->is_done(); });
  return outcomes;
}

nb::list get_values(nb::handle refs, std::optional<double> timeout) {
  std::int64_t limit = limit_of(timeout);
  Outcomes all = outcomes_of(nb::tuple(refs), "get");
  if (!pending_among(all).empty()) without_gil([&] { wait_for_values(all, limit); });
  for (const auto& outcome : all) {
    if (outcome->is_done() && outcome->error() != nullptr) raise_error(*outcome->error(), outcome->origin());
  }
  nb::list values;
  for (const auto& outcome : all) values.append(wait_and_read(*outcome, limit));
  return values;
}

std::pair<nb::list, nb::list> wait_for_references(const nb::list& refs, std::size_t count,
                                                  std::optional<double> timeout) {
  std::int64_t limit = limit_of(timeout);
  nb::tuple given(refs);
  Outcomes all = outcomes_of(given, "wait"), pending = pending_among(all);
  std::vector<Outcome::Id> ids;
  for (const auto& outcome : all) ids.push_back(outcome->id());
  std::ranges::sort(ids);
  if (std::ranges::adjacent_find(ids) != ids.end())
    throw nb::value_error("wait() takes distinct ObjectRefs, got one of them twice");
  if (std::size_t done = all.size() - pending.size(); done < count)
    without_gil([&] { wait_for_some(pending, count - done, limit); });
  std::pair<nb::list, nb::list> lists;
  for (std::size_t i = 0; i < all.size(); ++i)
    (lists.first.size() < count && all[i]->is_done() ? lists.first : lists.second).append(given[i]);
  return lists;
}

void notify(const PyObjectRef& ref, const PyMailbox& to, std::uint64_t tag) {
  ref.outcome->subscribe(std::make_shared<Outcome::Listener>(
      [mailbox = to.mailbox, tag](const Outcome&) { mailbox->post([tag] { return nb::int_(tag); }); }));
}

// Reads a stream one item ahead, so that a wait that is interrupted loses nothing.
class PyStream {
 public:
  explicit PyStream(ItemStream items) : items_(std::make_shared<ItemStream>(std::move(items))) {}

  // Returns a reference that is done when take() will not wait.
  PyObjectRef peek() {
    if (next_) return {next_};
    item_ = std::make_shared<std::optional<Value>>();
    DuringMethods during_methods(true);
    auto keep = [method = items_->method, item = item_](const std::optional<StreamItem>& arrived) {
      if (arrived) *item = arrived->to_value(method);
      return Value();
    };
    next_ = std::make_shared<Outcome>(items_->next().then(keep).release(), items_->origin());
    return {next_};
  }

  // Returns None at the end. An error is the last item.
  nb::object take() {
    while (items_) {
      std::shared_ptr<Outcome> next = peek().outcome;
      if (!next->is_done()) without_gil([&] { next->wait(0); });
      if (next != next_) continue;  // Another thread has taken it.
      next_ = nullptr;
      if (next->error() == nullptr && *item_) {
        if (items_->function) items_->function->get().grant_item();
        return to_reference(std::make_shared<Outcome>(std::move(**item_)));
      }
      items_ = nullptr;
      if (next->error() != nullptr) return to_reference(std::move(next));
    }
    return nb::none();
  }

  bool has_ended() const { return !items_; }
  void cancel(bool with_force) {
    if (!items_) return;
    if (items_->function) items_->function->get().cancel(with_force);
    Stream<StreamItem> dropped = std::move(items_->stream.get());
    items_->actor = nullptr;
    next_ = std::make_shared<Outcome>(Error(ErrorKind::cancelled, "the caller canceled the call"));
  }

 private:
  std::shared_ptr<ItemStream> items_;
  std::shared_ptr<Outcome> next_;
  std::shared_ptr<std::optional<Value>> item_;
};

}  // namespace

std::chrono::nanoseconds duration_of(double seconds, const char* name) {
  if (!(seconds >= 0))
    throw nb::value_error(fmt::format("{} must be >= 0 seconds or None, got {}", name, seconds).c_str());
  constexpr std::chrono::duration<double> kLongest = std::chrono::years(100);
  return std::chrono::duration_cast<std::chrono::nanoseconds>(
      std::min(std::chrono::duration<double>(seconds), kLongest));
}

nb::object to_reference(std::shared_ptr<Outcome> outcome) {
  return nb::cast(PyObjectRef{std::move(outcome)});
}

nb::object to_generator(ItemStream stream) {
  nb::handle generator_class = cached([] { return package_attribute("_objects", "ObjectRefGenerator"); });
  return generator_class(PyStream(std::move(stream)));
}

void bind_references(nb::module_& module) {
  auto as_future = [](nb::handle self) { return package_attribute("_objects", "future_of")(self); };
  nb::class_<PyObjectRef>(module, "ObjectRef", nb::is_generic(), nb::is_weak_referenceable(),
                          "A result that may not be ready yet, or a value of troupe.put().")
      .def(
          "get",
          [](const PyObjectRef& self, std::optional<double> timeout) {
            return wait_and_read(*self.outcome, limit_of(timeout));
          },
          nb::arg("timeout") = nb::none(), "Waits for the value, or raises the call's exception.")
      .def("future", as_future, "Returns a concurrent.futures.Future of the value.")
      .def("__await__",
           [](nb::handle self) {
             return package_attribute("_objects", "await_reference")(self).attr("__await__")();
           })
      .def("hex", &hex_of)
      .def("__repr__", [](const PyObjectRef& self) { return "ObjectRef(" + hex_of(self) + ")"; })
      .def("__hash__",
           [](const PyObjectRef& self) { return self.outcome->id().first ^ self.outcome->id().second; })
      .def(
          "__eq__",
          [](const PyObjectRef& self, const PyObjectRef& other) {
            return self.outcome->id() == other.outcome->id();
          },
          nb::is_operator())
      .def("__copy__", [](nb::object self) { return self; })
      .def("__deepcopy__", [](nb::object self, nb::handle) { return self; })
      .def("__reduce__", &reduce_reference);
  nb::class_<PyStream>(module, "Stream")
      .def("peek",
           [](PyStream& self) {
             return self.has_ended() ? PyObjectRef{std::make_shared<Outcome>(Value())} : self.peek();
           })
      .def("take", &PyStream::take)
      .def("cancel", &PyStream::cancel);
  nb::class_<PyMailbox>(module, "Mailbox")
      .def(nb::init<>())
      .def("fileno", [](const PyMailbox& self) { return self.mailbox->descriptor(); })
      .def("take", [](const PyMailbox& self) { return self.mailbox->take(); });
  module.def(
      "put", [](nb::handle value) { return PyObjectRef{std::make_shared<Outcome>(to_value(value))}; },
      nb::arg("value").none());
  module.def("wait", &wait_for_references, nb::arg("refs"), nb::arg("count"), nb::arg("timeout").none());
  module.def("cancel", &cancel_reference);
  module.def("cancel_at_exit", [](const PyObjectRef& ref) {
    if (CallState* state = ref.outcome->state()) state->cancel_at_exit();
  });
  module.def("borrow", &borrow_reference);
  module.def("get", &get_values, nb::arg("refs"), nb::arg("timeout").none());
  module.def("notify", &notify);
}

}  // namespace troupe::python
