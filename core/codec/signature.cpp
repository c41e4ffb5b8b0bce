#include "core/codec/signature.h"

#include <fmt/core.h>

#include <algorithm>
#include <bit>
#include <map>

#include "core/codec/archive.h"
#include "core/codec/layout_format.h"

namespace troupe::codec_internal {
namespace {

constexpr std::uint64_t kSignatureVersion = 1;
constexpr std::uint64_t kMaxSignatureTypes = 1024;
constexpr std::uint64_t kMaxValuesWithoutBytes = 1 << 20;
constexpr std::size_t kMaxSignatureBytes = 32 << 10;

class SignatureWriter {
 public:
  std::uint64_t add(Shape shape) {
    auto [known, is_new] = indexes_.emplace(shape, types_.size());
    std::uint64_t index = known->second;
    if (!is_new) return index;
    types_.emplace_back();
    TypeFacts facts;
    shape(facts);
    if (facts.referent != nullptr) facts.parts = {facts.referent};
    if (facts.form == Form::custom && facts.referent == nullptr) facts.parts.clear();
    std::string text;
    append_varint(text, static_cast<std::uint64_t>(facts.form));
    append_varint(text, static_cast<std::uint64_t>(facts.meaning));
    append_varint(text, facts.size);
    append_varint(text, facts.parts.size());
    for (Shape part : facts.parts) append_varint(text, add(part));
    append_name(text, facts.names.name);
    bool has_fields = facts.form == Form::structure && facts.names.members.size() == facts.parts.size();
    append_varint(text, has_fields ? facts.parts.size() : 0);
    for (std::size_t i = 0; has_fields && i < facts.parts.size(); ++i)
      append_name(text, facts.names.members[i].name);
    types_[index] = std::move(text);
    return index;
  }

  void append_types(std::string& to) const {
    append_varint(to, types_.size());
    for (const std::string& type : types_) to += type;
  }

  static void append_name(std::string& to, std::string_view name) {
    append_varint(to, name.size());
    to += name;
  }

 private:
  std::map<Shape, std::uint64_t> indexes_;
  std::vector<std::string> types_;
};

[[noreturn]] void throw_corrupt_signature() { throw DecodeError("a method's signature is corrupt"); }

std::uint64_t take_at_most(std::string_view& from, std::uint64_t limit) {
  std::uint64_t number = 0;
  try {
    number = take_varint(from);
  } catch (const DecodeError&) {
    throw_corrupt_signature();
  }
  if (number > limit) throw_corrupt_signature();
  return number;
}

std::string take_name(std::string_view& from) {
  std::uint64_t size = take_at_most(from, from.size());
  if (size > from.size()) throw_corrupt_signature();
  std::string name(from.substr(0, size));
  from.remove_prefix(size);
  return name;
}

bool is_arithmetic(const ValueType& type) { return type.form <= Form::floating_point; }

bool has_valid_parts(const Signature& signature, const ValueType& type) {
  std::size_t parts = type.parts.size();
  if (!type.fields.empty() && (type.form != Form::structure || type.fields.size() != parts)) return false;
  switch (type.meaning) {
    case Meaning::text:
      return type.form == Form::sequence && parts == 1 && is_arithmetic(signature.part(type));
    case Meaning::complex:
      return type.form == Form::array && type.size == 2 && parts == 1;
    case Meaning::encoded_object:
    case Meaning::plain_object:
      return type.form == Form::custom && parts == 1;
    case Meaning::none:
      break;
  }
  if (is_arithmetic(type))
    return parts == 0 && std::has_single_bit(type.size) && type.size <= (type.form == Form::boolean ? 1 : 16);
  if (type.form == Form::enumeration) return parts == 1 && is_arithmetic(signature.part(type));
  if (type.form == Form::sequence) return parts == 1 || parts == 2;
  if (type.form == Form::custom) return parts == 0;
  return type.form == Form::structure || type.form == Form::tuple || type.form == Form::variant || parts == 1;
}

std::string name_within(const Signature& signature, const ValueType& type, int& budget) {
  if (--budget < 0) return "...";
  if (!type.name.empty()) return type.name;
  if (type.meaning == Meaning::text) return "text";
  std::string parts;
  for (std::size_t i = 0; i < type.parts.size() && budget >= 0; ++i) {
    if (i > 0) parts += type.form == Form::sequence ? ": " : ", ";
    parts += name_within(signature, signature.part(type, i), budget);
  }
  if (type.meaning == Meaning::complex) return "complex " + parts;
  if (type.form == Form::sequence && type.parts.size() == 2) return "{" + parts + "}";
  return form_text(type.form, type.size, parts);
}

class ValueSkipper {
 public:
  ValueSkipper(const Signature& signature, Reader& from,
               const std::function<void(const ValueType&)>& read_custom)
      : signature_(signature), from_(from), read_custom_(read_custom) {}

