// Keeps the large values of the journals in the store as blobs, so that Redis holds only their hashes. A blob
// has a name before a journal refers to it, and loses that name only after the store has dropped the
// reference, so a backup always has the blobs of its journals.
//
// Owner: HeadState. Thread: the control thread. The disk is used on another thread, which starts when the
// first blob is needed.
#pragma once

#include <kj/async.h>

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "core/base/ids.h"
#include "core/blobs/blob_worker.h"
#include "core/protocol/cluster.capnp.h"
#include "gcs/store/store.h"

namespace troupe::gcs {

class HeadState;

// The value of a snapshot is "POSITION BYTES". The field of a block is the position of its first record.
inline constexpr const char* kSnapshotField = "snapshot";

// A field of a journal that is ready to be written.
struct JournalField {
  Entry entry;
  std::string blob_name;  // It is empty if the entry has the bytes.
};

class JournalBlobs {
 public:
  explicit JournalBlobs(HeadState& head) : head_(head) {}
  ~JournalBlobs() noexcept(false);  // It releases all blobs unless the head's state is kept.

  void begin();  // Releases the blobs that an earlier head has left of deleted actors.

  // Returns the field whose value is `entry.value` followed by the bytes.
  kj::Promise<JournalField> prepare(ActorId actor, Entry entry, capnp::Data::Reader bytes);
  kj::Promise<JournalField> prepare(ActorId actor, Entry entry, wire::StateSource::Client source);
  // Returns all fields of a journal that comes from files.
  kj::Promise<std::vector<JournalField>> prepare(ActorId actor, wire::JournalContents::Reader contents);
  // Replaces the hashes in a journal's entries with their bytes. Rejects with not_found if a blob is missing.
  kj::Promise<std::vector<Entry>> resolve(ActorId actor, std::vector<Entry> entries);

  void release_all_but(ActorId actor, const std::vector<JournalField>& kept);
  void release(ActorId actor, const std::vector<JournalField>& fields);

 private:
  BlobWorker& worker();
  std::string names() const;
  kj::Promise<JournalField> write_blob(ActorId actor, Entry entry, wire::StateSource::Client source);
  void release_if(const std::string& directory, std::function<bool(const std::string& name)> is_unused);

  HeadState& head_;
  std::set<ActorId> with_blobs_;
  std::uint64_t last_number_ = 0;
  std::unique_ptr<BlobWorker> worker_;
};

}  // namespace troupe::gcs
