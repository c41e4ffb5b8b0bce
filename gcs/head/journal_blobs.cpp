#include "gcs/head/journal_blobs.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/cluster/job_spec.h"
#include "core/control/state_transfer.h"
#include "gcs/head/head_state.h"

namespace troupe::gcs {
namespace {

// It ends the name of a field whose value ends with a hash instead of the bytes. The number is its version.
constexpr std::string_view kBlobSuffix = ".blob1";
constexpr std::size_t kHashDigits = 64;

bool has_blob(const Entry& entry) { return entry.key.ends_with(kBlobSuffix); }

bool is_named(const std::vector<JournalField>& fields, const std::string& name) {
  return std::ranges::contains(fields, name, &JournalField::blob_name);
}

Result<void> load_blob(const BlobDirectory& blobs, Entry& entry) {
  const std::size_t at = entry.value.size() - std::min(entry.value.size(), kHashDigits);
  auto bytes = blobs.read(entry.value.substr(at));
  if (!bytes && bytes.error().kind == ErrorKind::not_found) {
    return Error(ErrorKind::not_found,
                 fmt::format("a part of the actor's journal is missing: {}; all heads of a "
                             "cluster need the same blob directory (TROUPE_BLOBS)",
                             bytes.error().message));
  }
  if (!bytes) return bytes.error();
  entry.key.resize(entry.key.size() - kBlobSuffix.size());
  entry.value = entry.value.substr(0, at) + std::move(*bytes);
  return {};
}

}  // namespace

JournalBlobs::~JournalBlobs() noexcept(false) {
  if (worker_ && head_.options().keeps == KeptState::nothing)
    release_if(names(), [](const std::string&) { return true; });
}

BlobWorker& JournalBlobs::worker() {
  if (!worker_) worker_ = std::make_unique<BlobWorker>("");
  return *worker_;
}

std::string JournalBlobs::names() const {
  const std::optional<RestoreRecord>& restored = head_.options().restored;
  return journal_blob_names(head_.cluster_id(), restored ? restored->restore_time : 0);
}

// The blobs of an unknown actor stay, because they may belong to a state that a restore has set aside.
void JournalBlobs::begin() {
  if (head_.options().keeps == KeptState::nothing) return;
  using Names = std::vector<std::pair<std::string, std::string>>;
  auto listed = worker().run<Names>([all = names()](BlobDirectory& blobs) { return blobs.list(all); });
  head_.background(listed.then([this](const Names& found) {
    for (const auto& [name, blob] : found) {
      ActorId actor{std::strtoull(name.c_str() + names().size() + 1, nullptr, 10)};
      const ActorRecord* record = head_.core().actor(actor);
      if (with_blobs_.insert(actor).second && record != nullptr && record->is_deleted())
        release_all_but(actor, {});
    }
  }));
}

kj::Promise<JournalField> JournalBlobs::prepare(ActorId actor, Entry entry, capnp::Data::Reader bytes) {
  if (bytes.size() > head_.options().max_journal_value_bytes) {
    auto all = std::as_bytes(std::span(bytes.begin(), bytes.size()));
    return write_blob(actor, std::move(entry), serve_state({all.begin(), all.end()}));
  }
  entry.value.append(bytes.asChars().begin(), bytes.size());
  return JournalField{std::move(entry)};
}

kj::Promise<JournalField> JournalBlobs::prepare(ActorId actor, Entry entry,
                                                wire::StateSource::Client source) {
  return read_state_size(source).then([this, actor, entry = std::move(entry),
                                       source](std::uint64_t size) mutable {
    if (size > head_.options().max_journal_value_bytes) return write_blob(actor, entry, source);
    auto field = std::make_shared<JournalField>(entry);
    auto append = [field, limit = entry.value.size() + size](std::string_view piece) -> kj::Promise<void> {
      if (field->entry.value.append(piece).size() <= limit) return kj::READY_NOW;
      return kj_exception(Error(ErrorKind::invalid_argument, "a part of a journal exceeds its stated size"));
    };
    return read_state_pieces(source, append).then([field] { return std::move(*field); });
  });
}

kj::Promise<std::vector<JournalField>> JournalBlobs::prepare(ActorId actor,
                                                             wire::JournalContents::Reader contents) {
  const std::uint64_t at = contents.getSnapshotAt();
  auto parts = kj::arr(prepare(actor, {kSnapshotField, fmt::format("{} ", at)}, contents.getSnapshot()),
                       prepare(actor, {std::to_string(at + 1), ""}, contents.getBlocks()));
  return kj::joinPromises(kj::mv(parts)).then([](kj::Array<JournalField>&& prepared) {
    std::vector<JournalField> fields;
    for (JournalField& field : prepared)
      if (!field.entry.value.empty()) fields.push_back(std::move(field));
    return fields;
  });
}

kj::Promise<JournalField> JournalBlobs::write_blob(ActorId actor, Entry entry,
                                                   wire::StateSource::Client source) {
  auto writer = std::make_shared<std::optional<BlobWriter>>();
  auto append = [this, writer](std::string_view piece) {
    auto work = [writer, bytes = std::string(piece)](BlobDirectory& blobs) -> Result<bool> {
      if (!*writer) {
        auto begun = blobs.write();
        if (!begun) return begun.error();
        writer->emplace(std::move(*begun));
      }
      auto added = (*writer)->add(bytes);
      return added ? Result<bool>(true) : added.error();
    };
    return worker().run<bool>(std::move(work)).ignoreResult();
  };
  std::string name = fmt::format("{}/{}/{:x}-{}", names(), actor.value, head_.number(), ++last_number_);
  auto finish = [writer, name](BlobDirectory& blobs) -> Result<std::string> {
    auto blob = (*writer)->end();
    if (!blob) return blob;
    auto bound = blobs.bind(name, *blob);
    // Another process may have collected an equal blob just now, so the write is worth repeating.
    if (!bound && bound.error().kind == ErrorKind::not_found) bound.error().kind = ErrorKind::unavailable;
    return bound ? blob : bound.error();
  };
  return read_state_pieces(kj::mv(source), append)
      .then([this, finish] { return worker().run<std::string>(finish); })
      .then([this, actor, entry = std::move(entry), name](const std::string& blob) {
        with_blobs_.insert(actor);
        const ActorRecord* record = head_.core().actor(actor);
        JournalField field{{entry.key + std::string(kBlobSuffix), entry.value + blob}, name};
        if (record == nullptr || record->is_deleted()) release(actor, {field});
        return field;
      });
}

kj::Promise<std::vector<Entry>> JournalBlobs::resolve(ActorId actor, std::vector<Entry> entries) {
  if (std::ranges::none_of(entries, has_blob)) return entries;
  with_blobs_.insert(actor);
  auto all = std::make_shared<std::vector<Entry>>(std::move(entries));
  return worker().run<std::vector<Entry>>([all](BlobDirectory& blobs) -> Result<std::vector<Entry>> {
    for (Entry& entry : *all) {
      if (auto loaded = has_blob(entry) ? load_blob(blobs, entry) : Result<void>(); !loaded)
        return loaded.error();
    }
    return std::move(*all);
  });
}

void JournalBlobs::release_all_but(ActorId actor, const std::vector<JournalField>& kept) {
  if (!with_blobs_.contains(actor)) return;
  if (kept.empty()) with_blobs_.erase(actor);
  release_if(fmt::format("{}/{}", names(), actor.value),
             [kept](const std::string& name) { return !is_named(kept, name); });
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the std::function owns the allocation.
}

void JournalBlobs::release(ActorId actor, const std::vector<JournalField>& fields) {
  if (!with_blobs_.contains(actor)) return;
  release_if(fmt::format("{}/{}", names(), actor.value),
             [fields](const std::string& name) { return is_named(fields, name); });
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the std::function owns the allocation.
}

// The work runs even though its promise is dropped. A failure only leaves files behind.
void JournalBlobs::release_if(const std::string& directory,
                              std::function<bool(const std::string& name)> is_unused) {
  auto work = [directory, is_unused = std::move(is_unused)](BlobDirectory& blobs) -> Result<std::uint64_t> {
    auto all = blobs.list(directory);
    if (!all) return all.error();
    std::vector<std::string> released;
    for (const auto& [name, blob] : *all)
      if (is_unused(name) && blobs.unbind(name)) released.push_back(blob);
    return released.empty() ? Result<std::uint64_t>(0) : blobs.collect(released);
  };
  auto dropped = worker().run<std::uint64_t>(std::move(work));
}

}  // namespace troupe::gcs
