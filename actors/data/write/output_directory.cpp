#include "actors/data/write/output_directory.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <fstream>
#include <random>

#include "actors/data/read/dataset_layout.h"
#include "actors/data/read/s3_inputs.h"
#include "actors/support/checked.h"
#include "core/os/files.h"
#include "troupe/future.h"

namespace troupe::data {
namespace {

namespace fs = std::filesystem;

// The shards are staged below the hidden directory .incomplete, which the next writer removes after a kill,
// unless it resumes that run.
class LocalDirectory final : public OutputDirectory {
 public:
  explicit LocalDirectory(const std::string& path)
      : path_(fs::weakly_canonical(fs::absolute(path))), staging_(path_ / ".incomplete") {
    std::error_code error;
    for (fs::path above = path_; !fs::exists(above, error) && !error; above = above.parent_path())
      new_directories_.push_back(above);
  }

  ~LocalDirectory() override {
    if (!lock_) return;
    std::error_code ignored;
    if (!is_committing_ && !keeps_staged_files_) fs::remove_all(staging_, ignored);
    for (const fs::path& path : new_directories_) fs::remove(path, ignored);  // Only if it is empty.
  }

  std::vector<std::string> entries() const override {
    std::vector<std::string> names;
    std::error_code missing;
    for (const fs::path& path : fs::directory_iterator(path_, missing))
      if (!path.filename().string().starts_with('.')) names.push_back(path.filename());
    return names;
  }

  void check_not_inside(const std::string& input_file) const override {
    std::error_code not_local;
    if (fs::equivalent(fs::canonical(input_file, not_local).parent_path(), path_, not_local))
      reject_inside(path_, input_file);
  }

  void check_not_below(const std::string& input) const override {
    std::error_code other;
    if (fs::is_directory(input, other) &&
        (path_ / "").string().starts_with((fs::canonical(input) / "").string()))
      reject_below(path_, input);
  }

  fs::path begin(OutputMode mode, bool resumes) override {
    set_mode(mode);
    std::error_code error;
    fs::create_directories(path_, error);
    UniqueFd lock(error ? -1 : ::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!lock) throw_failure(system_error(error ? error.value() : errno, "cannot create " + path_.string()));
    wait_for_lock(lock.get());
    // A writer that was killed in commit() leaves shards without the mark.
    Result<std::string> killed_prefix = read_file(staging_ / kPrefixFile);
    const bool was_killed = fs::exists(staging_ / kSuccessFile);
    auto has_mark = [&](const char* name) {
      Result<std::string> mark = read_file_part(path_ / name, 0, kSuccessMark.size());
      return mark && *mark == kSuccessMark;
    };
    check_empty(path_, was_killed || has_mark(kSuccessFile) || has_mark(kIncompleteFile));
    lock_ = std::move(lock);
    if (was_killed) remove_shards(killed_prefix ? *killed_prefix : "part-");
    if (was_killed || !resumes) fs::remove_all(staging_, error);
    for (const fs::path& earlier : fs::directory_iterator(staging_, error))
      if (fs::is_directory(earlier)) return earlier;
    // Its name lets a task tell this directory from one with the same path on another node.
    std::random_device random;
    fs::path own = staging_ / fmt::format("{:08x}{:08x}", random(), random());
    if (!fs::create_directories(own, error))
      throw_failure(system_error(error.value(), "cannot create " + own.string()));
    return own;
  }

  void commit(const std::vector<StagedShard>& shards) override {
    try {
      checked(replace_file(staging_ / kPrefixFile, shard_prefix_, {.mode = kSharedFileMode}));
      checked(replace_file(staging_ / kSuccessFile, kSuccessMark, {.mode = kSharedFileMode}));
      is_committing_ = true;
      write_file(kIncompleteFile, kSuccessMark);
      fs::remove(path_ / kSuccessFile);
      for (const std::string& name : entries())
        if (is_replaced(name) && name != kIncompleteFile) fs::remove_all(path_ / name);
      for (const StagedShard& shard : shards) {
        fs::create_directories((path_ / shard.name).parent_path());
        fs::rename(shard.file, path_ / shard.name);
      }
      fs::rename(staging_ / kSuccessFile, path_ / kSuccessFile);
      fs::remove(path_ / kIncompleteFile);
      is_committing_ = keeps_staged_files_ = false;
      checked(sync_path(path_));
    } catch (const fs::filesystem_error& error) {
      throw_failure(system_error(error.code().value(), "cannot write " + error.path1().string()));
    }
  }

