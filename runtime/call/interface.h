// The names, parameters and results of a class's methods. Other programs and builds call methods by name, and
// check their structure (core/codec/structure.h). Within one build, calls use method numbers.
//
// Entries are static objects of the class's description; find_interface() may be called by any thread once
// main has begun. MethodMap is pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/error.h"
#include "core/codec/member_names.h"

namespace troupe {

struct MethodSignature {
  std::string name, takes, gives;
  // Empty unless the class is shared, and in lists that release 0.2 wrote.
  member_names::Types takes_names = {}, gives_names = {};
  bool operator==(const MethodSignature&) const = default;
  std::uint64_t key() const;  // Identifies the method in every build. It excludes the member names.
};

// The index of a method is its number.
struct ClassInterface {
  std::string name;
  std::vector<MethodSignature> methods;
  bool callbacks_only = false;  // The class is not shared, so other programs reach it only through callbacks.
};
using Interfaces = std::vector<ClassInterface>;

// Data that release 0.2 does not know is appended at the end, where that release ignores it.
std::string encode_interfaces(const Interfaces& all);
Result<Interfaces> decode_interfaces(std::span<const std::byte> from);

const ClassInterface* find_in(const Interfaces& all, const std::string& class_name);

// Maps the method numbers of one interface to those of another.
class MethodMap {
 public:
  // The names of the two sides in messages, such as "this program" and "the journal".
  struct Names {
    const char *from, *to;
  };
  MethodMap() = default;
  MethodMap(const ClassInterface& from, const ClassInterface& to, Names names);
  // Fails with mismatch if no method has that name, its parameters or result differ, or a field or enumerator
  // of its types has moved.
  Result<std::uint16_t> operator()(std::uint16_t method) const;

 private:
  struct Entry {
    std::uint16_t to = 0;
    std::string problem;  // It is empty if the method matches.
  };
  std::vector<Entry> entries_;
};

class InterfaceEntry {
 public:
  InterfaceEntry(const char* name, ClassInterface (*make)());
  const ClassInterface& get() const;

 private:
  friend const ClassInterface* find_interface(const std::string& class_name);
  friend Interfaces callback_interfaces();
  const char* name_;
  ClassInterface (*make_)();
};

// Returns null if this program has no class of that name, or calls it only by number.
const ClassInterface* find_interface(const std::string& class_name);

// Returns this program's classes that are not shared, but whose methods it uses as callbacks.
Interfaces callback_interfaces();

// Extracts a method's name from the __PRETTY_FUNCTION__ of a template with the argument M = &Class::name.
constexpr std::string_view method_in(std::string_view function) {
  function.remove_prefix(function.find("M = ") + 4);
  function = function.substr(0, function.find_first_of("];"));
  auto colon = function.rfind("::");
  return colon == function.npos ? function : function.substr(colon + 2);
}

}  // namespace troupe
