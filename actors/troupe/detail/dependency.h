// For libraries that poll their futures, which hides their waits from the deadlock detector.
#pragma once

#include <memory>
#include <vector>

#include "core/base/ref.h"
#include "runtime/call/call_state.h"

namespace troupe::detail {

// Each declaration lasts until its result is destroyed.

// Declares that the calling thread, which has created these futures, only polls until one of them is ready.
// In a deadlock, they fail with CycleError.
[[nodiscard]] std::shared_ptr<void> depend_on_any(std::vector<Ref<CallState>> futures);
// Declares that the running actor, which has a process of its own, only keeps the books for such a thread.
[[nodiscard]] std::shared_ptr<void> keep_books_for_dependency();

}  // namespace troupe::detail
