// Fetches a small blob from the head, and a large blob from a node that has it, so that the head does not
// send a model to each of a hundred nodes. It falls back to the head if a node fails or its copy is corrupt.
//
// Thread: the loop's, which it blocks. Errors: unavailable, not_found, mismatch, and cancelled if
// `is_canceled` returns true between two chunks.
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
