// Values for Python callees. The bytes of a pickled value are the pickle, its small buffers, a BufferPlace
// for each buffer, their count, and the fingerprint of each part. The fingerprints keep a reader from
// combining the pickle with objects of another run of its call.
#include <nanobind/stl/string.h>

#include <cstring>

#include "actors/python/native/arrays.h"
#include "actors/python/native/convert.h"
#include "core/base/clock.h"
#include "core/tensor/tensor_error.h"
#include "runtime/objects/object_client.h"

namespace troupe::python {
namespace {

using Tag = Value::Tag;

constexpr int kPickleProtocol = 5;
constexpr std::size_t kBufferAlignment = 16;
// A smaller share of an object is copied, because another node would have to fetch all of the object.
constexpr std::size_t kMaxObjectPerView = 16;
// Further arrays stay in the bytes, because the objects of a message and of a node are limited.
constexpr std::size_t kMaxStoredParts = 4096;

struct BufferPlace {
  static constexpr std::uint64_t kInBytes = ~std::uint64_t{0};
  std::uint64_t part = kInBytes, offset = 0, size = 0;
};

// What this thread is pickling or unpickling.
struct Pickling {
  Value* written = nullptr;
  std::size_t max_inline_bytes = 0;
  const Value* read = nullptr;
  const std::vector<nb::object>* opened = nullptr;  // The ObjectMemory of each part that is an object.
};
constinit thread_local Pickling pickling;
constinit thread_local PyObject* surveyed = nullptr;

class PicklingScope {
 public:
  explicit PicklingScope(Pickling now) : outer_(std::exchange(pickling, now)) {}
  ~PicklingScope() { pickling = outer_; }
  PicklingScope(const PicklingScope&) = delete;

