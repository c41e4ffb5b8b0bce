// The journals of durable actors that lie in the store: one hash for each actor, a field for each block.
//
// A write of an incarnation that is not the current one is refused. One that was let in before stands in the
// store's queue, so a reader first passes a write of its own through it.
#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <map>

#include "core/cluster/job_spec.h"
#include "core/control/kj_error.h"
#include "core/control/state_transfer.h"
#include "gcs/head/cancellation.h"
#include "gcs/head/record_codec.h"
#include "gcs/head/servants.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {
namespace {

constexpr const char* kOwner = "owner";
// Stands there before an actor is alive for the first time: it may have to be made again before its first
// call.
constexpr const char* kBegun = "begun";

// It takes a last snapshot while it stops. The next incarnation starts only when it has no process any more.
bool runs_in(const HeadState& head, ProcessId process, ActorId actor, std::uint32_t incarnation) {
  const ActorRecord* record = head.core().actor(actor);
  return record != nullptr && record->process == process && record->incarnation == incarnation &&
         !record->is_deleted();
}

// What is still on its way through an earlier session has been sent again through this one, and more after
// it.
bool is_replaced(HeadState& head, ProcessId process, std::uint64_t generation) {
  const ClientOutbox* peer = head.client(process);
  return peer != nullptr && peer->generation() != generation;
}

kj::Promise<std::vector<Entry>> read_entries(Store& store, ActorId actor) {
  auto pair = kj::newPromiseAndFulfiller<std::vector<Entry>>();
  auto done = std::make_shared<decltype(pair.fulfiller)>(kj::mv(pair.fulfiller));
  store.read_journal(std::to_string(actor.value), [done](Result<std::vector<Entry>> found) {
    if (found)
      (*done)->fulfill(std::move(*found));
    else
      (*done)->reject(kj_exception(found.error()));
  });
  return kj::mv(pair.promise);
}

void require_complete(ActorId actor, const std::vector<Entry>& entries) {
  std::string problem;
  if (std::ranges::all_of(entries, [](const Entry& entry) { return entry.key == kOwner; }))
    problem = "the actor's journal is missing from the store";
  if (std::ranges::contains(entries, kIncompleteJournal, &Entry::key)) {
    problem = fmt::format(
        "the latest journal entries of actor {} were lost in a failover of the store; see control_store.md",
        to_string(actor));
  }
  if (!problem.empty()) kj::throwFatalException(kj_exception(Error(ErrorKind::not_found, problem)));
}

void write_journal(wire::Session::JournalLoadResults::Builder to, std::vector<Entry> found) {
  constexpr std::size_t kMaxMessageBytes = 48 << 20;
  auto entries = std::make_shared<const std::vector<Entry>>(std::move(found));
  std::string_view snapshot;
  std::map<std::uint64_t, std::string_view> blocks;
  std::size_t size = 0;
  for (const auto& [key, value] : *entries) {
    size += value.size();
    std::uint64_t position = 0;
    if (key == kSnapshotField) {
      const char* space = std::from_chars(value.data(), value.data() + value.size(), position).ptr;
      to.setSnapshotAt(position);
      snapshot =
          std::string_view(value).substr(std::min<std::size_t>(space - value.data() + 1, value.size()));
    } else if (std::from_chars(key.data(), key.data() + key.size(), position).ptr ==
               key.data() + key.size()) {
      blocks[position] = value;
    }
  }
  if (size <= kMaxMessageBytes) {
    to.setSnapshot(data_of(snapshot));
    auto list = to.initBlocks(static_cast<unsigned>(blocks.size()));
    for (unsigned i = 0; const auto& [first, bytes] : blocks) {
      list[i].setFirst(first);
      list[i++].setBytes(data_of(bytes));
    }
    return;
  }
  to.setLargeSnapshot(serve_state(std::as_bytes(std::span(snapshot)), entries));
  // A build of 0.5 ignores the sources. This invalid block makes it fail instead of starting without its
  // state.
  to.initBlocks(1)[0].setBytes(data_of("large"));
  std::vector<std::byte> all;
  for (const auto& [first, bytes] : blocks) all.append_range(std::as_bytes(std::span(bytes)));
  to.getBlocks()[0].setFirst(blocks.empty() ? to.getSnapshotAt() + 1 : blocks.begin()->first);
  to.getBlocks()[0].setLargeBytes(serve_state(std::move(all)));
}

}  // namespace

