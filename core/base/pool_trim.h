// Returns the blocks that threads keep for core/base/pool.h to the heap, because a thread that frees what
// other threads allocate fills its lists and never uses them. The calling thread does so at once, and each
// other thread when one of its lists has grown further. Any thread.
#pragma once

namespace troupe {

void pool_trim() noexcept;

}  // namespace troupe
