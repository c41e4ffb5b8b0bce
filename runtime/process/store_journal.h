// A journal in the head's store: blocks and snapshots travel through the session. The head answers the
// current incarnation only, so an older one is told that it is lost.
//
// Owner: the durable actor and the requests under way, together. Thread: append, snapshot and close may be
// called by any; the rest runs on the control thread. While the head or the store is away, a request is
// repeated for as long as it takes, and the log says so. The listener hears only of other failures.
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
  static void open(Executor& loop, ControlPlane& plane, const JournalOwner& owner, Done done);

  void append(Bytes bytes, std::uint64_t last, std::shared_ptr<JournalListener> listener) override;
  void snapshot(Bytes bytes, std::uint64_t at, std::shared_ptr<JournalListener> listener) override;
  void close() override;

 private:
  using Request = std::function<kj::Promise<void>(wire::Session::Client&)>;
  using Refused = std::function<bool(const Error&)>;  // Returns whether to keep trying.
  StoreJournal(Executor& loop, ControlPlane& plane, const JournalOwner& owner)
      : loop_(loop), plane_(plane), owner_(owner) {}
  void start(Request request, Refused refused);
  kj::Promise<void> send(const Request& request, const Refused& refused, int failures);

  Executor& loop_;
  ControlPlane& plane_;
  JournalOwner owner_;
  bool closed_ = false;
};

}  // namespace troupe
