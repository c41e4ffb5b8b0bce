// A C++ method's signature, and what each of its types is in Python. ../README.md has the table.
//
// Immutable and thread-safe.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "core/codec/signature.h"

namespace troupe::python {

using codec_internal::ValueType;

enum class Kind : std::uint8_t {
  unsupported,
  none,
  boolean,
  integer,
  real,
  complex,
  text,
  bytes,
  list,
  set,
  map,
  pairs,  // A map whose keys repeat or cannot be hashed.
  tuple,
  structure,
  optional,
  variant,
  wrapper,  // An enum or a duration, which stands for its number.
  tensor,
  actor,
  object,
};

class TypedMethod : public codec_internal::Signature {
 public:
  // Throws DecodeError.
  static std::shared_ptr<const TypedMethod> parse(const std::string& text);

  const std::string& text() const { return text_; }
  std::uint64_t key() const { return key_; }  // See CallRequest::key.
  Kind kind_of(const ValueType& type) const { return kinds_[index_of(type)]; }
  std::uint32_t index_of(const ValueType& type) const {
    return static_cast<std::uint32_t>(&type - types.data());
  }
  const ValueType& unwrapped(const ValueType& type) const {
    return kind_of(type) == Kind::wrapper ? part(type) : type;
  }
  // Names a type whose values Python cannot represent exactly, or is empty.
  const std::string& problem() const { return problem_; }
  // Returns whether the two types have the same encoding and the same names of fields.
  bool has_same_type(std::uint32_t type, const TypedMethod& other, std::uint32_t others_type) const;
  // Returns the kinds that a value of the type can have, with wrappers, optionals and variants resolved.
  std::vector<std::pair<Kind, const ValueType*>> alternatives_of(const ValueType& type) const;

  explicit TypedMethod(std::string text);

 private:
  Kind classify(const ValueType& type) const;
  bool is_hashable(const ValueType& type, int& budget) const;
  std::string find_problem(const ValueType& type) const;

  std::string text_, problem_;
  std::uint64_t key_;
  std::vector<Kind> kinds_;
};

}  // namespace troupe::python
