// Reads, stores and removes the journals that the head moves or backs up (Agent.readJournal and the next
// two).
//
// Owner: AgentState. Thread: the control thread; the files are used on a thread of its own, with the rights
// of their owner. Errors: those of JournalFile, so a journal that is in use or that has a later writer is
// left alone.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "core/control/background.h"
#include "core/os/account.h"
#include "core/protocol/cluster.capnp.h"
#include "runtime/durable/journal.h"

namespace troupe {

class JournalTransfer {
 public:
  struct Location {
    std::string parent;  // The directory of all journals of this owner.
    JournalOwner owner;
    std::optional<Account> account;
  };

  kj::Promise<void> read(const Location& location, wire::JournalContents::Builder to);
  kj::Promise<void> store(const Location& location, wire::JournalContents::Reader contents);
  kj::Promise<void> drop(const Location& location);

 private:
  const std::shared_ptr<Background>& thread();

  std::shared_ptr<Background>
      thread_;  // It starts at the first transfer, and transfers in progress share it.
};

}  // namespace troupe
