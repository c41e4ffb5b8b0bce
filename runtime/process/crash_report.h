// Writes the running method and the stack to stderr when a worker crashes. The signal then terminates the
// process as usual, with a core dump if those are enabled. docs/design/agents_and_zygotes.md has the format.
#pragma once

namespace troupe {

// Call it once, before the lanes start. It leaves a signal alone that already has a handler, such as the
// program's own or a sanitizer's.
void report_crashes();

}  // namespace troupe
