// What the runtime knows of an actor class: how to make one, and its methods by ordinal. Tables are built
// from templates at compile time (actors/troupe/actor.h) and live as long as the program.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "core/base/error.h"
#include "core/codec/buffer.h"
#include "runtime/call/interface.h"

namespace troupe {

class ActorCell;
class Invocation;
namespace codec_internal {
struct MethodType;
}

// Methods that every class has, under the same number in every build: the last in its table.
inline constexpr std::uint16_t kPing = 0xfffe, kVigil = 0xfffd;
inline constexpr std::uint16_t kFirstBuiltIn = kVigil;

struct MethodEntry {
  // Reads the arguments; throws DecodeError. The invocation is the caller's to hand on.
  Invocation* (*decode)(Reader& args);
  bool writes = true;                                // false: a const method, or one that is built in
  std::uint16_t group = 0;                           // An index into ClassTable::group_limits.
  std::string_view name = {};                        // For messages. It is empty for a built-in method.
  const codec_internal::MethodType* type = nullptr;  // It is null unless other languages may call the method.
};

// A class as those see it that call it. Its address tells it from another one of the same name.
struct ClassFace {
  const char* name;
  const InterfaceEntry* interface;  // of a class that other builds may call, else null
};

struct ClassTable {
  const char* name;
  void* (*construct)(Reader& args);  // throws what the constructor throws
  void (*destroy)(void* actor);
  const MethodEntry* methods;
  std::size_t method_count;
  int concurrency;  // calls that may be in progress at the same time
  // Of a class with save and load, else null. They throw what the class's own throw.
  void (*save)(const void* actor, Writer& to) = nullptr;
  void (*load)(void* actor, Reader& from) = nullptr;
  const ClassFace* face = nullptr;
  // If the class has concurrency groups, these limits replace `concurrency`. Ungrouped methods have the
  // first.
  std::span<const int> group_limits = {};
  void (*start)(ActorCell& cell) = nullptr;  // If set, it runs after `construct`, and throws like it.
  bool is_cluster_service = false;           // See detail::is_cluster_service.
};

const MethodEntry* find_method(const ClassTable& table, std::uint16_t method);  // null: there is none

// The classes of this program. Filled at start-up by troupe::Runtime, read by any thread afterwards.
Result<void> register_classes(std::span<const ClassTable* const> classes);
const ClassTable* find_class(const std::string& name);
std::string class_names();  // for messages
// What other builds may call here.
const Interfaces& shared_interfaces();
// What other languages may call here. The `takes` of each method is its signature (core/codec/signature.h).
const Interfaces& typed_interfaces();

// The error for an exception that is being handled, with its type, message and where it was thrown.
Error current_error();

}  // namespace troupe