 private:
  Pickling outer_;
};

template <class T>
void append_plain(std::string& to, const T& value) {
  to.append(reinterpret_cast<const char*>(&value), sizeof value);
}

template <class T>
Value plain_value(Tag tag, T number) {
  Value value{.tag = tag};
  append_plain(value.bytes, number);
  return value;
}

template <class T>
T plain_of(const Value& value) {
  Reader from(std::as_bytes(std::span(value.bytes)));
  return detail::decode_one<T>(from);
}

nb::object checked(PyObject* result) {
  if (result == nullptr) throw nb::python_error();
  return nb::steal(result);
}

// The standard pickler is several times faster than cloudpickle for small values of built-in types.
bool is_built_in(PyObject* object, int& budget) {
  if (--budget < 0) return false;
  if (object == Py_None || PyBool_Check(object) || PyLong_CheckExact(object) || PyFloat_CheckExact(object) ||
      PyUnicode_CheckExact(object) || PyBytes_CheckExact(object))
    return true;
  if (PyTuple_CheckExact(object) || PyList_CheckExact(object)) {
    auto* item_at = PyTuple_CheckExact(object) ? PyTuple_GetItem : PyList_GetItem;
    for (Py_ssize_t index = 0, size = PySequence_Size(object); index < size; ++index) {
      if (!is_built_in(item_at(object, index), budget)) return false;
    }
    return true;
  }
  if (!PyDict_CheckExact(object)) return false;
  PyObject *key = nullptr, *item = nullptr;
  for (Py_ssize_t position = 0; PyDict_Next(object, &position, &key, &item) != 0;) {
    if (!is_built_in(key, budget) || !is_built_in(item, budget)) return false;
  }
  return true;
}

Tensor byte_tensor(std::span<const std::byte> bytes) {
  return Tensor::over(
      std::span(reinterpret_cast<std::uint8_t*>(const_cast<std::byte*>(bytes.data())), bytes.size()),
      {static_cast<std::int64_t>(bytes.size())});
}

// Returns an empty reference if no object store is available.
AnyObject try_to_store(const Tensor& tensor) {
  try {
    return store_tensor(tensor);
  } catch (const Unavailable&) {
    return {};
  }
}

bool is_worth_storing(std::size_t bytes) {
  return bytes >= kMinStoredBytes && pickling.max_inline_bytes != kNeverStored &&
         pickling.written->parts.size() < kMaxStoredParts;
}

// An object with the array's dtype and shape can also be passed to C++ as it is.
Tensor tensor_of_buffer(nb::handle buffer, std::span<const std::byte> bytes) {
  try {
    if (std::optional<Tensor> tensor = view_as_tensor(buffer); tensor && tensor->is_contiguous() &&
                                                               tensor->data() == bytes.data() &&
                                                               tensor->nbytes() == bytes.size())
      return *tensor;
  } catch (const ThrowsError&) {  // A tensor cannot have this dtype or rank.
  }
  return byte_tensor(bytes);
}

std::optional<std::string_view> short_ascii(PyObject* text, std::size_t max_bytes) {
  Py_ssize_t length = PyUnicode_GetLength(text), size = 0;
  if (static_cast<std::size_t>(length) > max_bytes) return std::nullopt;
  const char* bytes = PyUnicode_AsUTF8AndSize(text, &size);
  if (bytes == nullptr) PyErr_Clear();  // It has a lone surrogate.
  if (bytes == nullptr || size != length) return std::nullopt;
  return std::string_view(bytes, static_cast<std::size_t>(size));
}

BufferPlace add_buffer(Value& value, nb::handle buffer) {
  nb::object raw = buffer.attr("raw")();
  Py_buffer view;
  if (PyObject_GetBuffer(raw.ptr(), &view, PyBUF_SIMPLE) != 0) throw nb::python_error();
  std::span bytes(static_cast<const std::byte*>(view.buf), static_cast<std::size_t>(view.len));
  PyBuffer_Release(&view);  // `raw` keeps the memory.
  BufferPlace place{.size = bytes.size()};
  if (is_worth_storing(bytes.size())) {
    const ObjectMemory* memory = ObjectMemory::containing(bytes);
    bool is_shared = memory != nullptr && memory->bytes().size() / kMaxObjectPerView <= bytes.size();
    if (is_shared) place.offset = static_cast<std::uint64_t>(bytes.data() - memory->bytes().data());
    if (AnyObject object = is_shared ? memory->object() : try_to_store(tensor_of_buffer(buffer, bytes))) {
      place.part = value.parts.size();
      value.parts.push_back({std::move(object)});
      return place;
    }
  }
  place.offset = (value.bytes.size() + kBufferAlignment - 1) / kBufferAlignment * kBufferAlignment;
  value.bytes.resize(place.offset);
  value.bytes.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  return place;
}

// Returns 0 if the part is no object, or if its fingerprint is unknown.
std::uint32_t fingerprint_of(const Part& part) {
  const auto* object = std::get_if<AnyObject>(&part.what);
  return object != nullptr ? ObjectClient::get().fingerprint_of(*object->handle()) : 0;
}

// The object describes such an array, and pickling it would take as long as copying it.
std::optional<Value> as_plain_array(nb::handle object) {
  std::optional<Tensor> view = view_plain_array(object);
  if (!view) return std::nullopt;
  // A large share of an object needs no copy, but its offset needs a pickle.
  const ObjectMemory* memory =
      ObjectMemory::containing({static_cast<const std::byte*>(view->data()), view->nbytes()});
  if (memory != nullptr && !memory->holds(*view)) return std::nullopt;
  AnyObject stored = memory != nullptr ? memory->object() : try_to_store(*view);
  if (!stored) return std::nullopt;
  Value value{.tag = Tag::array, .parts = {{std::move(stored)}}};
  append_plain(value.bytes, fingerprint_of(value.parts.front()));
  return value;
}

Value pickle(nb::handle object, std::size_t max_inline_bytes) {
  if (max_inline_bytes != kNeverStored && surveyed == nullptr) {
    if (std::optional<Value> array = as_plain_array(object)) return std::move(*array);
  }
  nb::handle standard_dumps =
      cached([] { return nb::object(nb::module_::import_("pickle").attr("dumps")).release(); });
  nb::handle dumps = cached([] { return package_attribute("_serialization", "dumps"); });
  constexpr int kMaxBuiltInValues = 512;
  Value value{.tag = Tag::pickled};
  PicklingScope scope({.written = &value, .max_inline_bytes = max_inline_bytes});
  int budget = kMaxBuiltInValues;
  nb::list buffers;
  auto data =
      nb::cast<nb::bytes>(is_built_in(object.ptr(), budget)
                              ? standard_dumps(object, kPickleProtocol)
                              : dumps(object, buffers, nb::handle(surveyed != nullptr ? surveyed : Py_None)));
  value.bytes.assign(data.c_str(), data.size());
  std::vector<BufferPlace> places;
  for (nb::handle buffer : buffers) places.push_back(add_buffer(value, buffer));
  for (const BufferPlace& place : places) append_plain(value.bytes, place);
  append_plain(value.bytes, std::uint64_t{places.size()});
  for (const Part& part : value.parts) append_plain(value.bytes, fingerprint_of(part));
  store_if_large(value, max_inline_bytes);
  return value;
}

nb::object slice_of(nb::handle memory, const BufferPlace& place) {
  return checked(PyMemoryView_FromObject(memory.ptr()))[nb::slice(
      static_cast<Py_ssize_t>(place.offset), static_cast<Py_ssize_t>(place.offset + place.size))];
}

bool has_fingerprint(nb::handle memory, std::uint32_t expected) {
  std::uint32_t found = nb::inst_ptr<ObjectMemory>(memory)->fingerprint();
  return found == expected || found == 0 || expected == 0;
}

// Returns an invalid object if the parts come from different runs.
nb::object unpickle_one_run(const Value& value, FetchTimeout timeout) {
  nb::handle loads =
      cached([] { return nb::object(nb::module_::import_("pickle").attr("loads")).release(); });
  std::vector<nb::object> opened(value.parts.size());
  for (std::size_t i = opened.size(); i-- > 0;) {
    if (const auto* object = std::get_if<AnyObject>(&value.parts[i].what))
      opened[i] = ObjectMemory::open(*object, timeout);
  }
  nb::object memory;
  std::span<const std::byte> bytes = std::as_bytes(std::span(value.bytes));
  if (value.tag == Tag::stored) {
    memory = opened.at(opened.size() - 1);
    const ObjectMemory& stored = *nb::inst_ptr<ObjectMemory>(memory);
    bytes = stored.bytes().first(stored.tensor().nbytes());
  } else {
    memory = nb::bytes(value.bytes.data(), value.bytes.size());
  }
  Reader from(bytes);
  for (std::size_t i = opened.size() - (value.tag == Tag::stored ? 1 : 0); i-- > 0;) {
    std::uint32_t expected = 0;
    from.read_back(&expected, sizeof expected);
    if (opened[i].is_valid() && !has_fingerprint(opened[i], expected)) return {};
  }
  PicklingScope scope({.read = &value, .opened = &opened});
  std::uint64_t count = 0;
  from.read_back(&count, sizeof count);
  if (count == 0) return loads(memory);
  nb::list buffers;
  for (BufferPlace place; count > 0; --count) {
    from.read_back(&place, sizeof place);
    buffers.append(slice_of(place.part == BufferPlace::kInBytes ? memory : opened.at(place.part), place));
  }
  buffers.reverse();
  return loads(memory, nb::arg("buffers") = buffers);
}

[[noreturn]] void throw_mixed_runs() {
  throw_failure(Error(ErrorKind::object_lost,
                      "an array of this value is lost and could not be reconstructed: its call is not "
                      "deterministic, so the new array would not fit the rest of the value"));
}

nb::object read_plain_array(const Value& value, FetchTimeout timeout) {
  nb::object memory = ObjectMemory::open(std::get<AnyObject>(value.parts.at(0).what), timeout);
  if (!value.bytes.empty() && !has_fingerprint(memory, plain_of<std::uint32_t>(value))) throw_mixed_runs();
  return to_plain_array(memory);
}

nb::object unpickle(const Value& value, FetchTimeout timeout) {
  // The value may be lost and recomputed while its parts are being opened.
  for (int tries = 0; tries < 2; ++tries) {
    if (nb::object result = unpickle_one_run(value, timeout); result.is_valid()) return result;
  }
  throw_mixed_runs();
}

nb::object restore_part(std::size_t index) {
  if (pickling.read == nullptr) throw nb::type_error("only Troupe can unpickle its own references");
  const auto& part = pickling.read->parts.at(index).what;
  if (const auto* outcome = std::get_if<std::shared_ptr<Outcome>>(&part))
    return nb::cast(PyObjectRef{*outcome});
  if (const auto* actor = std::get_if<std::shared_ptr<Actor>>(&part)) return nb::cast(PyActor{*actor});
  // PyTorch has no read-only tensors.
  return to_torch(nb::cast<const ObjectMemory&>(pickling.opened->at(index)).private_tensor());
}

// Returns None unless the tensor becomes an object.
nb::object reduce_torch_tensor(nb::handle source) {
  std::optional<Tensor> tensor;
  try {
    if (is_pickling()) tensor = view_as_tensor(source);
  } catch (const ThrowsError&) {  // A tensor cannot have this dtype or rank.
  }
  AnyObject object = tensor && is_worth_storing(tensor->nbytes()) ? try_to_store(*tensor) : AnyObject();
  if (!object) return nb::none();
  return reduce_part(Part{std::move(object)}, "a tensor");
}

// Returns nothing for a value that needs a pickle.
std::optional<Value> without_pickle(PyObject* raw, std::size_t max_inline_bytes) {
  if (raw == Py_None) return Value();
  if (PyBool_Check(raw)) return plain_value(Tag::boolean, raw == Py_True);
  if (PyFloat_CheckExact(raw)) return plain_value(Tag::real, PyFloat_AsDouble(raw));
  if (PyLong_CheckExact(raw)) {
    int overflow = 0;
    std::int64_t number = PyLong_AsLongLongAndOverflow(raw, &overflow);
    if (overflow == 0) return plain_value(Tag::integer, number);
  } else if (PyUnicode_CheckExact(raw)) {
    if (auto text = short_ascii(raw, max_inline_bytes))
      return Value{.tag = Tag::text, .bytes = std::string(*text)};
  } else if (PyBytes_CheckExact(raw)) {
    auto size = static_cast<std::size_t>(PyBytes_Size(raw));
    if (size <= max_inline_bytes) return Value{.tag = Tag::bytes, .bytes = {PyBytes_AsString(raw), size}};
  }
  return std::nullopt;
}

}  // namespace

void store_if_large(Value& value, std::size_t max_inline_bytes) {
  if (value.tag != Tag::pickled || value.bytes.size() <= max_inline_bytes) return;
  AnyObject object = try_to_store(byte_tensor(std::as_bytes(std::span(value.bytes))));
  if (!object) return;
  value.tag = Tag::stored;
  value.parts.push_back({std::move(object)});
  std::string().swap(value.bytes);
}

void store_as_a_whole(Value& value) {
  if (value.tag == Tag::array) return value.bytes.clear();  // Nothing else has to fit it.
  auto is_object = [](const Part& part) { return std::holds_alternative<AnyObject>(part.what); };
  if (!value.parts.empty() && std::ranges::all_of(value.parts, is_object)) store_if_large(value, 0);
}

Value to_value(nb::handle object, std::size_t max_inline_bytes) {
  if (std::optional<Value> plain = without_pickle(object.ptr(), max_inline_bytes)) return std::move(*plain);
  return pickle(object, max_inline_bytes);
}

Call to_call(const nb::args& args, const nb::kwargs& kwargs, std::size_t max_inline_bytes) {
  Call call;
  call.arguments.reserve(args.size() + kwargs.size() + 1);
  std::vector<nb::handle> pickled;
  std::size_t first_pickled = 0;
  auto add = [&](nb::handle argument) {
    if (std::optional<Value> plain = without_pickle(argument.ptr(), max_inline_bytes)) {
      call.arguments.push_back(std::move(*plain));
    } else if (nb::isinstance<PyObjectRef>(argument)) {
      call.arguments.push_back(
          {.tag = Tag::reference, .parts = {{nb::cast<const PyObjectRef&>(argument).outcome}}});
    } else {
      if (pickled.empty()) first_pickled = call.arguments.size();
      pickled.push_back(argument);
      call.arguments.push_back({.tag = Tag::joined});
    }
  };
  for (nb::handle argument : args) add(argument);
  for (auto [keyword, argument] : kwargs) {
    call.keywords.push_back(nb::cast<std::string>(keyword));
    add(argument);
  }
  if (pickled.size() == 1) call.arguments[first_pickled] = pickle(pickled.front(), max_inline_bytes);
  if (pickled.size() <= 1) return call;
  nb::list all;
  for (nb::handle argument : pickled) all.append(argument);
  call.arguments[first_pickled] = pickle(nb::tuple(all), max_inline_bytes);
  call.joined = static_cast<std::uint32_t>(call.arguments.size() - first_pickled);
  return call;
}

nb::object to_python(const Value& value, FetchTimeout timeout) {
  switch (value.tag) {
    case Tag::none:
      return nb::none();
    case Tag::boolean:
      return nb::bool_(plain_of<bool>(value));
    case Tag::integer:
      return nb::int_(plain_of<std::int64_t>(value));
    case Tag::real:
      return nb::float_(plain_of<double>(value));
    case Tag::text:
      return nb::str(value.bytes.data(), value.bytes.size());
    case Tag::bytes:
      return nb::bytes(value.bytes.data(), value.bytes.size());
    case Tag::pickled:
    case Tag::stored:
      return unpickle(value, timeout);
    case Tag::array:
      return read_plain_array(value, timeout);
    case Tag::reference:
      return to_python(*std::get<std::shared_ptr<Outcome>>(value.parts.at(0).what), timeout);
    case Tag::typed:
    case Tag::object:
      return from_cpp(value, timeout);
    case Tag::several:
    case Tag::joined:
      break;
  }
  throw DecodeError("a value has several results");
}

void raise_error(const Error& error, Origin origin) {
  nb::handle from_error = cached([] { return package_attribute("exceptions", "_from_error"); });
  nb::object exception = from_error(nb::cast(error, nb::rv_policy::copy), origin != Origin::runtime,
                                    origin == Origin::python_function);
  PyErr_SetObject(exception.type().ptr(), exception.ptr());
  throw nb::python_error();
}

nb::object to_python(const Outcome& outcome, FetchTimeout timeout) {
  if (const Error* error = outcome.error()) raise_error(*error, outcome.origin());
  return to_python(outcome.value(), timeout);
}

nb::object wait_and_read(Outcome& outcome, std::int64_t limit) {
  if (!outcome.is_done() && !without_gil([&] { return outcome.wait(limit); })) {
    PyErr_SetString(package_attribute("exceptions", "GetTimeoutError").ptr(),
                    "the result is not ready after the timeout; the call continues");
    throw nb::python_error();
  }
  if (limit == 0) return to_python(outcome);
  // Even with a timeout of 0, an object on this node has to be opened.
  constexpr FetchTimeout kMinFetchTimeout{1000};
  return to_python(outcome, std::max(kMinFetchTimeout, std::chrono::duration_cast<FetchTimeout>(
                                                           std::chrono::nanoseconds(limit - steady_ns()))));
}

nb::tuple reduce_part(Part part, const char* class_name) {
  nb::handle restore = cached([] { return package_attribute("_serialization", "restore_part"); });
  if (pickling.written == nullptr)
    throw nb::type_error((std::string(class_name) +
                          " can be pickled only as an argument or a result of a call, or by troupe.put()")
                             .c_str());
  pickling.written->parts.push_back(std::move(part));
  return nb::make_tuple(restore, nb::make_tuple(pickling.written->parts.size() - 1));
}

Survey::Survey() : outer_(std::exchange(surveyed, seen_.ptr())) {}
Survey::~Survey() { surveyed = outer_; }

std::string Survey::libraries(const char* function) const {
  return nb::cast<std::string>(package_attribute("_preload", function)(seen_));
}

bool is_pickling() { return pickling.written != nullptr; }

void bind_parts(nb::module_& module) {
  module.def("restore_part", &restore_part);
  module.def("reduce_torch_tensor", &reduce_torch_tensor);
}

}  // namespace troupe::python
