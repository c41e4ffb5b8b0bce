// Lets a signal handler stop the pipelines of this process, so that they remove their temporary files.
#pragma once

#include <atomic>

#include "troupe/errors.h"

namespace troupe::data {

// The number of the signal, or 0. Any thread and signal handlers may set it.
inline std::atomic<int> interrupting_signal{0};

inline void throw_if_interrupted() {
  if (interrupting_signal != 0) throw_failure(Error(ErrorKind::cancelled, "interrupted"));
}

}  // namespace troupe::data
