// Event files as TensorBoard reads them: a run for each trial, with all its metrics.
//
// Thread: one at a time. Errors: as of JournalReader; Failure when a file cannot be written.
#pragma once

#include <string>

namespace troupe::sweep {

// Writes tensorboard/0001/events.out.tfevents.… and so on into the sweep's folder, anew each time; that
// folder.
std::string write_tensorboard(const std::string& directory);

}  // namespace troupe::sweep
