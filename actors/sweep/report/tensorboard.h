// Exports a sweep as TensorBoard event files, with one run for each trial and all of its metrics.
//
// Thread: one at a time. Errors: those of JournalReader, and Failure if a file cannot be written.
#pragma once

#include <string>

namespace troupe::sweep {

// Rewrites tensorboard/0001/events.out.tfevents.… and so on in the sweep's directory, and returns the path of
// tensorboard/.
std::string write_tensorboard(const std::string& directory);

}  // namespace troupe::sweep
