// Adds the journals that are files, on nodes or in shared directories, to a backup. The backup has them as
// journals in the store, because the machines on which it is restored may lack those files.
//
// Owner: one attempt at a backup, which keeps it alive for its promises. The running actors stay paused until
// it is destroyed. Thread: the control thread, unless a function is pure.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "gcs/backup/store_copy.h"
#include "gcs/head/actor_pause.h"
#include "gcs/head/journal_blobs.h"

namespace troupe::gcs {

struct CopiedJournal {
  std::uint32_t incarnation = 0;
  std::vector<JournalField> fields;
};
using CopiedJournals = std::map<ActorId, CopiedJournal>;

// Fails with unavailable if the store has an actor whose journal is missing from `journals` or has changed.
// Pure.
Result<void> add_journals(StoreCopy& store, const CopiedJournals& journals);

class BackupJournals {
 public:
  explicit BackupJournals(HeadState& head);
  ~BackupJournals() noexcept(false);  // It releases their blobs, which the backup has pinned by then.

  kj::Promise<void> collect();  // An error names the actor whose journal is missing.
  std::shared_ptr<const CopiedJournals> copies() const { return copies_; }
  void require_intact() const { pause_.require_intact(); }

 private:
  std::vector<ActorId> list_actors(bool only_running) const;
  kj::Promise<void> collect_from(std::vector<ActorId> actors);
  kj::Promise<std::vector<JournalField>> copy_state(ActorId actor);
  kj::Promise<std::vector<JournalField>> copy_files(const ActorRecord& record);

  HeadState& head_;
  std::weak_ptr<HeadState> is_alive_;
  ActorPause pause_;
  std::shared_ptr<CopiedJournals> copies_ = std::make_shared<CopiedJournals>();
};

}  // namespace troupe::gcs
