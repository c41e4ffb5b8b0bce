// The archives of `troupe backup`.
#include <fcntl.h>

#include <algorithm>

#include "core/os/fd.h"
#include "gcs/backup/archive.h"
#include "tests/fuzz/memory_file.h"
#include "tests/fuzz/target.h"

namespace troupe::fuzz::backup_target {

using Kind = gcs::ArchiveRecordKind;

std::vector<Input> seeds();

void run(std::span<const std::uint8_t> input) {
  MemoryFile memory(text_of(input));
  UniqueFd file(::open(memory.path().c_str(), O_RDONLY | O_CLOEXEC));
  auto summary = gcs::read_archive(file.get(), "fuzz", [](const gcs::ArchiveRecord& record) -> Result<void> {
    if (record.kind != Kind::state_file && record.kind != Kind::blob_file) return {};
    require(!record.name.starts_with('/') && ("/" + record.name + "/").find("/../") == std::string::npos,
            "a file stays inside its directory");
    return {};
  });
  if (!summary) return require(summary.error().kind == ErrorKind::mismatch, "damage is a mismatch");
  mark_accepted();
  require(std::ranges::count(seeds(), Input(input.begin(), input.end())) == 1, "every change is detected");
}

std::vector<Input> seeds() {
  auto archive_with = [](const char* path) {
    gcs::ArchiveWriter archive({1'700'000'000'000, "0.4.0", "0123456789abcdef", {"the logs"}});
    archive.add(Kind::token, "", std::string(64, 'a'));
    archive.add(Kind::table, "counters");
    archive.add(Kind::entry, "1", "1001");
    archive.add(Kind::blob_file, path);
    archive.add(Kind::content, "", "content");
    archive.finish();
    return input_of(archive.take_pending());
  };
  return {archive_with("names/models/a"), archive_with("names/../../a"), archive_with("/a")};
}

const bool kIsRegistered = register_target({"backup", run, seeds});

}  // namespace troupe::fuzz::backup_target
