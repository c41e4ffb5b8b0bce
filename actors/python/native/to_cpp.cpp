// Writes Python objects as C++ types.
#include <fmt/core.h>
#include <fmt/ranges.h>
#include <nanobind/stl/string.h>

#include <cmath>

#include "actors/python/native/arrays.h"
#include "actors/python/native/convert.h"
#include "actors/python/native/numbers.h"

namespace troupe::python {
namespace {

using codec_internal::Form;
using codec_internal::Meaning;

struct Mismatch {
  std::string expected, got;
  std::string path = {};  // From the outermost value, such as "[2].x".
};

std::string describe_object(nb::handle object) {
  constexpr std::size_t kMaxLength = 40;
  std::string name = nb::cast<std::string>(object.type().attr("__name__"));
  PyObject* raw = object.ptr();
  if (object.is_none()) return "None";
  if (PyList_Check(raw) || PyTuple_Check(raw))
    return fmt::format("a {} of {} elements", name, nb::len(object));
  bool is_short = PyFloat_Check(raw) || (PyUnicode_Check(raw) && nb::len(object) <= kMaxLength) ||
                  (PyLong_Check(raw) && nb::cast<std::size_t>(object.attr("bit_length")()) <= 3 * kMaxLength);
  return is_short ? fmt::format("{} {}", name, nb::repr(object).c_str()) : name;
}

// The kind that from_cpp() would give the object. The others count as a tensor.
Kind natural_kind(nb::handle object) {
  PyObject* raw = object.ptr();
  if (raw == Py_None) return Kind::none;
  if (PyBool_Check(raw)) return Kind::boolean;
  if (PyLong_Check(raw)) return Kind::integer;
  if (PyFloat_Check(raw)) return Kind::real;
  if (PyComplex_Check(raw)) return Kind::complex;
  if (PyUnicode_Check(raw)) return Kind::text;
  if (PyBytes_Check(raw)) return Kind::bytes;
  if (PyList_Check(raw)) return Kind::list;
  if (PyTuple_Check(raw)) return Kind::tuple;
  if (PyAnySet_Check(raw)) return Kind::set;
  if (PyDict_Check(raw)) return Kind::map;
  if (nb::isinstance<PyObjectRef>(object)) return Kind::object;
  // A scalar of NumPy stands for its Python value.
  if (nb::hasattr(object, "item") && !nb::hasattr(object, "__len__")) {
    nb::object item = object.attr("item")();
    if (!item.type().is(object.type())) return natural_kind(item);
  }
  return Kind::tensor;
}

bool has_exact_kind(const TypedMethod& method, const ValueType& type, nb::handle object) {
  Kind natural = natural_kind(object);
  return std::ranges::any_of(method.alternatives_of(type), [&](const std::pair<Kind, const ValueType*>& one) {
    return one.first == natural || (one.first == Kind::pairs && natural == Kind::list) ||
           (one.first == Kind::structure && natural == Kind::map);
  });
}

class CppWriter {
 public:
  CppWriter(const std::shared_ptr<const TypedMethod>& method, std::uint32_t type)
      : method_(*method),
        value_{.tag = Value::Tag::typed, .is_for_cpp = true, .type = type, .method = method} {}

  Value take() { return std::move(value_); }

  void write(const ValueType& type, nb::handle object) {
    Kind kind = method_.kind_of(type);
    if (kind == Kind::integer) return write_integer(type, object);
    if (kind == Kind::real) return write_real(type, object);
    expect_stack();
    switch (kind) {
      case Kind::none:
        return require(object.is_none(), "None", object);
      case Kind::boolean:
        require(natural_kind(object) == Kind::boolean, type, object);
        return append(nb::cast<bool>(nb::bool_(object)));
      case Kind::complex:
        require(PyNumber_Check(object.ptr()) != 0 && nb::hasattr(object, "imag"), type, object);
        write(method_.part(type), object.attr("real"));
        return write(method_.part(type), object.attr("imag"));
      case Kind::text:
        return write_text(type, object);
      case Kind::bytes:
      case Kind::list:
      case Kind::set:
        return write_elements(type, object);
      case Kind::map:
      case Kind::pairs:
        return write_entries(type, object);
      case Kind::tuple:
        return write_tuple(type, object);
      case Kind::structure:
        return write_fields(type, object);
      case Kind::optional:
        append(object.is_none() == (type.form == Form::optional));
        return object.is_none() ? void() : write(method_.part(type), object);
      case Kind::variant:
        return write_alternative(type, object);
      case Kind::wrapper:
        return write_wrapped(type, object);
      case Kind::tensor:
        return add_part({tensor_of(object)});
      case Kind::actor:
        return add_part({actor_of(object)});
      case Kind::object:
        return add_part({object_of(type, object)});
      default:
        throw nb::type_error(method_.problem().c_str());
    }
  }

