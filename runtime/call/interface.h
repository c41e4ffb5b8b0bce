// What a class's methods are called, take and give, so that another program, or another build of this one,
// can call them: by name, checked by structure (core/codec/structure.h). Inside one build calls go by number.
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
  std::uint64_t key() const;  // tells it from others, in every build; the member names are no part of it
};

// The place of a method is its number.
struct ClassInterface {
  std::string name;
  std::vector<MethodSignature> methods;
  bool callbacks_only = false;  // the class is not shared: other programs reach it only through callbacks
};
using Interfaces = std::vector<ClassInterface>;

// What release 0.2 does not know follows at the end, where that release ignores it.
std::string encode_interfaces(const Interfaces& all);
Result<Interfaces> decode_interfaces(std::span<const std::byte> from);

const ClassInterface* find_in(const Interfaces& all, const std::string& class_name);

// From the numbers of one interface to those of another.
class MethodMap {
 public:
  // How the two are called in messages: "this program", "the journal".
  struct Names {
    const char *from, *to;
  };
  MethodMap() = default;
  MethodMap(const ClassInterface& from, const ClassInterface& to, Names names);
  // mismatch: there is none of that name, it takes or gives something else, or a field or enumerator of
  // its types has moved.
  Result<std::uint16_t> operator()(std::uint16_t method) const;

 private:
  struct Entry {
    std::uint16_t to = 0;
    std::string problem;  // empty: none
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

// Of this program's classes; null: it has none of that name, or calls it by number only.
const ClassInterface* find_interface(const std::string& class_name);

// This program's classes that are not shared, but of whose methods it makes callbacks.
Interfaces callback_interfaces();

// The name of a method out of what the compiler calls a function template with the argument M = &Class::name.
constexpr std::string_view method_in(std::string_view function) {
  function.remove_prefix(function.find("M = ") + 4);
  function = function.substr(0, function.find_first_of("];"));
  auto colon = function.rfind("::");
  return colon == function.npos ? function : function.substr(colon + 2);
}

}  // namespace troupe
