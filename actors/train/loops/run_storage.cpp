#include "actors/train/loops/run_storage.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <random>
#include <utility>

#include "actors/support/checked.h"
#include "core/os/files.h"
#include "troupe/detail/s3_objects.h"

namespace troupe::train {
namespace {

namespace fs = std::filesystem;

constexpr const char* kIndexFile = "checkpoints.json";
constexpr std::string_view kCheckpointPrefix = "checkpoint_", kS3Scheme = "s3://";

std::string default_name(std::uint64_t report) { return fmt::format("{}{:06}", kCheckpointPrefix, report); }

[[noreturn]] void reject_empty() {
  throw_invalid("a checkpoint must have a file, but the directories of all ranks were empty");
}

class DirectoryStorage final : public RunStorage {
 public:
  explicit DirectoryStorage(const std::string& path) : path_(path), staging_(path_ / ".incomplete") {}
  ~DirectoryStorage() override {
    std::error_code ignored;
    if (lock_) fs::remove_all(staging_, ignored);
  }

  std::optional<std::string> read_index() const override {
    return fs::exists(path_ / kIndexFile) ? std::optional(checked(read_file(path_ / kIndexFile)))
                                          : std::nullopt;
  }
  void download(const fs::path& directory) const override {
    fs::copy(path_, directory, fs::copy_options::recursive | fs::copy_options::overwrite_existing);
  }

