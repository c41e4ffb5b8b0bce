// One thread of a process for what may take long and nobody waits for: giving back device memory for which
// another process was the last user, idle page-locked memory. It is started by the first post and lives to
// the end of the process. Any thread.
#pragma once

#include <chrono>
#include <functional>
#include <memory>

namespace troupe {

// `work` must not throw.
void in_background(std::function<void()> work, std::chrono::milliseconds after = {});

// Keeps `memory` alive until `is_unused` returns true, and then releases it on the background thread.
void release_when(std::function<bool()> is_unused, std::shared_ptr<const void> memory);

// Waits until the work that is due has run, for at most `timeout`.
void wait_for_background(std::chrono::milliseconds timeout);

}  // namespace troupe
