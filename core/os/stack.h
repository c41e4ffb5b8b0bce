// How much of its stack a thread has used.
#pragma once

namespace troupe {

// Less than a quarter of this thread's stack is left. Costs a few nanoseconds but for the first time.
bool stack_is_low();
bool stack_is_nearly_full();  // less than a sixteenth

}  // namespace troupe