 private:
  template <class T>
  void append(T number) {
    value_.bytes.append(reinterpret_cast<const char*>(&number), sizeof number);
  }
  void add_part(Part part) {
    part.offset = value_.bytes.size();
    value_.parts.push_back(std::move(part));
  }
  static void require(bool holds, const std::string& expected, nb::handle object) {
    if (holds) return;
    PyErr_Clear();
    throw Mismatch{expected, describe_object(object)};
  }
  void require(bool holds, const ValueType& type, nb::handle object) const {
    if (!holds) require(false, method_.text_of(type), object);
  }
  template <class Name>
  void write_part(const ValueType& type, nb::handle object, Name name) {
    try {
      write(type, object);
    } catch (Mismatch& mismatch) {
      mismatch.path.insert(0, name());
      throw;
    }
  }
  void write_at(const ValueType& type, nb::handle object, std::size_t index) {
    write_part(type, object, [&] { return fmt::format("[{}]", index); });
  }

  void write_integer(const ValueType& type, nb::handle object) {
    nb::object number = nb::steal(PyNumber_Index(object.ptr()));
    require(number.is_valid(), type, object);
    with_number_type(type, [&]<class T>(T converted) {
      if constexpr (std::is_integral_v<T> && !std::is_same_v<T, bool>) {
        if (!nb::try_cast(number, converted))
          require(false,
                  fmt::format("{}, from {} to {}", method_.text_of(type), std::numeric_limits<T>::min(),
                              std::numeric_limits<T>::max()),
                  number);
        append(converted);
      }
    });
  }

  void write_real(const ValueType& type, nb::handle object) {
    if (!PyFloat_CheckExact(object.ptr())) require(natural_kind(object) != Kind::complex, type, object);
    double number = PyFloat_AsDouble(object.ptr());
    require(PyErr_Occurred() == nullptr, type, object);
    if (type.size == sizeof number) return append(number);
    require(std::isinf(static_cast<float>(number)) == std::isinf(number), "in the range of float32", object);
    append(static_cast<float>(number));
  }

  void write_wrapped(const ValueType& type, nb::handle object) {
    try {
      write(method_.part(type), object);
    } catch (Mismatch& mismatch) {
      mismatch.expected = fmt::format("{} as {}", method_.text_of(type), mismatch.expected);
      throw;
    }
  }

  void write_text(const ValueType& type, nb::handle object) {
    std::uint64_t unit = method_.part(type).size;
    nb::object text = nb::steal(PyOS_FSPath(object.ptr()));
    require(text.is_valid() && (unit == 1 || PyUnicode_Check(text.ptr())), type, object);
    TextEncoding encoding = text_encoding(unit);
    if (PyUnicode_Check(text.ptr()))
      text = nb::steal(PyUnicode_AsEncodedString(text.ptr(), encoding.name, encoding.errors));
    require(text.is_valid(), "text without lone surrogates", object);
    auto size = static_cast<std::uint64_t>(PyBytes_Size(text.ptr()));
    append(size / unit);
    value_.bytes.append(PyBytes_AsString(text.ptr()), size);
  }

  void write_count(const ValueType& type, std::uint64_t count, nb::handle object) {
    if (type.form == Form::array) return require(count == type.size, type, object);
    append(count);
  }

  // Copies an array or a bytes object whose elements have exactly the right type.
  bool try_to_copy_elements(const ValueType& type, nb::handle object) {
    const ValueType& element = method_.part(type);
    bool is_bytes = method_.kind_of(type) == Kind::bytes;
    if ((!is_bytes && element.form > Form::floating_point) || PyList_Check(object.ptr()) ||
        PyTuple_Check(object.ptr()))
      return false;
    std::optional<Tensor> tensor;
    try {
      tensor = view_as_tensor(object);
    } catch (const ThrowsError&) {  // A tensor cannot have this dtype or rank.
    }
    if (!tensor || tensor->rank() != 1 || !tensor->device().is_cpu() ||
        tensor->dtype() != (is_bytes ? DType::u8 : dtype_of_number(element)))
      return false;
    Tensor packed = tensor->contiguous();
    write_count(type, static_cast<std::uint64_t>(packed.numel()), object);
    if (packed.nbytes() > 0) value_.bytes.append(static_cast<const char*>(packed.data()), packed.nbytes());
    return true;
  }

