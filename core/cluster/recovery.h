// What the head tells a durable actor about the incarnation that it starts. These are plain values.
#pragma once

#include <memory>
#include <optional>

#include "core/base/error.h"
#include "core/cluster/durability.h"

namespace troupe {

// The changes to acknowledged state that the user has allowed.
struct Consent {
  bool replays = false;   // The journal's calls may run in another build, or give other results.
  bool discards = false;  // The new build may drop data that it does not know.
};

struct Recovery {
  // The head returns to the previous build if this incarnation does not start. So it runs no call until the
  // head has recorded it as alive.
  bool is_trial = false;
  bool restores = false;  // An exported state replaces the journal.
  Consent consent;
  std::shared_ptr<const Error> previous_end;        // Why the previous incarnation ended, if that is known.
  std::optional<Durability> previous_journal = {};  // The state is still there, and the trial moves it.
};

// Returns whether a process has ended by its own doing, rather than by a kill or with its node.
bool is_crash(const Error& end);

}  // namespace troupe
