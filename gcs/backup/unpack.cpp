#include "gcs/backup/unpack.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "core/auth/token.h"
#include "core/blobs/blob_directory.h"
#include "core/config/home.h"
#include "core/os/files.h"
#include "gcs/backup/restore_record.h"
#include "gcs/backup/store_copy.h"
#include "gcs/control_store/types.h"
#include "gcs/store/redis_process.h"

namespace troupe::gcs {
namespace {

constexpr const char* kReplacedPrefix = "replaced-";
constexpr std::int64_t kSkippedIds = 1'000'000;
constexpr std::int64_t kMaxSkippedIds = std::int64_t{1} << 37;  // Process IDs have 40 bits.

// The cluster continued after the backup, and so did any cluster that was restored from it before. One ID for
// each millisecond since then is more than either has given out.
void skip_ids(StoreCopy& store, std::int64_t age) {
  std::int64_t skipped = kSkippedIds + std::clamp<std::int64_t>(age, 0, kMaxSkippedIds);
  std::vector<Entry>& counters = store[to_string(StoreTable::counters)];
  for (int counter = 0; counter < kCounters; ++counter) {
    std::string key = std::to_string(counter);
    auto found = std::ranges::find(counters, key, &Entry::key);
    Entry& entry = found != counters.end() ? *found : counters.emplace_back(Entry{key, "1"});
    entry.value = std::to_string(std::strtoll(entry.value.c_str(), nullptr, 10) + skipped);
  }
}

Result<std::vector<std::filesystem::path>> list_old_state(const std::string& state) {
  std::vector<std::filesystem::path> paths;
  std::error_code error;
  for (std::filesystem::directory_iterator at(state, error), end; !error && at != end; at.increment(error)) {
    std::string name = at->path().filename();
    if (name != kStateLockFile && name != "lost+found" && !name.starts_with(kReplacedPrefix))
      paths.push_back(at->path());
  }
  if (error) return system_error(error.value(), "cannot list " + state);
  return paths;
}

bool has_other_token(const std::string& path, const Token& token) {
  auto existing = load_token(path);
  return existing ? *existing != token : existing.error().kind != ErrorKind::not_found;
}

Result<void> check_target(const RestoreTarget& target, const Token& token, bool has_state) {
  auto refuse = [](const std::string& reason) {
    return Error(ErrorKind::already_exists, reason + "; use --force to replace it");
  };
  if (target.external_store) {
    auto use = inspect_store(*target.external_store);
    if (!use) return use.error();
    std::string shown = target.external_store->shown();
    if (*use == StoreUse::has_active_head)
      return Error(ErrorKind::already_exists,
                   fmt::format("a head is using Redis at {}; stop it and its standbys first", shown));
    if (*use == StoreUse::has_records && !target.overwrites)
      return refuse(fmt::format("Redis at {} has the state of a cluster", shown));
  }
  if (target.overwrites) return {};
  if (has_state) return refuse(target.state_directory + " has the state of a cluster");
  if (has_other_token(target.token_file, token)) return refuse(target.token_file + " has another token");
  if (std::error_code missing;
      !std::filesystem::is_empty(target.blob_directory + "/names", missing) && !missing)
    return refuse(target.blob_directory + " has models or other named blobs");
  return {};
}

// The previous audit log and store may be the only record of what happened after the backup.
Result<void> set_aside(const std::vector<std::filesystem::path>& paths, const std::string& token_file,
                       const std::filesystem::path& directory) {
  if (auto made = make_private_directory(directory); !made) return made;
  for (const std::filesystem::path& path : paths) {
    if (path.filename() == kRestoreRecordFile) continue;
    if (::rename(path.c_str(), (directory / path.filename()).c_str()) != 0)
      return system_error(errno, fmt::format("cannot move {} to {}", path.string(), directory.string()));
  }
  auto token = read_file(token_file);
  if (!token) return token.error().kind == ErrorKind::not_found ? Result<void>() : token.error();
  return replace_file(directory / "token", *token);
}

// Writes the files, and collects the records of the store.
class Unpacker {
 public:
  Unpacker(const RestoreTarget& target, const RestoreRecord& record) : target_(target), record_(record) {}

  StoreCopy& store() { return store_; }

  Result<void> add(ArchiveRecord& record) {
    switch (record.kind) {
      case ArchiveRecordKind::table:
        table_ = &store_[record.name];
        return {};
      case ArchiveRecordKind::entry:
        table_->push_back({std::move(record.name), std::move(record.data)});
        return {};
      case ArchiveRecordKind::state_file:
        return begin_file(target_.state_directory + "/" + record.name);
      case ArchiveRecordKind::blob_file:
        return begin_file(target_.blob_directory + "/" + restored_blob_path(record.name));
      case ArchiveRecordKind::content:
        return file_->append(record.data);
      default:
        return {};
    }
  }

