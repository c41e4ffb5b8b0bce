#include "runtime/process/store_journal.h"

#include <fmt/core.h>

#include "core/base/log.h"
#include "core/control/kj_error.h"
#include "core/control/state_transfer.h"

namespace troupe {
namespace {

using LoadedJournal = capnp::Response<wire::Session::JournalLoadResults>;

constexpr auto kRetry = 200 * kj::MILLISECONDS;
constexpr int kFailuresBeforeWarning = 10;

capnp::Data::Reader as_data(const Bytes& bytes) {
  return kj::arrayPtr(reinterpret_cast<const kj::byte*>(bytes.data()), bytes.size());
}

std::span<const std::byte> span_of(capnp::Data::Reader from) {
  return {reinterpret_cast<const std::byte*>(from.begin()), from.size()};
}

bool is_lost(const Error& why) {
  return why.kind == ErrorKind::cancelled || why.kind == ErrorKind::not_found;
}

bool is_outage(const Error& why) {
  return why.kind == ErrorKind::unavailable || why.kind == ErrorKind::overloaded;
}

kj::Promise<std::shared_ptr<Recovered>> fetch_journal(LoadedJournal from) {
  auto out = std::make_shared<Recovered>();
  kj::Vector<kj::Promise<void>> transfers;
  auto fetch = [&](wire::StateSource::Client source, Bytes& to) {
    transfers.add(read_state(kj::mv(source)).then([out, &to](Bytes&& bytes) { to = std::move(bytes); }));
  };
  out->snapshot_at = out->last = from.getSnapshotAt();
  out->snapshot.assign_range(span_of(from.getSnapshot()));
  if (from.hasLargeSnapshot()) fetch(from.getLargeSnapshot(), out->snapshot);
  for (auto block : from.getBlocks()) {
    out->image.append_range(span_of(block.getBytes()));
    if (block.hasLargeBytes()) fetch(block.getLargeBytes(), out->image);  // It is the only one.
  }
  std::uint64_t base = from.getBlocks().size() == 0 ? out->last : from.getBlocks()[0].getFirst() - 1;
  return kj::joinPromises(transfers.releaseAsArray()).then([out, base] {
    out->found = !out->image.empty() || !out->snapshot.empty();
    auto scan = scan_blocks(out->image, base);
    if (!scan || scan->sound < out->image.size() || base > out->snapshot_at) {
      kj::throwFatalException(kj_exception(
          Error(ErrorKind::internal, fmt::format("the actor's journal in the store is corrupt: {}",
                                                 scan ? "it has a gap" : scan.error().message))));
    }
    out->blocks = std::move(scan->blocks);
    out->last = std::max(out->last, scan->last);
    return out;
  });
}

}  // namespace

void StoreJournal::open(Executor& loop, ControlPlane& plane, const JournalOwner& owner, Done done) {
  std::shared_ptr<StoreJournal> self(new StoreJournal(loop, plane, owner));
  if (owner.replaces) return done(OpenedJournal{std::move(self), std::make_shared<Recovered>()});
  auto request = [self, done](wire::Session::Client& session) {
    auto call = session.journalLoadRequest();
    call.setActor(self->owner_.actor);
    call.setIncarnation(self->owner_.incarnation);
    return call.send()
        .then([](LoadedJournal&& loaded) { return fetch_journal(kj::mv(loaded)); })
        .then([self, done](std::shared_ptr<Recovered>&& found) {
          done(OpenedJournal{self, std::move(found)});
        });
  };
  self->start(request, [done = std::move(done)](const Error& why) {
    done(why);
    return false;
  });
}

void StoreJournal::append(Bytes bytes, std::uint64_t last, std::shared_ptr<JournalListener> listener) {
  auto block = std::make_shared<const Bytes>(std::move(bytes));
  auto request = [owner = owner_, block, last, listener](wire::Session::Client& session) {
    auto call = session.journalAppendRequest();
    call.setActor(owner.actor);
    call.setIncarnation(owner.incarnation);
    call.getBlock().setFirst(block_first(*block));
    if (block->size() <= kStatePieceBytes)
      call.getBlock().setBytes(as_data(*block));
    else
      call.getBlock().setLargeBytes(serve_state(*block, block));
    return call.send().ignoreResult().then([listener, last] { listener->on_appended(last); });
  };
  start(request, [listener = std::move(listener)](const Error& why) {
    is_lost(why) ? listener->on_lost(why) : listener->on_stalled(why);
    return !is_lost(why);
  });
}

void StoreJournal::snapshot(Bytes bytes, std::uint64_t at, std::shared_ptr<JournalListener> listener) {
  auto image = std::make_shared<const Bytes>(std::move(bytes));
  auto request = [owner = owner_, image, at, listener](wire::Session::Client& session) {
    auto call = session.journalSnapshotRequest();
    call.setActor(owner.actor);
    call.setIncarnation(owner.incarnation);
    call.setAt(at);
    if (image->size() <= kStatePieceBytes)
      call.setImage(as_data(*image));
    else
      call.setLargeImage(serve_state(*image, image));
    return call.send().ignoreResult().then([listener] { listener->on_snapshot({}); });
  };
  start(request, [listener = std::move(listener)](const Error& why) {
    is_lost(why) ? listener->on_lost(why) : listener->on_snapshot(why);
    return false;
  });
}

void StoreJournal::start(Request request, Refused refused) {
  loop_.post([self = shared_from_this(), request = std::move(request), refused = std::move(refused)] {
    self->loop_.spawn("using a journal", self->send(request, refused, 0));
  });
}

kj::Promise<void> StoreJournal::send(const Request& request, const Refused& refused, int failures) {
  if (closed_) return kj::READY_NOW;
  auto failed = [self = shared_from_this(), request, refused,
                 failures](const Error& why) -> kj::Promise<void> {
    if (!is_outage(why) && !refused(why)) return kj::READY_NOW;
    if (is_outage(why) && failures + 1 == kFailuresBeforeWarning) {
      log(Level::warning, fmt::format("the calls of actor {} wait for its journal in the store: {}",
                                      to_string(ActorId{self->owner_.actor}), why.message));
    }
    return self->loop_.timer().afterDelay(kRetry).then(
        [self, request, refused, failures] { return self->send(request, refused, failures + 1); });
  };
  KJ_IF_MAYBE (session, plane_.session())
    return request(*session).catch_([failed](kj::Exception&& failure) { return failed(error_of(failure)); });
  return failed(Error(ErrorKind::unavailable, "the head is unavailable"));
}

void StoreJournal::close() {
  loop_.post([self = shared_from_this()] { self->closed_ = true; });
}

}  // namespace troupe
