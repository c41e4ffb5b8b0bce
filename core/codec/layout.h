// Records the structure of a snapshot, so that a later build reads it correctly or refuses it. The layout is
// stored beside the snapshot, whose bytes do not depend on it. docs/design/calls.md has the rules.
//
// Any thread. Both functions pass on what their callback throws.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "core/codec/buffer.h"

namespace troupe {

// Runs `save`, and returns a compact, versioned description of the values that it encoded.
std::string save_with_layout(Writer& to, const std::function<void(Writer&)>& save);

// Runs `load`. An empty layout (snapshots of earlier releases) is not checked. Throws DecodeError that names
// the type and the field. `from` must be at the first byte that `save` wrote. What `load` leaves unread stays
// in it.
void load_with_layout(Reader& from, std::string_view layout, const std::function<void(Reader&)>& load);

}  // namespace troupe