  void write_file(const std::string& name, std::string_view content) const override {
    checked(replace_file(path_ / name, content, {.mode = kSharedFileMode}));
  }

 private:
  static constexpr const char* kPrefixFile = "prefix";  // Of the shards that a commit moves.

  // Runs that append, such as one for each rank, take turns.
  void wait_for_lock(int directory) const {
    using namespace std::chrono_literals;
    const auto deadline = std::chrono::steady_clock::now() + (mode_ == OutputMode::append ? 1h : 0h);
    for (bool is_first = true; ::flock(directory, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
         is_first = false) {
      if (std::chrono::steady_clock::now() >= deadline)
        throw_failure(Error(ErrorKind::already_exists, "another run is writing to " + path_.string()));
      if (is_first)
        fmt::print(stderr, "data: waiting up to an hour for another run that writes to {}\n", path_.string());
      Promise<void> never;
      (void)never.future().wait_for(50ms);  // Unlike a sleep, it notices Ctrl-C in Python.
    }
  }

  void remove_shards(const std::string& prefix) const {
    std::vector<fs::path> shards;
    for (fs::recursive_directory_iterator at(path_), end; at != end; ++at) {
      const std::string name = at->path().filename();
      if (name.find('=') == name.npos) at.disable_recursion_pending();  // Only partitions have shards.
      if (name.starts_with(prefix) && at->is_regular_file()) shards.push_back(at->path());
    }
    for (const fs::path& shard : shards) fs::remove(shard);
  }

  fs::path path_;
  fs::path staging_;
  UniqueFd lock_;
  std::vector<fs::path> new_directories_;  // Missing at construction, innermost first.
  bool is_committing_ = false;             // The staged shards may be the only copy.
};

}  // namespace

bool OutputDirectory::is_replaced(std::string_view name) const {
  return mode_ == OutputMode::replace_all || (mode_ != OutputMode::append && name.starts_with("part-"));
}

// Appended shards start with the time, so that they sort after the earlier ones.
void OutputDirectory::set_mode(OutputMode mode) {
  mode_ = mode;
  const auto now = std::chrono::duration_cast<std::chrono::microseconds>(
      std::chrono::system_clock::now().time_since_epoch());
  if (mode == OutputMode::append) shard_prefix_ = fmt::format("part-{}-", now.count());
}

void OutputDirectory::check_empty(const std::string& name, bool is_own) const {
  std::vector<std::string> names = entries();
  if (names.empty() || mode_ == OutputMode::append || mode_ == OutputMode::replace_all ||
      (is_own && mode_ == OutputMode::replace_own))
    return;
  throw_failure(Error(
      ErrorKind::already_exists,
      is_own ? fmt::format("{} has the output of an earlier run; to replace it, pass --overwrite or set "
                           "WriteOptions::overwrite",
                           name)
             : fmt::format(
                   "the output directory {} must be empty, but has {}; remove it or choose another directory",
                   name, names[0])));
}

void OutputDirectory::reject_inside(const std::string& name, const std::string& input_file) {
  throw_invalid("the output directory {} must not contain an input file, but has {}", name, input_file);
}

void OutputDirectory::reject_below(const std::string& name, const std::string& input) {
  throw_invalid("the output directory {} must be outside the input directory {}", name, input);
}

std::unique_ptr<OutputDirectory> open_output_directory(const std::string& place) {
  if (is_s3_url(place)) return open_s3_directory(place);
  if (place.empty() || place.find("://") != std::string::npos)
    throw_invalid("the output must be a local directory or an s3:// URL, got \"{}\"", place);
  return std::make_unique<LocalDirectory>(place);
}

}  // namespace troupe::data
