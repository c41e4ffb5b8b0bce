// The types of a method as data, with which another language reads and writes the method's values.
// docs/design/python.md explains how a signature travels.
//
// Plain values; any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "core/codec/buffer.h"
#include "core/codec/shape.h"

namespace troupe::codec_internal {

// As TypeFacts. A map has two parts, and the only part of an object reference is its referent.
struct ValueType {
  Form form = Form::custom;
  Meaning meaning = Meaning::none;
  std::uint64_t size = 0;
  std::vector<std::uint32_t> parts;  // Indexes into Signature::types.
  std::string name;                  // It is empty for numbers and standard containers.
  std::vector<std::string> fields;   // The name of each part of a struct, if the compiler reveals them all.
};

struct Signature {
  std::string name;
  bool streams = false;
  std::vector<ValueType> types;
  std::uint32_t parameters = 0, result = 0;

  const ValueType& part(const ValueType& type, std::size_t index = 0) const {
    return types[type.parts[index]];
  }
  // Returns a name for messages, such as "{text: [float32]}".
  std::string text_of(const ValueType& type) const;
};

// Returns a compact, versioned text.
std::string format_signature(const MethodType& method);
// Throws DecodeError, also for a later version.
Signature parse_signature(std::string_view text);

// Moves the reader over one value, and lets `read_custom` read each part of the form `custom` or
// `shared_pointer`. Throws DecodeError if the bytes are no such value, and ThrowsError if it is nested too
// deeply.
void skip_value(const Signature& signature, const ValueType& type, Reader& from,
                const std::function<void(const ValueType&)>& read_custom);

}  // namespace troupe::codec_internal
