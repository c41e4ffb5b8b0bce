// Release 0.1 journaled calls by method number only. Another build may number its methods differently, so
// such calls are replayed only if their arguments fit no other method, or if the user supplies the old order.
//
// Any thread. The check decodes arguments, which runs the deserialization code of the user's types.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "runtime/call/class_table.h"
#include "runtime/durable/journal.h"

namespace troupe::unnamed_calls {

// "CLASS=METHOD,METHOD;CLASS=…": the methods in the order of the build that wrote the journal.
inline constexpr const char* kOrderVariable = "TROUPE_JOURNAL_METHODS";

// The old build's methods according to `setting`, a value of kOrderVariable; nullopt if it omits the class.
std::optional<ClassInterface> stated_order(std::string_view setting, const ClassInterface& current);

// Fails with `mismatch` unless each call can only be meant for the method that has its number now.
Result<void> check(const std::vector<CallRecord>& calls, const ClassTable& table);

}  // namespace troupe::unnamed_calls