  nb::tuple elements_of(const ValueType& type, nb::handle object, bool may_be_set = false) const {
    PyObject* raw = object.ptr();
    bool is_sequence = PySequence_Check(raw) != 0 && !PyUnicode_Check(raw) && !PyBytes_Check(raw);
    require(is_sequence || (may_be_set && PyAnySet_Check(raw)), type, object);
    nb::object elements = nb::steal(PySequence_Tuple(raw));
    require(elements.is_valid(), type, object);
    return nb::borrow<nb::tuple>(elements);
  }

  void write_elements(const ValueType& type, nb::handle object) {
    if (try_to_copy_elements(type, object)) return;
    nb::tuple elements = elements_of(type, object, type.form == Form::sequence && type.size != 0);
    write_count(type, elements.size(), object);
    for (std::size_t i = 0; i < elements.size(); ++i) write_at(method_.part(type), elements[i], i);
  }

  void write_entries(const ValueType& type, nb::handle object) {
    bool is_mapping = nb::hasattr(object, "items");
    require(is_mapping || method_.kind_of(type) == Kind::pairs, type, object);
    nb::tuple entries = is_mapping ? nb::tuple(object.attr("items")()) : elements_of(type, object);
    append(std::uint64_t{entries.size()});
    for (nb::handle entry : entries) {
      nb::tuple pair = elements_of(type, entry);
      require(pair.size() == 2, "pairs of a key and a value", entry);
      write_part(method_.part(type, 0), pair[0], [] { return " (a key)"; });
      write_part(method_.part(type, 1), pair[1],
                 [&] { return fmt::format("[{}]", nb::repr(pair[0]).c_str()); });
    }
  }

  void write_tuple(const ValueType& type, nb::handle object) {
    nb::tuple elements = elements_of(type, object);
    require(elements.size() == type.parts.size(), type, object);
    for (std::size_t i = 0; i < elements.size(); ++i) write_at(method_.part(type, i), elements[i], i);
  }

  void write_fields(const ValueType& type, nb::handle object) {
    nb::handle fields_of = cached([] { return package_attribute("_serialization", "fields_of"); });
    nb::object fields = PyDict_Check(object.ptr()) ? nb::borrow(object) : fields_of(object);
    auto expected = [&] {
      return fmt::format("{}, a dict with the keys [{}]", type.name, fmt::join(type.fields, ", "));
    };
    if (fields.is_none()) require(false, expected(), object);
    auto is_present = [&](const std::string& name) {
      return PyDict_GetItemString(fields.ptr(), name.c_str()) != nullptr;
    };
    if (nb::len(fields) != type.fields.size() || !std::ranges::all_of(type.fields, is_present))
      throw Mismatch{expected(), fmt::format("the keys {}", nb::repr(nb::list(fields)).c_str())};
    for (std::size_t i = 0; i < type.fields.size(); ++i)
      write_part(method_.part(type, i), nb::object(fields[type.fields[i].c_str()]),
                 [&] { return "." + type.fields[i]; });
  }

  // An alternative of the object's own kind wins against one to which it could be converted.
  void write_alternative(const ValueType& type, nb::handle object) {
    std::size_t bytes = value_.bytes.size(), parts = value_.parts.size();
    for (bool wants_natural : {true, false}) {
      for (std::uint32_t index = 0; index < type.parts.size(); ++index) {
        if (has_exact_kind(method_, method_.part(type, index), object) != wants_natural) continue;
        try {
          append(index);
          return write(method_.part(type, index), object);
        } catch (const Mismatch&) {
          value_.bytes.resize(bytes);
          value_.parts.resize(parts);
        }
      }
    }
    require(false, type, object);
  }

  static Tensor tensor_of(nb::handle object) {
    if (object.is_none()) return {};
    try {
      std::optional<Tensor> tensor = view_as_tensor(object);
      require(tensor.has_value(), "an array or a tensor of numbers", object);
      return tensor.value_or(Tensor());
    } catch (const ThrowsError& e) {
      throw Mismatch{"a tensor", e.error().message};
    }
  }

