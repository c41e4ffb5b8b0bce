// The records of a journal, and what they amount to. docs/design/durable.md explains why each exists.
//
// Pure; any thread. The results point into the journal's bytes.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "runtime/call/interface.h"
#include "runtime/durable/call_values.h"
#include "runtime/durable/journal.h"

namespace troupe {

// A record whose `method` is one of these uses the fields of CallRecord as stated. Releases 0.2 and 0.3 wrote
// only kNames, with the format 0, and release 0.1 wrote only calls (unnamed_calls.h).
enum Marker : std::uint16_t {
  kNames = 0xffff,     // `sequence`: the format, `floor`: the build, `args`: the methods of the next records.
  kResult = 0xfffe,    // The call `caller`, `sequence` has finished. `floor`: the checksum of its result.
  kSend = 0xfffd,      // The latest call has made an outgoing call. `args`: see outbox.h.
  kReply = 0xfffc,     // The outgoing call `sequence` has ended. `args`: its reply.
  kAttempt = 0xfffb,   // The call `caller`, `sequence` is about to run. `floor`: the incarnation.
  kSetAside = 0xfffa,  // The call `caller`, `sequence` will never run. `args`: its reply.
  kAccepted = 0xfff9,  // The user has allowed the build `floor` to replay the earlier calls unchecked.
  kValue = 0xfff8,     // The latest call has got the value `sequence`. `caller`: its CallValue::Kind.
  kFirstMarker = 0xff00,
};
// As the `sequence` of kAccepted: the build may drop fields of the snapshot instead.
inline constexpr std::uint64_t kAcceptsDropping = 1;
// Only records that follow kNames with the later format include kValue, which release 0.4 does not know.
inline constexpr std::uint64_t kJournalFormat = 2, kJournalFormatWithValues = 3;

struct JournalContents {
  struct Build {
    ClassInterface methods;
    std::optional<std::uint64_t> fingerprint;  // Unknown before release 0.4, as are the results.
  };
  struct Call {
    CallRecord record;
    std::uint64_t position = 0;
    const Build* build = nullptr;  // It is null for release 0.1.
    std::uint64_t end = 0;         // The position of its result, or 0.
    std::uint64_t checksum = 0;
    std::optional<std::span<const std::byte>> set_aside = {};  // The reply.
    std::size_t first_send = 0, send_count = 0;
    std::size_t first_value = 0, value_count = 0;

    bool has_results() const { return build != nullptr && build->fingerprint; }
    // It was waiting for another actor when its incarnation ended.
    bool is_unfinished() const { return has_results() && end == 0 && !set_aside; }
  };
  struct Reply {
    std::uint64_t position = 0;
    std::span<const std::byte> bytes;
  };
  // The call that was announced last, and that has not finished.
  struct Suspect {
    CallRecord attempt;
    int count = 0;
  };

  std::list<Build> builds;
  std::vector<Call> calls;  // Only the last one can be unfinished.
  std::vector<std::span<const std::byte>> sends;
  std::map<std::uint64_t, Reply> replies;           // By sequence number.
  std::map<std::uint64_t, std::uint64_t> accepted;  // The latest position for each build.
  std::vector<CallValue> values;
  std::set<std::uint64_t> dropping_builds;
  std::optional<Suspect> suspect;
  std::size_t bytes = 0;
};

// Reads the records after the snapshot. Fails with `internal` if they are inconsistent, and with `mismatch`
// if a later release wrote them.
Result<JournalContents> read_records(const Recovered& from);

}  // namespace troupe
