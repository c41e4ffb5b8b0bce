#include "runtime/process/store_journal.h"

#include <fmt/core.h>

#include <cstring>

#include "core/control/kj_error.h"

namespace troupe {
namespace {

constexpr auto kRetry = 200 * kj::MILLISECONDS;
constexpr int kLoadTries = 150;

capnp::Data::Reader as_data(const Bytes& bytes) {
  return kj::arrayPtr(reinterpret_cast<const kj::byte*>(bytes.data()), bytes.size());
}

std::span<const std::byte> span_of(capnp::Data::Reader from) {
  return {reinterpret_cast<const std::byte*>(from.begin()), from.size()};
}

Result<std::shared_ptr<Recovered>> read(wire::Session::JournalLoadResults::Reader from) {
  auto out = std::make_shared<Recovered>();
  auto image = span_of(from.getSnapshot());
  out->snapshot.assign(image.begin(), image.end());
  out->snapshot_at = out->last = from.getSnapshotAt();
  std::size_t size = 0;
  for (auto block : from.getBlocks()) size += block.getBytes().size();
  out->image.reserve(size);
  std::uint64_t base = from.getBlocks().size() == 0 ? out->last : from.getBlocks()[0].getFirst() - 1;
  for (auto block : from.getBlocks()) {
    auto bytes = span_of(block.getBytes());
    out->image.insert(out->image.end(), bytes.begin(), bytes.end());
  }
  out->found = from.getBlocks().size() > 0 || !out->snapshot.empty();
  auto scan = scan_blocks(out->image, base);
  if (!scan || scan->sound < out->image.size() || base > out->snapshot_at) {
    return Error(ErrorKind::internal, fmt::format("the actor's journal in the store is corrupt: {}",
                                                  scan ? "it has a gap" : scan.error().message));
  }
  out->blocks = std::move(scan->blocks);
  out->last = std::max(out->last, scan->last);
  return out;
}

}  // namespace

bool StoreJournal::is_lost(const Error& why) {
  return why.kind == ErrorKind::cancelled || why.kind == ErrorKind::not_found;
}

void StoreJournal::open(Executor& loop, ControlPlane& plane, const JournalOwner& owner, Done done,
                        kj::Duration patience) {
  std::shared_ptr<StoreJournal> self(new StoreJournal(loop, plane, owner, patience));
  if (owner.replaces) return done(OpenedJournal{std::move(self), std::make_shared<Recovered>()});
  load(std::move(self), kLoadTries, std::move(done));
}

void StoreJournal::load(std::shared_ptr<StoreJournal> self, int tries, Done done) {
  auto again = [self, tries, done](const Error& why) {
    if (is_lost(why) || tries == 0) return done(why);
    self->loop_.spawn("reading a journal", self->loop_.timer().afterDelay(kRetry).then(
                                               [self, tries, done] { load(self, tries - 1, done); }));
  };
  KJ_IF_MAYBE (session, self->plane_.session()) {
    auto request = session->journalLoadRequest();
    request.setActor(self->owner_.actor);
    request.setIncarnation(self->owner_.incarnation);
    self->loop_.spawn("reading a journal",
                      request.send().then(
                          [self, done](capnp::Response<wire::Session::JournalLoadResults> answer) {
                            auto recovered = read(answer);
                            if (recovered)
                              done(OpenedJournal{self, *recovered});
                            else
                              done(recovered.error());
                          },
                          [again](kj::Exception&& failure) { again(error_of(failure)); }));
  } else {
    again(Error(ErrorKind::unavailable, "the head is unavailable"));
  }
}

void StoreJournal::append(Bytes bytes, std::uint64_t last, std::shared_ptr<JournalListener> listener) {
  auto request = [owner = owner_, block = std::move(bytes), last, listener](wire::Session::Client& session) {
    auto call = session.journalAppendRequest();
    call.setActor(owner.actor);
    call.setIncarnation(owner.incarnation);
    call.getBlock().setFirst(block_first(block));
    call.getBlock().setBytes(as_data(block));
    return call.send().ignoreResult().then([listener, last] { listener->on_appended(last); });
  };
  auto overdue = [listener](const Error& why) {
    listener->on_stalled(why);
    return true;
  };
  write(std::move(request), overdue, listener);
}

void StoreJournal::snapshot(Bytes image, std::uint64_t at, std::shared_ptr<JournalListener> listener) {
  if (image.size() > kMostStoredImage) {
    return listener->on_snapshot(
        Error(ErrorKind::resource_exhausted,
              fmt::format("a snapshot of {} bytes exceeds the limit of {} bytes for the store", image.size(),
                          kMostStoredImage)));
  }
  auto request = [owner = owner_, image = std::move(image), at, listener](wire::Session::Client& session) {
    auto call = session.journalSnapshotRequest();
    call.setActor(owner.actor);
    call.setIncarnation(owner.incarnation);
    call.setAt(at);
    call.setImage(as_data(image));
    return call.send().ignoreResult().then([listener] { listener->on_snapshot({}); });
  };
  auto overdue = [listener](const Error& why) {
    listener->on_snapshot(why);
    return false;
  };
  write(std::move(request), overdue, listener);
}

void StoreJournal::write(Request request, Overdue overdue, std::shared_ptr<JournalListener> listener) {
  auto write = std::make_shared<Write>(
      Write{std::move(request), std::move(overdue), std::move(listener), kj::origin<kj::TimePoint>()});
  loop_.post([self = shared_from_this(), write] {
    write->due = self->loop_.timer().now() + self->patience_;
    self->loop_.spawn("writing a journal", self->send(write));
  });
}

kj::Promise<void> StoreJournal::send(std::shared_ptr<const Write> write) {
  if (closed_) return kj::READY_NOW;
  auto failed = [self = shared_from_this(), write](const Error& why) -> kj::Promise<void> {
    if (is_lost(why)) {
      write->listener->on_lost(why);
      return kj::READY_NOW;
    }
    if (self->loop_.timer().now() >= write->due && !write->overdue(why)) return kj::READY_NOW;
    return self->loop_.timer().afterDelay(kRetry).then([self, write] { return self->send(write); });
  };
  KJ_IF_MAYBE (session, plane_.session()) {
    return write->request(*session).catch_(
        [failed](kj::Exception&& failure) { return failed(error_of(failure)); });
  }
  return failed(Error(ErrorKind::unavailable, "the head is unavailable"));
}

void StoreJournal::close() {
  loop_.post([self = shared_from_this()] { self->closed_ = true; });
}

}  // namespace troupe
