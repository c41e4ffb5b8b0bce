// Reads C++ types as Python objects.
#include "actors/python/native/arrays.h"
#include "actors/python/native/convert.h"
#include "actors/python/native/numbers.h"

namespace troupe::python {
namespace {

using codec_internal::Form;

nb::object decode_characters(std::span<const std::byte> bytes, std::uint64_t character_size) {
  TextEncoding encoding = text_encoding(character_size);
  PyObject* text = PyUnicode_Decode(reinterpret_cast<const char*>(bytes.data()),
                                    static_cast<Py_ssize_t>(bytes.size()), encoding.name, encoding.errors);
  if (text == nullptr) throw nb::python_error();
  return nb::steal(text);
}

// Value::read_typed() has checked the counts.
class CppReader {
 public:
  explicit CppReader(const Value& value)
      : value_(value), method_(*value.method), from_(std::as_bytes(std::span(value.bytes))) {}

  nb::object read(const ValueType& type) {
    if (type.form <= Form::floating_point)
      return with_number_type(type, [&]<class T>(T) { return nb::cast(take<T>()); });
    expect_stack();
    switch (method_.kind_of(type)) {
      case Kind::none:
        return nb::none();
      case Kind::complex: {
        auto real = nb::cast<double>(read(method_.part(type)));
        return nb::steal(PyComplex_FromDoubles(real, nb::cast<double>(read(method_.part(type)))));
      }
      case Kind::text:
        return decode_characters(take_elements(method_.part(type).size), method_.part(type).size);
      case Kind::bytes: {
        std::span bytes = take_elements(1);
        return nb::bytes(bytes.data(), bytes.size());
      }
      case Kind::list:
      case Kind::pairs:
        return read_elements(type);
      case Kind::set:
      case Kind::map:
        return read_keyed(type);
      case Kind::tuple:
        return read_tuple(type);
      case Kind::structure: {
        nb::dict fields;
        for (std::size_t i = 0; i < type.fields.size(); ++i)
          fields[type.fields[i].c_str()] = read(method_.part(type, i));
        return fields;
      }
      case Kind::optional:
        return take<bool>() == (type.form == Form::optional) ? nb::none() : read(method_.part(type));
      case Kind::variant:
        return read(method_.types[type.parts.at(take<std::uint32_t>())]);
      case Kind::wrapper:
        return read(method_.part(type));
      case Kind::tensor:
        return to_array(take_part<Tensor>());
      case Kind::actor:
        return read_actor();
      case Kind::object:
        return read_object(type);
      default:
        throw DecodeError(method_.problem());
    }
  }

 private:
  template <class T>
  T take() {
    return detail::decode_one<T>(from_);
  }
  template <class T>
  const T& take_part() {
    return std::get<T>(value_.parts.at(next_part_++).what);
  }
  std::span<const std::byte> take_elements(std::uint64_t element_size) {
    auto count = take<std::uint64_t>();
    if (count > from_.remaining() / element_size) throw DecodeError("a message is shorter than its values");
    std::span rest(from_.position(), from_.remaining());
    from_ = Reader(rest.subspan(count * element_size));
    return rest.first(count * element_size);
  }

  nb::object read_tuple(const ValueType& type) {
    nb::list parts;
    for (std::uint32_t part : type.parts) parts.append(read(method_.types[part]));
    return nb::tuple(parts);
  }

  nb::list read_elements(const ValueType& type) {
    nb::list elements;
    for (auto count = type.form == Form::array ? type.size : take<std::uint64_t>(); count > 0; --count)
      elements.append(type.parts.size() == 2 ? read_tuple(type) : read(method_.part(type)));
    return elements;
  }

  nb::object read_keyed(const ValueType& type) {
    nb::list elements = read_elements(type);
    nb::object keyed = nb::handle(
        reinterpret_cast<PyObject*>(type.parts.size() == 2 ? &PyDict_Type : &PySet_Type))(elements);
    if (nb::len(keyed) != elements.size())
      throw nb::value_error(
          ("a value of " + method_.text_of(type) + " has keys that are distinct in C++, but equal in Python")
              .c_str());
    return keyed;
  }

  nb::object read_actor() {
    nb::handle handle_class = cached([] { return package_attribute("_actors", "ActorHandle"); });
    const auto& actor = take_part<std::shared_ptr<Actor>>();
    return actor ? handle_class(PyActor{actor}) : nb::none();
  }

  nb::object read_object(const ValueType& type) {
    const auto& object = take_part<AnyObject>();
    if (!object) return nb::none();
    Value referent{.tag = Value::Tag::object,
                   .type = method_.index_of(type),
                   .parts = {{object}},
                   .method = value_.method};
    Outcome::Id id{object.id().node.value, object.id().number};
    return nb::cast(PyObjectRef{std::make_shared<Outcome>(std::move(referent), Origin::runtime, id)});
  }

  const Value& value_;
  const TypedMethod& method_;
  Reader from_;
  std::size_t next_part_ = 0;
};

nb::object read_referent(const Value& value, FetchTimeout timeout) {
  const ValueType& reference = value.method->types[value.type];
  const ValueType& type = value.method->types[reference.parts.at(0)];
  nb::object memory = ObjectMemory::open(std::get<AnyObject>(value.parts.at(0).what), timeout);
  const ObjectMemory& opened = *nb::inst_ptr<ObjectMemory>(memory);
  if (value.method->kind_of(type) == Kind::tensor) return to_array(opened.tensor(), memory);
  if (reference.meaning == codec_internal::Meaning::encoded_object) {
    Reader from(opened.bytes());
    return from_cpp(Value::read_typed(from, value.method, reference.parts[0]), timeout);
  }
  const ValueType& element = value.method->unwrapped(value.method->part(type));
  if (value.method->kind_of(type) == Kind::text) return decode_characters(opened.bytes(), element.size);
  Dims shape{static_cast<std::int64_t>(opened.bytes().size() / element.size)};
  return to_array(Tensor::over(const_cast<std::byte*>(opened.bytes().data()), dtype_of_number(element), shape,
                               row_major(shape), Device::cpu(), nullptr),
                  memory);
}

}  // namespace

nb::object from_cpp(const Value& value, FetchTimeout timeout) {
  if (value.tag == Value::Tag::object) return read_referent(value, timeout);
  return CppReader(value).read(value.method->types[value.type]);
}

}  // namespace troupe::python