bool SessionServant::is_current(ActorId actor, std::uint32_t incarnation) const {
  return runs_in(head(), process_, actor, incarnation);
}

JournalWrites::IsWanted SessionServant::admit_writer(ActorId actor, std::uint32_t incarnation) const {
  head().refuse_if_overloaded();
  if (is_replaced(head(), process_, generation_)) {
    kj::throwFatalException(kj_exception(
        Error(ErrorKind::unavailable, "this session was replaced by a newer session of the same process")));
  }
  if (!is_current(actor, incarnation)) return nullptr;
  return [&state = head(), process = process_, generation = generation_, actor, incarnation] {
    return runs_in(state, process, actor, incarnation) && !is_replaced(state, process, generation);
  };
}

kj::Promise<void> SessionServant::not_current(ActorId actor, std::uint32_t incarnation) const {
  Error why(ErrorKind::cancelled, "incarnation " + std::to_string(incarnation) + " of actor " +
                                      to_string(actor) + " is not the current one");
  return head()
      .ask([](RequestId request) { return Acknowledge{request}; })
      .then([why = std::move(why)](kj::Own<Answer>&&) { kj::throwFatalException(kj_exception(why)); });
}

kj::Promise<void> SessionServant::journalLoad(JournalLoadContext context) {
  ActorId actor{context.getParams().getActor()};
  std::uint32_t incarnation = context.getParams().getIncarnation();
  JournalWrites::IsWanted is_wanted = admit_writer(actor, incarnation);
  if (!is_wanted) return not_current(actor, incarnation);
  allow_cancellation(context);
  std::vector<JournalField> fields{{{kOwner, std::to_string(incarnation)}}};
  if (!head().core().actor(actor)->served) fields.push_back({{kBegun, "1"}});
  return head()
      .journal_writes()
      .add(actor, std::move(fields), std::move(is_wanted))
      .then([this, actor] { return read_entries(head().writable_store(), actor); })
      .then([this, actor](std::vector<Entry>&& found) {
        require_complete(actor, found);
        return head().journal_blobs().resolve(actor, std::move(found));
      })
      .then([context](std::vector<Entry>&& found) mutable {
        write_journal(context.getResults(), std::move(found));
      });
}

kj::Promise<void> SessionServant::journalAppend(JournalAppendContext context) {
  auto params = context.getParams();
  ActorId actor{params.getActor()};
  JournalWrites::IsWanted is_wanted = admit_writer(actor, params.getIncarnation());
  if (!is_wanted) return not_current(actor, params.getIncarnation());
  auto block = params.getBlock();
  Entry entry{std::to_string(block.getFirst()), ""};
  JournalBlobs& blobs = head().journal_blobs();
  auto prepared = block.hasLargeBytes() ? blobs.prepare(actor, std::move(entry), block.getLargeBytes())
                                        : blobs.prepare(actor, std::move(entry), block.getBytes());
  context.releaseParams();
  return prepared.then([this, actor, is_wanted = std::move(is_wanted)](JournalField&& field) mutable {
    std::vector<JournalField> fields;
    fields.push_back(std::move(field));
    return head().journal_writes().add(actor, std::move(fields), std::move(is_wanted));
  });
}

kj::Promise<void> SessionServant::journalSnapshot(JournalSnapshotContext context) {
  auto params = context.getParams();
  ActorId actor{params.getActor()};
  JournalWrites::IsWanted is_wanted = admit_writer(actor, params.getIncarnation());
  if (!is_wanted) return not_current(actor, params.getIncarnation());
  Entry entry{kSnapshotField, fmt::format("{} ", params.getAt())};
  JournalBlobs& blobs = head().journal_blobs();
  auto prepared = params.hasLargeImage() ? blobs.prepare(actor, std::move(entry), params.getLargeImage())
                                         : blobs.prepare(actor, std::move(entry), params.getImage());
  std::vector<JournalField> fields{{{kOwner, std::to_string(params.getIncarnation())}}};
  context.releaseParams();
  return prepared.then([this, actor, fields, is_wanted = std::move(is_wanted)](JournalField&& field) mutable {
    fields.push_back(std::move(field));
    // It replaces all that was there before, of which a failover may have brought back some.
    return head().journal_writes().replace(actor, std::move(fields), std::move(is_wanted));
  });
}

}  // namespace troupe::gcs
