// ObjectRef, streams, and the waits for them.
#include <fmt/core.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include "actors/python/native/bindings.h"
#include "actors/python/native/mailbox.h"

namespace troupe::python {
namespace {

std::int64_t limit_of(std::optional<double> timeout) {
  return timeout ? detail::limit_after(duration_of(*timeout, "timeout")) : 0;
}

std::string hex_of(const PyObjectRef& ref) {
  return fmt::format("{:016x}{:016x}", ref.outcome->id().first, ref.outcome->id().second);
}

nb::object put_value(nb::handle object) {
  Value value = to_value(object);
  Outcomes pending;
  value.add_pending(pending);
  if (pending.empty()) return to_reference(std::make_shared<Outcome>(std::move(value)));
  DuringMethods during_methods(true);
  Future<Value> complete = when_all_are_done(pending).then([value = std::move(value)] { return value; });
  return to_reference(std::make_shared<Outcome>(complete.release(), Origin::runtime));
}

std::pair<nb::list, nb::list> wait_for_references(const nb::list& refs, std::size_t count,
                                                  std::optional<double> timeout) {
  std::int64_t limit = limit_of(timeout);
  std::vector<std::pair<nb::object, std::shared_ptr<Outcome>>> all;
  std::vector<Outcome::Id> ids;
  Outcomes pending;
  for (nb::handle ref : refs) {
    if (!nb::isinstance<PyObjectRef>(ref))
      throw nb::type_error(fmt::format("wait() takes a list of ObjectRefs, got an element of type {}",
                                       nb::inst_name(ref).c_str())
                               .c_str());
    const auto& outcome = all.emplace_back(nb::borrow(ref), nb::cast<const PyObjectRef&>(ref).outcome).second;
    ids.push_back(outcome->id());
    if (!outcome->is_done()) pending.push_back(outcome);
  }
  std::ranges::sort(ids);
  if (std::ranges::adjacent_find(ids) != ids.end())
    throw nb::value_error("wait() takes distinct ObjectRefs, got one of them twice");
  if (std::size_t done = all.size() - pending.size(); done < count)
    without_gil([&] { wait_for_some(pending, count - done, limit); });
  std::pair<nb::list, nb::list> lists;
  for (const auto& [ref, outcome] : all)
    (lists.first.size() < count && outcome->is_done() ? lists.first : lists.second).append(ref);
  return lists;
}

void notify(const PyObjectRef& ref, const PyMailbox& to, std::uint64_t tag) {
  ref.outcome->subscribe(std::make_shared<Outcome::Listener>(
      [mailbox = to.mailbox, tag] { mailbox->post([tag] { return nb::int_(tag); }); }));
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
      if (next->error() == nullptr && *item_)
        return to_reference(std::make_shared<Outcome>(std::move(**item_)));
      items_ = nullptr;
      if (next->error() != nullptr) return to_reference(std::move(next));
    }
    return nb::none();
  }

  bool has_ended() const { return !items_; }
  void cancel() {
    if (!items_) return;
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
  static nb::handle generator_class = package_attribute("_objects", "ObjectRefGenerator");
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
      .def("__reduce__", [](const PyObjectRef& self) { return reduce_part({self.outcome}, "an ObjectRef"); });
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
  module.def("put", &put_value, nb::arg("value").none());
  module.def("wait", &wait_for_references, nb::arg("refs"), nb::arg("count"), nb::arg("timeout").none());
  module.def("cancel", [](const PyObjectRef& ref) { ref.outcome->cancel(); });
  module.def("notify", &notify);
}

}  // namespace troupe::python
