#include "actors/python/native/arrays.h"

#include <dlpack/dlpack.h>
#include <nanobind/ndarray.h>

#include <array>
#include <map>

#include "core/tensor/dlpack.h"
#include "runtime/objects/object_client.h"

namespace troupe::python {
namespace {

// The GIL guards it.
std::multimap<const std::byte*, const ObjectMemory*>& open_objects() {
  static auto* const all = new std::multimap<const std::byte*, const ObjectMemory*>;
  return *all;
}

// The formats of the buffer protocol, which NumPy also takes as dtypes.
constexpr std::array<std::pair<std::string_view, DType>, 9> kPlainFormats = {{{"e", DType::f16},
                                                                              {"f", DType::f32},
                                                                              {"d", DType::f64},
                                                                              {"b", DType::i8},
                                                                              {"h", DType::i16},
                                                                              {"i", DType::i32},
                                                                              {"l", DType::i64},
                                                                              {"B", DType::u8},
                                                                              {"?", dtype_of<bool>()}}};

nb::handle array_class() {
  return cached([] { return nb::object(nb::module_::import_("numpy").attr("ndarray")).release(); });
}

int get_object_buffer(PyObject* self, Py_buffer* view, int flags) {
  std::span<const std::byte> bytes = nb::inst_ptr<ObjectMemory>(self)->bytes();
  return PyBuffer_FillInfo(view, self, const_cast<std::byte*>(bytes.data()),
                           static_cast<Py_ssize_t>(bytes.size()), 1, flags);
}

template <class... Annotation>
std::optional<Tensor> import_array(nb::handle source) {
  auto array = std::make_shared<nb::ndarray<Annotation...>>();
  if (!nb::try_cast(source, *array, false) || !array->is_valid()) return std::nullopt;
  DLManagedTensor managed{};
  managed.dl_tensor = {const_cast<void*>(static_cast<const void*>(array->data())),
                       {static_cast<DLDeviceType>(array->device_type()), array->device_id()},
                       static_cast<int>(array->ndim()),
                       {array->dtype().code, array->dtype().bits, array->dtype().lanes},
                       const_cast<std::int64_t*>(array->shape_ptr()),
                       const_cast<std::int64_t*>(array->stride_ptr()),
                       0};
  Tensor view = from_dlpack(&managed);
  return Tensor::over(view.data(), view.dtype(), view.shape(), view.strides(), view.device(),
                      release_with_gil(std::move(array)));
}

template <class... Annotation>
nb::object export_array(const Tensor& tensor, nb::handle owner) {
  DLManagedTensor* managed = to_dlpack(tensor);
  nb::capsule capsule(managed, [](void* exported) noexcept {
    auto* self = static_cast<DLManagedTensor*>(exported);
    self->deleter(self);
  });
  nb::object owners = nb::make_tuple(capsule, owner ? owner : nb::none());
  const DLTensor& from = managed->dl_tensor;
  std::vector<std::size_t> shape(from.shape, from.shape + from.ndim);
  static std::max_align_t no_elements;  // An empty tensor may have no address.
  nb::ndarray<Annotation...> array(
      from.data != nullptr ? from.data : &no_elements, shape.size(), shape.data(), owners, from.strides,
      {from.dtype.code, from.dtype.bits, from.dtype.lanes}, from.device.device_type, from.device.device_id);
  return nb::cast(array, nb::rv_policy::reference);
}

}  // namespace

nb::object ObjectMemory::open(const AnyObject& object, std::chrono::milliseconds timeout) {
  if (!object) detail::no_object();
  expect_session(current_session());
  std::optional<ObjectBytes> bytes = ObjectClient::get().try_open(*object.handle());
  if (!bytes) bytes = without_gil([&] { return detail::open_object_now(object.handle(), timeout); });
  return nb::cast(new ObjectMemory(object, std::move(*bytes)), nb::rv_policy::take_ownership);
}

const ObjectMemory* ObjectMemory::containing(std::span<const std::byte> bytes) {
  auto after = open_objects().upper_bound(bytes.data());
  if (after == open_objects().begin()) return nullptr;
  const ObjectMemory* memory = std::prev(after)->second;
  bool contains = bytes.data() + bytes.size() <= memory->bytes().data() + memory->bytes().size();
  return contains && !memory->object().handle()->lost() ? memory : nullptr;
}

void ObjectMemory::bind(nb::module_& module) {
  static const PyType_Slot slots[] = {{Py_bf_getbuffer, reinterpret_cast<void*>(get_object_buffer)},
                                      {0, nullptr}};
  nb::class_<ObjectMemory>(module, "ObjectMemory", nb::type_slots(slots));  // NOLINT(bugprone-unused-raii)
}

ObjectMemory::ObjectMemory(const AnyObject& object, ObjectBytes bytes)
    : object_(object.handle()),
      bytes_(std::move(bytes)),
      fingerprint_(ObjectClient::get().fingerprint_of(*object_.handle())) {
  open_objects().emplace(bytes_.bytes.data(), this);
}

ObjectMemory::~ObjectMemory() {
  auto entry = open_objects().lower_bound(bytes_.bytes.data());
  while (entry->second != this) ++entry;
  open_objects().erase(entry);
}

Tensor ObjectMemory::tensor() const { return *detail::ObjectFormat<Tensor>::open(bytes_); }

bool ObjectMemory::holds(const Tensor& contiguous) const {
  try {
    Tensor stored = tensor();
    return stored.defined() && stored.data() == contiguous.data() && stored.dtype() == contiguous.dtype() &&
           stored.shape() == contiguous.shape();
  } catch (const DecodeError&) {  // The object has another type.
    return false;
  }
}

Tensor ObjectMemory::private_tensor() const {
  Tensor shared = tensor();
  auto pages = shared.nbytes() >= kMinStoredBytes
                   ? ObjectClient::map_copy_on_write(*object_.handle(), 0, shared.nbytes())
                   : nullptr;
  if (!pages) return without_gil([&] { return shared.clone(); });
  void* data = pages.get();
  auto owner = std::make_shared<std::pair<Tensor, std::shared_ptr<std::byte>>>(shared, std::move(pages));
  return Tensor::over(data, shared.dtype(), shared.shape(), shared.strides(), Device::cpu(),
                      std::move(owner));
}

std::optional<Tensor> view_as_tensor(nb::handle array, bool is_written) {
  if (nb::hasattr(array, "_mask")) return std::nullopt;  // A masked array would lose its mask.
  if (PyObject_CheckBuffer(array.ptr()) != 0)
    return is_written ? import_array<>(array) : import_array<nb::ro>(array);
  nb::handle prepare = cached([] { return package_attribute("_serialization", "prepare_tensor"); });
  nb::object prepared = prepare(array);
  return is_written ? import_array<>(prepared) : import_array<nb::ro>(prepared);
}

std::optional<Tensor> view_plain_array(nb::handle object) {
  if (PyObject_CheckBuffer(object.ptr()) == 0 ||
      PyDict_GetItemString(PyImport_GetModuleDict(), "numpy") == nullptr ||
      !object.type().is(array_class()) || nb::cast<int>(object.attr("dtype").attr("isbuiltin")) != 1)
    return std::nullopt;
  Py_buffer view;
  if (PyObject_GetBuffer(object.ptr(), &view, PyBUF_C_CONTIGUOUS | PyBUF_FORMAT) != 0) {
    PyErr_Clear();
    return std::nullopt;
  }
  std::unique_ptr<Py_buffer, decltype(&PyBuffer_Release)> release(&view, PyBuffer_Release);
  auto format = std::ranges::find(kPlainFormats, view.format, [](const auto& one) { return one.first; });
  if (format == kPlainFormats.end() || view.ndim > Dims::kMostDims ||
      static_cast<std::size_t>(view.len) < kMinStoredBytes)
    return std::nullopt;
  Dims shape(std::span<const std::int64_t>(view.shape, static_cast<std::size_t>(view.ndim)));
  return Tensor::over(view.buf, format->second, shape, row_major(shape), Device::cpu(), nullptr);
}

nb::object to_plain_array(nb::handle memory) {
  Tensor tensor = nb::inst_ptr<ObjectMemory>(memory)->tensor();
  auto format = std::ranges::find(kPlainFormats, tensor.dtype(), [](const auto& one) { return one.second; });
  if (format == kPlainFormats.end()) throw DecodeError("an array has an unknown dtype");
  nb::list shape;
  for (int axis = 0; axis < tensor.rank(); ++axis) shape.append(tensor.size(axis));
  return array_class()(shape, format->first.data(), memory);
}

AnyObject store_tensor(const Tensor& tensor) {
  if (tensor.defined() && tensor.device().is_cpu() && tensor.is_contiguous()) {
    const ObjectMemory* memory =
        ObjectMemory::containing({static_cast<const std::byte*>(tensor.data()), tensor.nbytes()});
    if (memory != nullptr && memory->holds(tensor)) return memory->object();
  }
  return without_gil([&] { return put(tensor); });
}

nb::object to_array(const Tensor& tensor, nb::handle owner) {
  if (!tensor.defined()) return nb::none();
  if (!tensor.device().is_cpu()) return to_torch(tensor);
  if (tensor.dtype() == DType::bf16) return to_torch(tensor.clone());
  return export_array<nb::numpy, nb::ro>(tensor, owner);
}

nb::object to_torch(const Tensor& tensor) { return export_array<nb::pytorch>(tensor, {}); }

}  // namespace troupe::python
