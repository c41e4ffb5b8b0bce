#include "gcs/backup/restore_record.h"

#include <fmt/core.h>

#include <chrono>
#include <sstream>

#include "core/os/files.h"
#include "core/text/local_time.h"

namespace troupe::gcs {
namespace {

constexpr std::string_view kRestoreRecordFormat = "troupe restored 1";
constexpr std::chrono::milliseconds kWarningPeriod = std::chrono::days(7);

}  // namespace

std::string RestoreRecord::backup_name() const {
  return "a backup of " + text::format_local_time(backup_time / 1000);
}

std::string RestoreRecord::warning() {
  return "later changes are not known: users who were revoked since then are active again, replaced tokens "
         "are valid again, and jobs that have finished since then may run again";
}

bool RestoreRecord::is_recent(std::int64_t now) const { return now - restore_time < kWarningPeriod.count(); }

Result<std::optional<RestoreRecord>> read_restore_record(const std::string& state) {
  std::string path = state + "/" + kRestoreRecordFile;
  auto content = read_file(path);
  if (!content && content.error().kind == ErrorKind::not_found) return std::optional<RestoreRecord>();
  if (!content) return content.error();
  std::istringstream in(*content);
  std::string format;
  unsigned stage = 0;
  RestoreRecord record;
  std::getline(in, format);
  in >> stage >> record.backup_time >> record.restore_time;
  if (!in || format != kRestoreRecordFormat || stage > static_cast<unsigned>(RestoreRecord::Stage::adopted))
    return Error(ErrorKind::mismatch,
                 fmt::format("{} is damaged or was written by a newer version of Troupe", path));
  in >> record.cluster_key;  // A temporary cluster has none.
  record.stage = static_cast<RestoreRecord::Stage>(stage);
  return std::optional(std::move(record));
}

Result<void> write_restore_record(const std::string& state, const RestoreRecord& record) {
  return replace_file(
      state + "/" + kRestoreRecordFile,
      fmt::format("{}\n{} {} {} {}\n", kRestoreRecordFormat, static_cast<unsigned>(record.stage),
                  record.backup_time, record.restore_time, record.cluster_key));
}

std::string journal_blob_names(const std::string& cluster, std::int64_t restore_time) {
  return fmt::format("journals/{}-{}", cluster, restore_time);
}

}  // namespace troupe::gcs
