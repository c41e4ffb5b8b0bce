#include "actors/data/write/shard_writer.h"

#include <fmt/core.h>
#include <sys/file.h>
#include <unistd.h>
#include <zlib.h>

#include <cerrno>
#include <fstream>

#include "actors/data/bridge/python_worker.h"
#include "actors/data/read/formats.h"
#include "actors/support/checked.h"
#include "core/os/files.h"

namespace troupe::data {
namespace {

namespace fs = std::filesystem;

constexpr const char* kSuccessFile = "_SUCCESS";
constexpr std::string_view kSuccessMark = "troupe shards 1";
constexpr std::size_t kMaxShards = 100'000;  // Their names must sort in order.

bool is_shard(const fs::path& path) { return path.filename().string().starts_with("part-"); }

}  // namespace

ShardWriter::ShardWriter(const std::string& directory, const WriteOptions& options)
    : options_(options), shard_(nullptr, ::gzclose) {
  auto reject = [](const std::string& message) { throw_invalid(message); };
  if (directory.empty() || directory.find("://") != std::string::npos)
    reject(fmt::format("the output must be a local directory, got \"{}\"", directory));
  if (options.format != Format::parquet && options.format != Format::json_lines)
    reject(
        fmt::format("the output format must be Parquet or JSON Lines, got {}", format_name(options.format)));
  if (options.gzip && options.format == Format::parquet)
    reject("gzip applies only to JSON Lines; Parquet uses zstd");
  if (options.shard_size == 0) reject("shard_size must be >= 1, got 0");
  directory_ = fs::weakly_canonical(fs::absolute(directory));
  staging_ = directory_ / ".incomplete";
  std::error_code error;
  for (fs::path path = directory_; !fs::exists(path, error) && !error; path = path.parent_path())
    new_directories_.push_back(path);
}

ShardWriter::~ShardWriter() {
  if (lock_ < 0) return;
  std::error_code ignored;
  if (!is_committing_) fs::remove_all(staging_, ignored);
  for (const fs::path& path : new_directories_) fs::remove(path, ignored);  // Only if it is empty.
  ::close(lock_);
}

void ShardWriter::check_not_inside(const std::string& input) const {
  std::error_code not_local;
  if (fs::equivalent(fs::canonical(input, not_local).parent_path(), directory_, not_local))
    throw_invalid("the output directory {} must not contain an input file, but has {}", directory_.string(),
                  input);
}

void ShardWriter::check_not_below(const std::string& input) const {
  std::error_code other;
  if (fs::is_directory(input, other) &&
      (directory_ / "").string().starts_with((fs::canonical(input) / "").string()))
    throw_invalid("the output directory {} must be outside the input directory {}", directory_.string(),
                  input);
}

void ShardWriter::remove_old_shards() const {
  fs::remove(directory_ / kSuccessFile);
  for (const fs::path& path : fs::directory_iterator(directory_))
    if (is_shard(path)) fs::remove(path);
}

void ShardWriter::check_directory() const {
  std::string mark;
  std::getline(std::ifstream(directory_ / kSuccessFile), mark);
  // A writer that was killed in commit() leaves shards without the mark.
  bool is_own = mark == kSuccessMark || fs::exists(staging_ / kSuccessFile);
  for (const fs::path& path : fs::directory_iterator(directory_)) {
    if (path.filename().string().starts_with('.') || (is_own && options_.overwrite)) continue;
    throw_failure(Error(
        ErrorKind::already_exists,
        is_own
            ? fmt::format("{} has the output of an earlier run; to replace it, pass --overwrite or set "
                          "WriteOptions::overwrite",
                          directory_.string())
            : fmt::format(
                  "the output directory {} must be empty, but has {}; remove it or choose another directory",
                  directory_.string(), path.filename().string())));
  }
}

void ShardWriter::begin() {
  std::error_code error;
  fs::create_directories(directory_, error);
  int lock = error ? -1 : ::open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (lock < 0)
    throw_failure(system_error(error ? error.value() : errno, "cannot create " + directory_.string()));
  try {
    if (::flock(lock, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
      throw_failure(Error(ErrorKind::already_exists, "another run is writing to " + directory_.string()));
    check_directory();
  } catch (...) {
    ::close(lock);
    throw;
  }
  lock_ = lock;
  if (fs::exists(staging_ / kSuccessFile)) remove_old_shards();  // They are incomplete.
  fs::remove_all(staging_, error);
  if (!fs::create_directory(staging_, error))
    throw_failure(system_error(error.value(), "cannot create " + staging_.string()));
  if (options_.format == Format::parquet) convert_to_parquet({});  // Fails now if pyarrow is missing.
}

fs::path ShardWriter::staged(std::size_t shard, bool is_final) const {
  const char* extension = is_final && options_.format == Format::parquet ? "parquet"
                          : options_.gzip                                ? "jsonl.gz"
                                                                         : "jsonl";
  return staging_ / fmt::format("part-{:05}.{}", shard, extension);
}

void ShardWriter::add(std::string_view line) {
  if (shard_bytes_ >= options_.shard_size) close_shard();
  if (!shard_) {
    if (shards_ == kMaxShards)
      throw_invalid("the output needs more than {} shards; increase shard_size", kMaxShards);
    shard_.reset(::gzopen(staged(shards_++, false).c_str(), options_.gzip ? "wbe3" : "wbeT"));
    if (shard_) ::gzbuffer(shard_.get(), 1 << 18);
  }
  if (!shard_ || ::gzfwrite(line.data(), 1, line.size(), shard_.get()) != line.size())
    throw_failure(system_error(errno, "cannot write " + staged(shards_ - 1, false).string()));
  shard_bytes_ += line.size();
}

void ShardWriter::close_shard() {
  shard_bytes_ = 0;
  if (shard_ && ::gzclose(shard_.release()) != Z_OK)
    throw_failure(system_error(errno, "cannot write " + staged(shards_ - 1, false).string()));
}

void ShardWriter::convert_to_parquet(const InputTypes& types) const {
  if (shards_ > 1) fmt::print(stderr, "data: converting {} shards to Parquet\n", shards_);
  PythonWorker& python = PythonWorker::shared();
  Record request = {{"source", "/dev/null"},
                    {"inferred", Record::array()},
                    {"original", types.schemas},
                    {"edits", types.edits}};
  request.update(python.call("infer_schema", request).fields);
  for (std::size_t shard = 0; shard < shards_; ++shard) {
    request["source"] = staged(shard, false).string();
    request.update(python.call("infer_schema", request).fields);
  }
  for (std::size_t shard = 0; shard < shards_; ++shard) {
    request["source"] = staged(shard, false).string();
    request["target"] = staged(shard, true).string();
    (void)python.call("write_parquet", request);
    fs::remove(staged(shard, false));
  }
}

void ShardWriter::finish(const InputTypes& types) {
  close_shard();
  if (options_.format == Format::parquet) convert_to_parquet(types);
  for (std::size_t shard = 0; shard < shards_; ++shard) checked(sync_path(staged(shard, true)));
}

void ShardWriter::commit() {
  try {
    if (!(std::ofstream(staging_ / kSuccessFile) << kSuccessMark << '\n').flush())
      throw_failure(system_error(errno, "cannot write " + (staging_ / kSuccessFile).string()));
    is_committing_ = true;
    remove_old_shards();
    for (std::size_t shard = 0; shard < shards_; ++shard)
      fs::rename(staged(shard, true), directory_ / staged(shard, true).filename());
    fs::rename(staging_ / kSuccessFile, directory_ / kSuccessFile);
    is_committing_ = false;
    checked(sync_path(directory_));
  } catch (const fs::filesystem_error& error) {
    throw_failure(system_error(error.code().value(), "cannot write " + error.path1().string()));
  }
}

}  // namespace troupe::data
