// Actor classes that another language defines at run time. A binding installs them before it creates the
// Runtime. docs/design/python.md explains the calls between the languages.
//
// Thread-safe afterward.
#pragma once

#include <cstdint>
#include <string>

#include "core/base/throws_error.h"

namespace troupe {

class Invocation;
struct ClassTable;

// The method of each dynamic class that C++ calls. Its arguments follow the caller's signature as a string.
inline constexpr std::uint16_t kTypedMethod = 0;
// The name of the only interface of a process with dynamic classes. Its one method `takes` the description.
inline constexpr const char* kDynamicInterface = "*";

struct DynamicClasses {
  const ClassTable& (*table_for)(const std::string& name);  // The table lives as long as the process.
  std::string (*describe)();                                // Describes the actor of this process to callers.
  // The caller has given up a call that has started. It runs under the lane's lock, also during that call.
  void (*on_cancel)(const Invocation& call);
};

void install_dynamic_classes(const DynamicClasses& classes);  // It must live as long as the process.
const DynamicClasses* dynamic_classes();                      // Returns null in a C++ program.

// An exception of another language. Its error reaches the caller unchanged.
struct ForeignException : ThrowsError {
  using ThrowsError::ThrowsError;
};

}  // namespace troupe