  void begin_attempt(const std::string& attempt, const std::vector<std::string>& /*checkpoints*/) override {
    fs::create_directories(path_);
    if (!lock_) {
      UniqueFd lock(::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
      if (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        throw_failure(Error(ErrorKind::already_exists, "another program is training in " + path_.string()));
      lock_ = std::move(lock);
    }
    std::error_code still_written;
    fs::remove_all(staging_, still_written);
    fs::create_directories(staging_ / attempt);
  }

  std::string seal(const std::string& attempt, std::uint64_t report, const std::string& wanted) override {
    std::string name = wanted.empty() ? default_name(report) : wanted;
    if (!wanted.empty() && fs::exists(path_ / name)) name += fmt::format("-{:06}", report);
    const fs::path staged = staging_ / attempt / default_name(report);
    if (!fs::exists(staged)) reject_empty();
    remove(name);  // A driver may have been killed before it had written the index.
    fs::rename(staged, path_ / name);
    return name;
  }
  void write_index(const std::string& text) override {
    checked(replace_file(path_ / kIndexFile, text, {.mode = kSharedFileMode}));
  }
  void remove(const std::string& checkpoint) override { fs::remove_all(path_ / checkpoint); }

 private:
  void stage_file(const std::string& attempt, std::uint64_t report, const fs::path& file,
                  const fs::path& name) override {
    if (!fs::is_directory(staging_ / attempt))
      throw_invalid(
          "storage_path must be a directory that all nodes share, or an s3:// URL, but this node does not "
          "see the driver's {}",
          path_.string());
    std::random_device random;
    const fs::path copy = staging_ / attempt / fmt::format("{:08x}{:08x}", random(), random());
    const fs::path target = staging_ / attempt / default_name(report) / name;
    fs::copy_file(file, copy);
    checked(sync_path(copy));
    fs::create_directories(target.parent_path());
    fs::rename(copy, target);
    checked(sync_path(target.parent_path()));
  }

  fs::path path_, staging_;
  UniqueFd lock_;
};

// Objects cannot be renamed, so a checkpoint keeps the name under which it was staged.
class BucketStorage final : public RunStorage {
 public:
  BucketStorage(const std::string& bucket, std::string prefix)
      : objects_(bucket), prefix_(std::move(prefix)) {}

  std::optional<std::string> read_index() const override {
    for (const auto& object : objects_.list(prefix_ + kIndexFile))
      if (object.key == prefix_ + kIndexFile) return objects_.read(object.key, 0, kRangeBytes).bytes;
    return std::nullopt;
  }

  void download(const fs::path& directory) const override {
    const auto all = objects_.list(prefix_);
    if (all.empty())
      throw_failure(Error(ErrorKind::not_found, fmt::format("the bucket has no files below {}", prefix_)));
    for (const auto& object : all) {
      const fs::path name = fs::path(object.key.substr(prefix_.size())).lexically_normal();
      if (!name.has_filename()) continue;
      if (name.is_absolute() || *name.begin() == "..")
        throw_invalid("the object {} is not below its checkpoint", object.key);
      fs::create_directories((directory / name).parent_path());
      FileReplacement file =
          checked(FileReplacement::begin(directory / name, {.mode = kSharedFileMode, .syncs = false}));
      for (std::uint64_t at = 0; at < object.size; at += kRangeBytes)
        checked(file.append(objects_.read(object.key, at, std::min(kRangeBytes, object.size - at)).bytes));
      checked(file.commit(directory / name));
    }
  }

  // A bucket has no lock, so the recent objects of unknown attempts may be those of another driver.
  void begin_attempt(const std::string& attempt, const std::vector<std::string>& checkpoints) override {
    const std::string earlier = kAttemptMark + std::exchange(attempt_, attempt);
    for (const auto& object : objects_.list(prefix_ + std::string(kCheckpointPrefix))) {
      const std::string name =
          object.key.substr(prefix_.size(), object.key.find('/', prefix_.size()) - prefix_.size());
      const bool is_abandoned =
          name.ends_with(earlier) ||
          (name.find(kAttemptMark) != name.npos && std::time(nullptr) - object.modified > kAbandonedSeconds);
      if (is_abandoned && std::ranges::count(checkpoints, name) == 0) objects_.remove(object.key);
    }
  }
  std::string seal(const std::string& attempt, std::uint64_t report, const std::string& /*wanted*/) override {
    if (objects_.list(prefix_ + staged_name(attempt, report) + "/").empty()) reject_empty();
    return staged_name(attempt, report);
  }
  void write_index(const std::string& text) override { objects_.write(prefix_ + kIndexFile, text); }
  void remove(const std::string& checkpoint) override {
    for (const auto& object : objects_.list(prefix_ + checkpoint + "/")) objects_.remove(object.key);
  }

 private:
  static constexpr std::uint64_t kRangeBytes = 64 << 20, kMaxObjectBytes = 5'000'000'000;
  static constexpr std::int64_t kAbandonedSeconds = std::int64_t{24} * 3600;
  static constexpr const char* kAttemptMark = "-attempt-";

  static std::string staged_name(const std::string& attempt, std::uint64_t report) {
    return default_name(report) + kAttemptMark + attempt;
  }

  void stage_file(const std::string& attempt, std::uint64_t report, const fs::path& file,
                  const fs::path& name) override {
    if (fs::file_size(file) > kMaxObjectBytes)
      throw_invalid(
          "a file of a checkpoint in S3 must have at most 5 GB, but {} has {} bytes; save it in shards",
          file.string(), fs::file_size(file));
    objects_.write(fmt::format("{}{}/{}", prefix_, staged_name(attempt, report), name.string()),
                   checked(read_file(file)));
  }

  troupe::detail::S3Objects objects_;
  std::string prefix_, attempt_;
};

}  // namespace

std::unique_ptr<RunStorage> RunStorage::open(const std::string& place) {
  if (!place.starts_with(kS3Scheme)) return std::make_unique<DirectoryStorage>(place);
  const std::string rest = place.substr(kS3Scheme.size()) + (place.ends_with('/') ? "" : "/");
  return std::make_unique<BucketStorage>(rest.substr(0, rest.find('/')), rest.substr(rest.find('/') + 1));
}

void RunStorage::stage(const std::string& attempt, std::uint64_t report, const fs::path& directory) {
  for (const auto& entry :
       fs::recursive_directory_iterator(directory, fs::directory_options::follow_directory_symlink))
    if (!entry.is_directory())
      stage_file(attempt, report, entry.path(), entry.path().lexically_relative(directory));
}

}  // namespace troupe::train
