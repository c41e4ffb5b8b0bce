#include "runtime/agent/journal_transfer.h"

#include "core/config/home.h"
#include "core/control/kj_error.h"
#include "core/control/state_transfer.h"
#include "runtime/durable/journal_file.h"

namespace troupe {
namespace {

struct MovedJournal {
  std::uint64_t snapshot_at = 0;
  Bytes snapshot;
  Bytes blocks;  // Those that follow the snapshot.
};

Result<MovedJournal> read_moved_journal(const std::string& directory, JournalOwner owner) {
  owner.served = true;
  Recovered found;
  if (auto file = JournalFile::open(directory, owner, found); !file) return file.error();
  MovedJournal journal{found.snapshot_at, std::move(found.snapshot), {}};
  for (const BlockView& block : found.blocks) {
    if (block.first <= found.snapshot_at) continue;
    std::span<const std::byte> whole = whole_block(block);
    journal.blocks.insert(journal.blocks.end(), whole.begin(), whole.end());
  }
  return journal;
}

// The source is removed afterwards, so the copy is read back first.
Result<void> store_moved_journal(const std::string& directory, JournalOwner owner,
                                 const MovedJournal& journal) {
  Recovered found;
  {
    JournalOwner writer{owner.actor, owner.key, owner.incarnation, false, true};
    auto file = JournalFile::open(directory, writer, found);
    if (!file) return file.error();
    if (auto written = file->snapshot(journal.snapshot_at, journal.snapshot); !written) return written;
    if (auto written = journal.blocks.empty() ? Result<void>() : file->append(journal.blocks); !written)
      return written;
  }
  auto copy = read_moved_journal(directory, owner);
  if (!copy) return copy.error();
  if (copy->snapshot == journal.snapshot && copy->blocks == journal.blocks) return {};
  return Error(ErrorKind::internal, "the copy in " + directory + " is incomplete");
}

template <class Work>
auto run_as_owner(Background& thread, const JournalTransfer::Location& location, Work work) {
  using Outcome = std::invoke_result_t<Work, std::string>;
  auto outcome = thread.run<Outcome>([location, work = std::move(work)]() -> Outcome {
    FileAccessAs as_owner(location.account);
    return work(location.parent + "/" + journal_name(location.owner));
  });
  return outcome.then([](Outcome&& result) {
    if (!result) kj::throwFatalException(kj_exception(result.error()));
    return std::move(result);
  });
}

}  // namespace

const std::shared_ptr<Background>& JournalTransfer::thread() {
  if (!thread_) thread_ = std::make_shared<Background>();
  return thread_;
}

kj::Promise<void> JournalTransfer::read(const Location& location, wire::JournalContents::Builder to) {
  auto work = [owner = location.owner](const std::string& directory) {
    return read_moved_journal(directory, owner);
  };
  return run_as_owner(*thread(), location, work).then([to](Result<MovedJournal>&& journal) mutable {
    to.setSnapshotAt(journal->snapshot_at);
    to.setSnapshot(serve_state(std::move(journal->snapshot)));
    to.setBlocks(serve_state(std::move(journal->blocks)));
  });
}

kj::Promise<void> JournalTransfer::store(const Location& location, wire::JournalContents::Reader contents) {
  auto journal = std::make_shared<MovedJournal>();
  journal->snapshot_at = contents.getSnapshotAt();
  return read_state(contents.getSnapshot())
      .then([journal, blocks = contents.getBlocks()](Bytes&& snapshot) mutable {
        journal->snapshot = std::move(snapshot);
        return read_state(blocks);
      })
      .then([thread = thread(), journal, location](Bytes&& blocks) {
        journal->blocks = std::move(blocks);
        auto work = [journal, location](const std::string& directory) {
          auto made = make_private_directory(location.parent);
          return made ? store_moved_journal(directory, location.owner, *journal) : made;
        };
        return run_as_owner(*thread, location, work).ignoreResult();
      });
}

kj::Promise<void> JournalTransfer::drop(const Location& location) {
  JournalOwner remover{location.owner.actor, location.owner.key, location.owner.incarnation, false, true};
  auto work = [remover](const std::string& directory) -> Result<void> {
    Recovered unread;
    auto locked = JournalFile::open(directory, remover, unread);
    if (!locked) return locked.error();
    JournalFile::remove(directory);
    return {};
  };
  return run_as_owner(*thread(), location, work).ignoreResult();
}

}  // namespace troupe
