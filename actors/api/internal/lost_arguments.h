// Recomputes the lost objects among a call's arguments before the call is sent. Thread-safe.
#pragma once

#include <functional>
#include <memory>

#include "runtime/call/route.h"
#include "troupe/detail/object_origin.h"

namespace troupe::detail {

class ActorRef;

// Throws what encoding the arguments throws.
ObjectList objects_in_arguments(CallSource& arguments, SliceBytes* slice_bytes = nullptr);
bool tells_of_loss(const Error& why);  // The error or one of its causes is object_lost.
// It is also true while the stores look for a copy of an object whose node was just lost.
bool has_recomputable_loss(const ObjectList& objects);

void use_current_objects(Attachments& attachments);  // Replaces those that have been recomputed.

// Recomputes those of the objects that are lost and have lineage, and then calls `then` once, on any thread.
void recompute_lost(const ObjectList& objects, std::function<void(Result<void>)> then);

// Sends the call in its caller's order, once its lost arguments are recomputed. If that fails, the call is
// sent with the lost references, and reading them throws ObjectLost.
void send_after_recomputing(Lane& lane, const std::shared_ptr<ActorRef>& actor, const ObjectList& objects,
                            std::unique_ptr<QueuedCall> encoded);

}  // namespace troupe::detail
