// The list of a program's remote functions. Each submit<&f>() instantiates an entry, also in the workers,
// which run the same executable. Their numbers on the wire follow from their names.
#pragma once

#include <cstdint>

#include "runtime/call/class_table.h"
#include "troupe/detail/method.h"

namespace troupe::detail {

class FunctionEntry {
 public:
  // Runs before main().
  FunctionEntry(const char* name, Invocation* (*decode)(Reader&));
  // Requires a Runtime. Throws InvalidArgument for a function in a library that was loaded after it.
  std::uint16_t number() const {
    if (number_ == kNone) unknown();
    return number_;
  }

 private:
  friend const ClassTable& function_table();
  static constexpr std::uint16_t kNone = 0xffff;
  [[noreturn]] void unknown() const;

  const char* name_;
  Invocation* (*decode_)(Reader&);
  std::uint16_t number_ = kNone;
};

template <auto F>
struct Listed {
  static const char* name() { return __PRETTY_FUNCTION__; }
  static inline FunctionEntry entry{name(), &decode_invocation<Functions, F>};
};

// Returns the table of the actors that run functions. The first call numbers the entries.
const ClassTable& function_table();

}  // namespace troupe::detail
