// What the head tells a durable actor about the incarnation that it starts. These are plain values.
#pragma once

#include <memory>

#include "core/base/error.h"

namespace troupe {

// The changes to acknowledged state that the user has allowed.
struct Consent {
  bool replays = false;   // The journal's calls may run in another build, or give other results.
  bool discards = false;  // load() may leave a part of the snapshot unread.
};

struct Recovery {
  // The head returns to the previous build if this incarnation does not start. So it runs no call until the
  // head has recorded it as alive.
  bool is_trial = false;
  bool restores = false;  // An exported state replaces the journal.
  Consent consent;
  std::shared_ptr<const Error> previous_end;  // Why the previous incarnation ended, if that is known.
};

// Returns whether a process has ended by its own doing, rather than by a kill or with its node.
bool is_crash(const Error& end);

}  // namespace troupe
