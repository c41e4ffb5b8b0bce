// Records the structure of a snapshot, so that a later build reads it correctly or refuses it. The layout is
// stored beside the snapshot, whose bytes do not depend on it. docs/design/calls.md has the rules.
//
// Any thread. Both functions pass on what their callback throws.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "core/codec/buffer.h"

namespace troupe {

// Runs `save`, and returns a compact, versioned description of the values that it encoded.
std::string save_with_layout(Writer& to, const std::function<void(Writer&)>& save);

// The same for many small snapshots, whose types it describes only once. One thread at a time.
class SnapshotSaver {
 public:
  SnapshotSaver();
  ~SnapshotSaver();
  // Returns the layout. It and bytes() are valid until the next call.
  const std::string& save(const std::function<void(Writer&)>& save);
  const Writer& bytes() const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

// Runs `load`. An empty layout (snapshots of earlier releases) is not checked. Throws DecodeError that names
// the type and the field. `from` must be at the first byte that `save` wrote. What `load` leaves unread stays
// in it. With `may_drop`, saved fields that this build lacks are skipped, and the result names one of them.
std::string load_with_layout(Reader& from, std::string_view layout, const std::function<void(Reader&)>& load,
                             bool may_drop = false);

}  // namespace troupe
