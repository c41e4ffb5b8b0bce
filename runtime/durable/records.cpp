#include "runtime/durable/records.h"

#include <fmt/core.h>

namespace troupe {
namespace {

bool is_same_call(const CallRecord& one, const CallRecord& other) {
  return one.caller == other.caller && one.sequence == other.sequence;
}

Error corrupt_record(std::uint64_t position) {
  return {ErrorKind::internal, fmt::format("record {} is corrupt", position)};
}

Result<void> add_names(JournalContents& to, const CallRecord& record, std::uint64_t position) {
  if (record.sequence > kJournalFormatWithValues) {
    return Error(ErrorKind::mismatch, fmt::format("it has format {}, and this release reads formats up to {}",
                                                  record.sequence, kJournalFormatWithValues));
  }
  auto classes = decode_interfaces(record.args);
  if (!classes || classes->size() != 1) return corrupt_record(position);
  to.builds.push_back({std::move(classes->front()), std::nullopt});
  if (record.sequence >= kJournalFormat) to.builds.back().fingerprint = record.floor;
  return {};
}

// Returns false if the record cannot follow the earlier ones.
bool add_record(JournalContents& to, const CallRecord& record, std::uint64_t position) {
  JournalContents::Call* open =
      !to.calls.empty() && to.calls.back().is_unfinished() ? &to.calls.back() : nullptr;
  bool ends_open = open != nullptr && is_same_call(open->record, record);
  switch (record.method) {
    case kResult:  // Without an open call, it only ends an announcement.
      to.suspect.reset();
      if (!ends_open) return open == nullptr;
      open->end = position;
      open->checksum = record.floor;
      return true;
    case kSetAside:
      to.suspect.reset();
      if (open == nullptr) open = &to.calls.emplace_back(JournalContents::Call{record, position});
      open->set_aside = record.args;
      return is_same_call(open->record, record);
    case kSend:
      to.sends.push_back(record.args);
      return open != nullptr && ++open->send_count > 0;
    case kReply:
      to.replies[record.sequence] = {position, record.args};
      return true;
    case kAttempt:
      to.suspect = {record,
                    to.suspect && is_same_call(to.suspect->attempt, record) ? to.suspect->count + 1 : 1};
      return true;
    case kAccepted:
      if (record.sequence == kAcceptsDropping)
        to.dropping_builds.insert(record.floor);
      else
        to.accepted[record.floor] = position;
      return true;
    case kValue:
      to.values.push_back({static_cast<CallValue::Kind>(record.caller), record.sequence});
      return open != nullptr && ++open->value_count > 0;
    default:
      to.calls.push_back({.record = record,
                          .position = position,
                          .build = to.builds.empty() ? nullptr : &to.builds.back(),
                          .first_send = to.sends.size(),
                          .first_value = to.values.size()});
      return open == nullptr && record.method < kFirstMarker;
  }
}

}  // namespace

Result<JournalContents> read_records(const Recovered& from) {
  JournalContents contents;
  for (const BlockView& block : from.blocks) {
    contents.bytes += block.size;
    auto rest = block.records;
    CallRecord record;
    for (std::uint64_t position = block.first; position < block.first + block.count; ++position) {
      if (!next_record(rest, record)) return corrupt_record(position);
      if (record.method == kNames) {
        if (auto added = add_names(contents, record, position); !added) return added.error();
      } else if (position > from.snapshot_at && !add_record(contents, record, position)) {
        return corrupt_record(position);
      }
    }
  }
  return contents;
}

}  // namespace troupe
