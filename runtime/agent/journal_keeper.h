// Removes the files of durable actors that the head has deleted. It looks into the folder now and then, and
// asks the head about the journals of actors that do not run here. Asking again is harmless, so no message
// that is lost leaves files behind.
//
// Owner: AgentState. Thread: the control thread. A journal that the head does not know is reported and never
// removed, because it may be another cluster's.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "core/control/executor.h"
#include "core/os/account.h"
#include "core/protocol/cluster.capnp.h"

namespace troupe {

class JournalKeeper {
 public:
  using RunsHere = std::function<bool(std::uint64_t actor)>;
  JournalKeeper(Executor& loop, std::string folder, RunsHere runs_here, std::optional<Account> account = {})
      : loop_(loop),
        folder_(std::move(folder)),
        runs_here_(std::move(runs_here)),
        account_(std::move(account)) {}

  const std::string& folder() const { return folder_; }
  void move_to(const std::string& folder) { folder_ = folder; }
  void watch(wire::Membership::Client membership);  // once a second from now on
  // Asks once more, before the node leaves; takes a second at most.
  kj::Promise<void> settle();
  kj::Promise<void> ask();  // Removes the files of deleted actors now.

 private:
  struct Entry {
    std::uint64_t actor, key;
    std::string path;  // a folder, or a note that names one
  };
  std::vector<Entry> idle() const;
  kj::Promise<void> look();
  void carry_out(const std::vector<Entry>& entries, capnp::List<wire::JournalFate>::Reader fates);

  Executor& loop_;
  std::string folder_;
  RunsHere runs_here_;
  std::optional<Account> account_;  // It owns the files.
  kj::Maybe<wire::Membership::Client> membership_;
  std::set<std::string> unknown_;                         // The paths that the current head does not know.
  std::shared_ptr<int> alive_ = std::make_shared<int>();  // expires with this, for tasks on the loop
};

}  // namespace troupe
