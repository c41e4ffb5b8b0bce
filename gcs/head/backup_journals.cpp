#include "gcs/head/backup_journals.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/control/state_transfer.h"
#include "gcs/head/head_state.h"
#include "gcs/head/record_codec.h"

namespace troupe::gcs {
namespace {

bool has_journal_in_files(const SpecPtr& spec) {
  return spec && spec->durability && spec->durability->place != Durability::Place::store;
}

Error lacks_journal(const ActorSpec& spec, ErrorKind kind, const std::string& why) {
  return {kind, fmt::format("the backup would lack the journal of {}: {}", describe_actor(spec), why)};
}

}  // namespace

Result<void> add_journals(StoreCopy& store, const CopiedJournals& journals) {
  auto actors = store.find(to_string(StoreTable::actors));
  if (actors == store.end()) return {};
  for (Entry& entry : actors->second) {
    std::optional<StoredActor> actor = decode_actor(entry);
    if (!actor || (actor->phase == ActorPhase::dead && !actor->is_stopped)) continue;
    bool moves = has_journal_in_files(actor->next_spec) ||
                 (actor->upgrade && (has_journal_in_files(actor->upgrade->from_spec) ||
                                     has_journal_in_files(actor->upgrade->to_spec)));
    if (!moves && !has_journal_in_files(actor->spec)) continue;
    if (actor->upgrade || actor->next_spec)
      return lacks_journal(*actor->spec, ErrorKind::unavailable, "it is being upgraded");
    auto copied = journals.find(actor->spec->actor);
    if (actor->served && (copied == journals.end() || copied->second.incarnation != actor->incarnation))
      return lacks_journal(*actor->spec, ErrorKind::unavailable, "it has started during the backup");
    entry.value = with_journal_in_store(entry.value);
    if (!actor->served) continue;
    std::vector<Entry>& fields = store["journal:" + entry.key] = {};
    for (const JournalField& field : copied->second.fields) fields.push_back(field.entry);
  }
  return {};
}

BackupJournals::BackupJournals(HeadState& head)
    : head_(head), is_alive_(head.weak_from_this()), pause_(head, [this] { return list_actors(true); }) {}

BackupJournals::~BackupJournals() noexcept(false) {
  if (is_alive_.expired()) return;
  for (const auto& [actor, copy] : *copies_) head_.journal_blobs().release(actor, copy.fields);
}

std::vector<ActorId> BackupJournals::list_actors(bool only_running) const {
  std::vector<ActorId> actors;
  for (const auto& [id, record] : head_.core().actors()) {
    bool runs = record.phase == ActorPhase::starting || record.phase == ActorPhase::alive;
    if (!record.is_deleted() && has_journal_in_files(record.spec) && (only_running ? runs : record.served))
      actors.push_back(id);
  }
  std::ranges::sort(actors);
  return actors;
}

kj::Promise<void> BackupJournals::collect() {
  return pause_.reach().then([this] { return collect_from(list_actors(false)); });
}

// One state at a time is in the head's memory.
kj::Promise<void> BackupJournals::collect_from(std::vector<ActorId> actors) {
  if (actors.empty()) return kj::READY_NOW;
  const ActorId actor = actors.back();
  actors.pop_back();
  const ActorRecord* record = head_.core().actor(actor);
  if (record == nullptr || record->is_deleted()) return collect_from(std::move(actors));
  auto copied = kj::evalNow([&] { return pause_.holds(actor) ? copy_state(actor) : copy_files(*record); });
  return copied.then(
      [this, actor, incarnation = record->incarnation,
       actors = std::move(actors)](std::vector<JournalField>&& fields) mutable {
        (*copies_)[actor] = {incarnation, std::move(fields)};
        return collect_from(std::move(actors));
      },
      [spec = record->spec](kj::Exception&& failure) -> kj::Promise<void> {
        Error why = error_of(failure);
        // An incarnation that has just started holds the lock of the files.
        bool has_started = why.kind == ErrorKind::already_exists || why.kind == ErrorKind::cancelled;
        return kj_exception(
            lacks_journal(*spec, has_started ? ErrorKind::unavailable : why.kind, why.message));
      });
}

kj::Promise<std::vector<JournalField>> BackupJournals::copy_state(ActorId actor) {
  return export_actor(head_, actor)
      .then([](wire::StateSource::Client&& source) { return read_state(kj::mv(source)); })
      .then([this, actor](std::vector<std::byte>&& bytes) {
        auto state = std::make_shared<const std::vector<std::byte>>(std::move(bytes));
        auto image = head_.options().read_exported_image(*state);
        if (!image) kj::throwFatalException(kj_exception(image.error()));
        // No record follows the snapshot, so any position will do.
        return head_.journal_blobs().prepare(actor, {kSnapshotField, "1 "}, serve_state(*image, state));
      })
      .then([](JournalField&& field) { return std::vector{std::move(field)}; });
}

kj::Promise<std::vector<JournalField>> BackupJournals::copy_files(const ActorRecord& record) {
  if (record.phase == ActorPhase::starting || record.phase == ActorPhase::alive)
    return kj_exception(Error(ErrorKind::unavailable, "it has started during the backup"));
  const ControlStore& core = head_.core();
  NodeOutbox* node = head_.node(core.node_named(record.home));
  if (record.home.empty()) {
    node = head_.node(record.last_node);  // That one is known to reach the shared directory.
    for (auto other = core.nodes().begin(); node == nullptr && other != core.nodes().end(); ++other)
      node = head_.node(other->first);
  }
  if (node == nullptr) {
    return kj_exception(
        Error(ErrorKind::infeasible, record.home.empty()
                                         ? "no node is running that could read its shared directory"
                                         : fmt::format("it is on node {}, which is not running; start that "
                                                       "node, or run `troupe durable delete {}`",
                                                       record.home, to_string(record.spec->actor))));
  }
  auto request = node->agent().readJournalRequest();
  write_journal_location(request.initJournal(), head_, record);
  return request.send().then([this, actor = record.spec->actor](auto&& response) {
    return head_.journal_blobs().prepare(actor, response.getContents());
  });
}

}  // namespace troupe::gcs
