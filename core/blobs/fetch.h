// Fetches a blob: a small one from the head; a large one from a node that has it, so that a model for a
// hundred nodes does not leave the head a hundred times. The head steps in for a node that fails or whose
// copy is damaged.
//
// Thread: the loop's, on which it waits. Errors: unavailable, not_found, mismatch, and cancelled if
// `is_canceled` returns true between two pieces.
#pragma once

#include <functional>
#include <string>

#include "core/blobs/blob_directory.h"
#include "core/control/loop.h"
#include "core/protocol/blobs.capnp.h"

namespace troupe {

Result<void> fetch_blob(ControlLoop& loop, wire::Door::Client& head, const std::string& blob,
                        const BlobDirectory& to, const std::function<bool()>& is_canceled = nullptr);

}  // namespace troupe
