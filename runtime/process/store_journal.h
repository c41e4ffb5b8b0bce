// A journal in the head's store: blocks and snapshots travel through the session. The head answers the
// current incarnation only, so an older one is told that it is lost.
//
// Owner: the durable actor and the requests under way, together. Thread: append, snapshot and close may be
// called by any; the rest runs on the control thread. While head or store are away a write is tried again,
// and the listener is told only when that has lasted for `patience`.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "core/control/executor.h"
#include "runtime/durable/journal.h"
#include "runtime/process/control_plane.h"

namespace troupe {

class StoreJournal final : public Journal, public std::enable_shared_from_this<StoreJournal> {
 public:
  using Done = std::function<void(Result<OpenedJournal>)>;
  static void open(Executor& loop, ControlPlane& plane, const JournalOwner& owner, Done done,
                   kj::Duration patience = HeadSession::kPatience);

  void append(Bytes block, std::uint64_t last, std::shared_ptr<JournalListener> listener) override;
  void snapshot(Bytes image, std::uint64_t at, std::shared_ptr<JournalListener> listener) override;
  void close() override;

 private:
  using Request = std::function<kj::Promise<void>(wire::Session::Client&)>;
  using Overdue = std::function<bool(const Error&)>;  // Returns whether to keep trying.
  struct Write {
    Request request;
    Overdue overdue;
    std::shared_ptr<JournalListener> listener;
    kj::TimePoint due;
  };
  StoreJournal(Executor& loop, ControlPlane& plane, const JournalOwner& owner, kj::Duration patience)
      : loop_(loop), plane_(plane), owner_(owner), patience_(patience) {}
  static void load(std::shared_ptr<StoreJournal> self, int tries, Done done);
  void write(Request request, Overdue overdue, std::shared_ptr<JournalListener> listener);
  kj::Promise<void> send(std::shared_ptr<const Write> write);
  static bool is_lost(const Error& why);

  Executor& loop_;
  ControlPlane& plane_;
  JournalOwner owner_;
  kj::Duration patience_;
  bool closed_ = false;
};

}  // namespace troupe