  static std::shared_ptr<Actor> actor_of(nb::handle object) {
    nb::handle handle_class = cached([] { return package_attribute("_actors", "ActorHandle"); });
    if (object.is_none()) return nullptr;
    require(nb::isinstance(object, handle_class), "an actor handle", object);
    return nb::cast<const PyActor&>(object.attr("_troupe_actor")).actor;
  }

  AnyObject object_of(const ValueType& type, nb::handle object) {
    if (object.is_none()) return {};
    nb::object referent = nb::borrow(object);
    if (nb::isinstance<PyObjectRef>(object)) {
      Outcome& outcome = *nb::cast<const PyObjectRef&>(object).outcome;
      const Value* known = outcome.is_done() && outcome.error() == nullptr ? &outcome.value() : nullptr;
      if (known != nullptr && known->tag == Value::Tag::object &&
          known->method->has_same_type(known->type, method_, method_.index_of(type)))
        return std::get<AnyObject>(known->parts.at(0).what);
      referent = wait_and_read(outcome);
      if (nb::isinstance<PyObjectRef>(referent)) return object_of(type, referent);
    }
    if (method_.kind_of(method_.part(type)) == Kind::tensor) return store_tensor(tensor_of(referent));
    CppWriter inner(value_.method, type.parts[0]);
    inner.write(method_.part(type), referent);
    Writer encoded;
    inner.value_.write(encoded);
    detail::check_storable(encoded);
    // The elements of a plain object are not preceded by their count.
    std::span bytes =
        encoded.bytes().subspan(type.meaning == Meaning::plain_object ? sizeof(std::uint64_t) : 0);
    return without_gil([&] { return AnyObject(put(bytes).handle()); });
  }

  const TypedMethod& method_;
  Value value_;
};

// Replaces a reference by its value, unless the parameter takes references.
nb::object resolved(const TypedMethod& method, const ValueType& type, nb::object argument) {
  auto is_object = [](const auto& alternative) { return alternative.first == Kind::object; };
  while (nb::isinstance<PyObjectRef>(argument) &&
         std::ranges::none_of(method.alternatives_of(type), is_object))
    argument = wait_and_read(*nb::cast<const PyObjectRef&>(argument).outcome);
  return argument;
}

[[noreturn]] void raise_mismatch(const std::string& subject, const Mismatch& mismatch) {
  throw nb::type_error(
      fmt::format("{}{} must be {}, got {}", subject, mismatch.path, mismatch.expected, mismatch.got)
          .c_str());
}

}  // namespace

Value to_cpp_arguments(const std::shared_ptr<const TypedMethod>& method, const nb::args& args,
                       const std::string& callee) {
  if (!method->problem().empty())
    throw nb::type_error(fmt::format("Python cannot call {}(): {}", callee, method->problem()).c_str());
  const ValueType& parameters = method->types[method->parameters];
  if (args.size() != parameters.parts.size())
    throw nb::type_error(fmt::format("{}() takes {} argument{} {}, got {}", callee, parameters.parts.size(),
                                     parameters.parts.size() == 1 ? "" : "s", method->text_of(parameters),
                                     args.size())
                             .c_str());
  CppWriter writer(method, method->parameters);
  for (std::size_t i = 0; i < args.size(); ++i) {
    const ValueType& type = method->part(parameters, i);
    nb::object argument = resolved(*method, type, args[i]);
    try {
      writer.write(type, argument);
    } catch (const Mismatch& mismatch) {
      raise_mismatch(fmt::format("{}(): parameter {}", callee, i + 1), mismatch);
    }
  }
  return writer.take();
}

bool has_exact_kinds(const TypedMethod& method, const nb::args& args) {
  const ValueType& parameters = method.types[method.parameters];
  if (args.size() != parameters.parts.size() || !method.problem().empty()) return false;
  for (std::size_t i = 0; i < args.size(); ++i) {
    const ValueType& type = method.part(parameters, i);
    if (!has_exact_kind(method, type, resolved(method, type, args[i]))) return false;
  }
  return true;
}

Value to_cpp_result(const std::shared_ptr<const TypedMethod>& method, nb::handle result) {
  CppWriter writer(method, method->result);
  const ValueType& type = method->types[method->result];
  try {
    if (method->kind_of(type) != Kind::none)
      writer.write(type, result);  // As in C++, a result may be ignored.
  } catch (const Mismatch& mismatch) {
    raise_mismatch(fmt::format("{}(): for its C++ caller, the result", method->name), mismatch);
  }
  return writer.take();
}

}  // namespace troupe::python
