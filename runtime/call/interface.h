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

class ValueConversion;

struct MethodSignature {
  std::string name, takes, gives;
  // Empty unless the class is shared, and in lists that release 0.2 wrote.
  member_names::Types takes_names = {}, gives_names = {};
  // See core/codec/schema.h. They are empty if the types cannot gain members, and before release 0.5.
  std::string takes_schema = {}, gives_schema = {};
  bool operator==(const MethodSignature&) const = default;
  bool can_evolve() const { return !takes_schema.empty() || !gives_schema.empty(); }
  std::uint64_t key() const;  // Identifies the method in every build. It excludes the member names.
};

inline constexpr const char* kStreamPrefix = "a stream of ";  // Of MethodSignature::gives.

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

// The names of a caller and a callee in messages, such as "this program" and "the journal".
struct MatchNames {
  const char *from, *to;
};

// The callee's counterpart of a method. A conversion is null if both sides have the same types.
struct MethodMatch {
  std::uint16_t number = 0;
  const ValueConversion* arguments = nullptr;  // From the caller's types to the callee's.
  const ValueConversion* result = nullptr;     // The other way.
};

// Fails with mismatch if no method has that name, if its parameters or its result differ in more than the
// fields of their structs, or if a field or enumerator has moved.
Result<MethodMatch> match_method(const MethodSignature& wanted, const ClassInterface& to, MatchNames names);

// Maps the method numbers of one interface to those of another, as match_method() does.
class MethodMap {
 public:
  using Names = MatchNames;
  MethodMap() = default;
  MethodMap(const ClassInterface& from, const ClassInterface& to, Names names);
  Result<MethodMatch> match(std::uint16_t method) const;
  Result<std::uint16_t> operator()(std::uint16_t method) const;  // Returns only the number.

 private:
  std::vector<Result<MethodMatch>> entries_;
};

// Returns an equal signature that lives as long as the process. Any thread.
const MethodSignature& keep_signature(const MethodSignature& signature);
// Returns a signature that was kept under this key, or null. Any thread.
const MethodSignature* find_kept_signature(std::uint64_t key);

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
