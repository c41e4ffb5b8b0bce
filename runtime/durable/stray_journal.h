// A node of release 0.1 that ran without --state kept its journals in
// $TROUPE_HOME/nodes/NAME.PID/journals, and so does a node whose name is in use. A later node looks in
// $TROUPE_HOME/journals/NAME instead.
//
// Any thread; blocks on the disk.
#pragma once

#include <string>

#include "core/base/error.h"

namespace troupe {

// If an actor's `directory` has no journal, moves there the journal that an earlier node with the same
// $TROUPE_HOME left behind. Succeeds if there is none. Fails with already_exists while a process still writes
// to that journal; other errors name the command that completes the move.
Result<void> adopt_stray_journal(const std::string& directory);

}  // namespace troupe