  void skip(const ValueType& type) {
    if (is_arithmetic(type)) return skip_numbers(type, 1);
    expect_stack();
    std::size_t before = from_.remaining();
    switch (type.form) {
      case Form::array:
        skip_elements(type, type.size);
        break;
      case Form::sequence:
        skip_elements(type, take<std::uint64_t>());
        break;
      case Form::optional:
      case Form::unique_pointer:
        if (take<bool>() == (type.form == Form::unique_pointer)) skip(signature_.part(type));
        break;
      case Form::variant:
        skip_alternative(type);
        break;
      case Form::shared_pointer:
      case Form::custom:
        read_custom_(type);
        break;
      default:
        skip_elements(type, 1);
    }
    if (from_.remaining() == before && ++values_without_bytes_ > kMaxValuesWithoutBytes)
      throw DecodeError(
          fmt::format("a message must contain at most {} empty values", kMaxValuesWithoutBytes));
  }

 private:
  template <class T>
  T take() {
    T value{};
    read(from_, value);
    return value;
  }

  void skip_numbers(const ValueType& type, std::uint64_t count) {
    if (count > from_.remaining() / type.size) throw DecodeError("a message is shorter than its values");
    from_ = Reader(std::span(from_.position(), from_.remaining()).subspan(count * type.size),
                   from_.attachments());
  }

  void skip_elements(const ValueType& type, std::uint64_t count) {
    if (type.parts.size() == 1 && is_arithmetic(signature_.part(type)))
      return skip_numbers(signature_.part(type), count);
    for (std::uint64_t i = 0; i < count; ++i) {
      for (std::uint32_t part : type.parts) skip(signature_.types[part]);
    }
  }

  void skip_alternative(const ValueType& type) {
    auto index = take<std::uint32_t>();
    if (index >= type.parts.size()) throw DecodeError("a message contains an invalid index of a variant");
    skip(signature_.part(type, index));
  }

  const Signature& signature_;
  Reader& from_;
  const std::function<void(const ValueType&)>& read_custom_;
  std::uint64_t values_without_bytes_ = 0;
};

}  // namespace

std::string Signature::text_of(const ValueType& type) const {
  int budget = 32;
  return name_within(*this, type, budget);
}

std::string format_signature(const MethodType& method) {
  SignatureWriter writer;
  std::uint64_t parameters = writer.add(method.parameters);
  std::uint64_t result = writer.add(method.result);
  std::string text;
  append_varint(text, kSignatureVersion);
  SignatureWriter::append_name(text, method.name);
  append_varint(text, method.streams ? 1 : 0);
  writer.append_types(text);
  append_varint(text, parameters);
  append_varint(text, result);
  return text;
}

Signature parse_signature(std::string_view text) {
  constexpr std::uint64_t kAny = ~std::uint64_t{0};
  if (std::uint64_t version = take_at_most(text, kAny); version != kSignatureVersion) {
    throw DecodeError(
        fmt::format("a method's signature has version {}, but this build reads version {}; use the same "
                    "release of Troupe on both sides",
                    version, kSignatureVersion));
  }
  if (text.size() > kMaxSignatureBytes)
    throw DecodeError(fmt::format("a method's signature must be at most {} bytes, got {}", kMaxSignatureBytes,
                                  text.size()));
  Signature signature;
  signature.name = take_name(text);
  signature.streams = take_at_most(text, 1) == 1;
  signature.types.resize(take_at_most(text, kMaxSignatureTypes));
  if (signature.types.empty()) throw_corrupt_signature();
  auto take_index = [&] {
    return static_cast<std::uint32_t>(take_at_most(text, signature.types.size() - 1));
  };
  for (ValueType& type : signature.types) {
    type.form = static_cast<Form>(take_at_most(text, static_cast<std::uint64_t>(Form::custom)));
    type.meaning =
        static_cast<Meaning>(take_at_most(text, static_cast<std::uint64_t>(Meaning::plain_object)));
    type.size = take_at_most(text, kAny);
    type.parts.resize(take_at_most(text, text.size()));
    for (std::uint32_t& part : type.parts) part = take_index();
    type.name = take_name(text);
    type.fields.resize(take_at_most(text, text.size()));
    for (std::string& field : type.fields) field = take_name(text);
  }
  signature.parameters = take_index();
  signature.result = take_index();
  auto is_valid = [&](const ValueType& type) { return has_valid_parts(signature, type); };
  if (!text.empty() || signature.types[signature.parameters].form != Form::tuple ||
      !std::ranges::all_of(signature.types, is_valid))
    throw_corrupt_signature();
  return signature;
}

void skip_value(const Signature& signature, const ValueType& type, Reader& from,
                const std::function<void(const ValueType&)>& read_custom) {
  ValueSkipper(signature, from, read_custom).skip(type);
}

}  // namespace troupe::codec_internal
