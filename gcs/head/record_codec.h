// Records of the control store as bytes: packed messages of core/protocol/store.capnp, counters as decimal
// text.
#pragma once

#include "gcs/control_store/control_store.h"
#include "gcs/store/store.h"

namespace troupe::gcs {

// The write that brings the store up to date with the core's record, or erases it there.
Write encode(const ControlStore& core, Table table, std::uint64_t id);

// All of them; journals in the store, which are not in the core, are marked as perhaps incomplete.
Batch encode_all(const ControlStore& core);
// The field of that mark. It goes with the next snapshot, which does not need what was before.
inline constexpr const char* kIncompleteJournal = "incomplete";

// Whether the actor's journal is in the store, or an upgrade is moving it there or from there.
bool journal_in_store(const ActorRecord& actor);

// These two work on the bytes of an actor's record. The first returns nothing for an invalid one, and the
// second requires a valid one.
std::optional<StoredActor> decode_actor(const Entry& entry);
std::string with_journal_in_store(const std::string& record);

// Moves what cannot be used to the quarantine, for people.
void quarantine(StoreTable table, const Entry& entry, Batch& repairs);

// Everything that can be read. What cannot is reported in `repairs`: writes that move it to the quarantine.
Snapshot decode(const Tables& tables, Batch& repairs);

}  // namespace troupe::gcs