  Result<void> finish() {
    if (auto ended = end_file(); !ended) return ended;
    for (const std::string& directory : {target_.state_directory, target_.blob_directory}) {
      UniqueFd file(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
      if (!file || ::syncfs(file.get()) != 0) return system_error(errno, "cannot write to " + directory);
    }
    return {};
  }

 private:
  std::string restored_blob_path(const std::string& path) const {
    const std::string names = "names/" + journal_blob_names(record_.cluster_key, record_.restore_time);
    const std::size_t end = path.find('/', names.rfind('-'));
    bool is_of_journal = path.starts_with(names.substr(0, names.rfind('-') + 1)) && end != std::string::npos;
    return is_of_journal ? names + path.substr(end) : path;
  }

  Result<void> begin_file(std::string path) {
    if (auto ended = end_file(); !ended) return ended;
    path_ = std::move(path);
    std::filesystem::path directory = std::filesystem::path(path_).parent_path();
    if (auto made = make_private_directory(directory); !made) return made;
    auto file = FileReplacement::begin(directory / ".restoring", {.syncs = false});
    if (!file) return file.error();
    file_ = std::make_unique<FileReplacement>(std::move(*file));
    return {};
  }

  Result<void> end_file() {
    std::unique_ptr<FileReplacement> file = std::move(file_);
    return file ? file->commit(path_) : Result<void>();
  }

  const RestoreTarget& target_;
  const RestoreRecord& record_;
  StoreCopy store_;
  std::vector<Entry>* table_ = nullptr;
  std::unique_ptr<FileReplacement> file_;
  std::string path_;
};

Result<void> fill_store(const RestoreTarget& target, const StoreCopy& store) {
  if (target.external_store) return replace_store(*target.external_store, store);
  auto redis = RedisProcess::start({target.state_directory + "/redis", target.redis_program});
  if (!redis) return redis.error();
  return replace_store((*redis)->address(), store);
}

Result<void> unpack_records(int file, const std::string& path, const RestoreTarget& target,
                            const RestoreRecord& restore) {
  if (auto blobs = BlobDirectory::open(target.blob_directory); !blobs) return blobs.error();
  Unpacker unpacker(target, restore);
  auto read = read_archive(file, path, [&](ArchiveRecord& record) { return unpacker.add(record); });
  if (!read) return read.error();
  skip_ids(unpacker.store(), restore.restore_time - restore.backup_time);
  if (auto filled = fill_store(target, unpacker.store()); !filled) return filled;
  return unpacker.finish();
}

}  // namespace

Result<RestoreOutcome> unpack_backup(const std::string& path, const RestoreTarget& target, std::int64_t now) {
  UniqueFd file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (!file) return system_error(errno, "cannot open " + path);
  std::string token_text;
  auto summary = read_archive(file.get(), path, [&](const ArchiveRecord& record) -> Result<void> {
    if (record.kind == ArchiveRecordKind::token) token_text = record.data;
    return {};
  });
  if (!summary) return summary.error();
  auto token = Token::parse(token_text);
  if (!token) return token.error();
  auto old_state = list_old_state(target.state_directory);
  if (!old_state) return old_state.error();
  if (auto allowed = check_target(target, *token, !old_state->empty()); !allowed) return allowed.error();

  RestoreRecord record{RestoreRecord::Stage::incomplete, summary->manifest.time, now,
                       summary->manifest.cluster_key};
  if (auto written = write_restore_record(target.state_directory, record); !written) return written.error();
  RestoreOutcome outcome{std::move(*summary), ""};
  if (!old_state->empty() || has_other_token(target.token_file, *token)) {
    outcome.replaced_directory = fmt::format("{}/{}{}", target.state_directory, kReplacedPrefix, now);
    if (auto moved = set_aside(*old_state, target.token_file, outcome.replaced_directory); !moved)
      return moved.error();
  }
  if (auto done = unpack_records(file.get(), path, target, record); !done) return done.error();
  if (auto written = replace_file(target.token_file, token->text() + "\n"); !written) return written.error();
  record.stage = RestoreRecord::Stage::complete;
  if (auto written = write_restore_record(target.state_directory, record); !written) return written.error();
  return outcome;
}

}  // namespace troupe::gcs
