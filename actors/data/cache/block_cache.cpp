#include "actors/data/cache/block_cache.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <numeric>
#include <span>
#include <vector>

#include "actors/data/fingerprint/hash.h"
#include "actors/support/checked.h"
#include "core/os/files.h"
#include "troupe/blob.h"
#include "troupe/text.h"

namespace troupe::data {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kMinFreeBytes = std::uint64_t{1} << 30;

// Blocks that are computed faster than this are not worth the driver's time and disk.
constexpr double kStoredBytesPerSecond = 20e6, kAlwaysStoredBytes = 64 << 10;

std::string block_header(int version, const std::string& key, std::string_view content) {
  return fmt::format("troupe block {} {}\n", version, Hash().add(key).add(content).end());
}

// Version 1 is found only for pipelines of texts, and starts with these members.
Block decode_version_1(troupe::Reader& reader) {
  Block block;
  std::vector<BrokenRecord> broken;
  std::apply(
      [&](auto&... member) { (troupe::decode(reader, member), ...); },
      std::tie(block.text, block.tokens, block.ends, block.digests, block.left_out, block.records,
               block.filtered, block.lines, broken, block.input_bytes, block.ends_file, block.warnings));
  for (BrokenRecord& one : broken)
    block.broken.push_back({{0, one.line}, std::move(one.problem), std::move(one.text)});
  return block;
}

}  // namespace

BlockCache::BlockCache(Mode mode, Scope scope) : mode_(mode), scope_(scope) {
  if (!is_on()) return;
  if (const char* size = std::getenv("TROUPE_DATA_CACHE_SIZE"); size != nullptr && *size != 0) {
    try {
      max_other_bytes_ = static_cast<std::uint64_t>(text::parse_size(size));
    } catch (const InvalidArgument& error) {
      throw_invalid("TROUPE_DATA_CACHE_SIZE: " + error.error().message);
    }
  }
  (void)Blobs();  // Creates the blob directory, or throws.
  directory_ = fs::path(*blobs_path()) / "data-blocks";
  if (max_other_bytes_ == 0) mode_ = Mode::off;
}

BlockCache::~BlockCache() {
  if (stored_bytes_ > 0 || max_other_bytes_ == 0) evict();
}

std::optional<Block> BlockCache::read(const std::string& key, bool stores_rows) {
  // When blocks are replaced, a block that this run has stored is still valid.
  if (mode_ != Mode::reuse && !used_keys_.contains(key)) return std::nullopt;
  std::error_code missing;
  std::uint64_t size = fs::file_size(path_of(key), missing);
  std::size_t header_size = block_header(2, key, {}).size();
  if (missing || size < header_size) return std::nullopt;
  std::string bytes(size, 0);
  std::ifstream(path_of(key), std::ios::binary).read(bytes.data(), static_cast<std::streamsize>(size));
  std::string_view content = std::string_view(bytes).substr(header_size);
  const bool is_old = bytes.starts_with("troupe block 1 ");
  if (!bytes.starts_with(block_header(is_old ? 1 : 2, key, content))) return std::nullopt;
  fs::last_write_time(path_of(key), fs::file_time_type::clock::now(), missing);
  used_keys_.insert(key);
  Block block;
  troupe::Reader reader(std::as_bytes(std::span(content)));
  if (is_old) return decode_version_1(reader);
  troupe::decode(reader, block);
  if (!std::ranges::all_of(block.opened_files, is_unchanged)) return std::nullopt;
  for (std::string rows; stores_rows && reader.remaining() > 0;) {
    troupe::decode(reader, rows);
    const StoredRows stored = store_encoded(rows);
    block.rows.add(stored, 0, stored.rows);
  }
  return block;
}

// After a power loss, the checksum rejects an incomplete file.
void BlockCache::store(const std::string& key, Block& block, bool is_costly) {
  if (!is_on() || is_full_ || block.failure || !block.shard_contents.empty()) return;
  const double seconds = std::accumulate(block.seconds.begin(), block.seconds.end(), 0.0);
  if (scope_ == Scope::costly && !is_costly &&
      block.rows.bytes > kAlwaysStoredBytes + seconds * kStoredBytesPerSecond)
    return;
  troupe::Writer encoded;
  Block references;
  swap_references(block, references);
  troupe::encode(encoded, block);
  swap_references(block, references);
  // A task's rows are whole blocks.
  for (const RowRange& range : block.rows.ranges)
    troupe::encode(encoded, std::string(open_bytes(block.rows.blocks[range.block].object).bytes));
  std::string_view content(reinterpret_cast<const char*>(encoded.bytes().data()), encoded.size());
  std::error_code error;
  fs::create_directories(path_of(key).parent_path(), error);
  // The result of the run needs about as much space as its blocks.
  bool has_space = !error && fs::space(directory_, error).available > kMinFreeBytes + stored_bytes_;
  if (has_space && replace_file(path_of(key), block_header(2, key, content).append(content),
                                {.mode = kSharedFileMode, .syncs = false})) {
    stored_bytes_ += content.size();
    used_keys_.insert(key);
    return;
  }
  is_full_ = true;
  fmt::print(stderr,
             "data: {} is short of space or not writable, so this run cannot be resumed beyond this point\n",
             directory_.string());
}

void BlockCache::remove_used_blocks() {
  std::error_code ignored;
  for (const std::string& key : used_keys_) fs::remove(path_of(key), ignored);
  used_keys_.clear();
}

void BlockCache::evict() const {
  std::vector<std::pair<fs::file_time_type, fs::path>> others;
  std::error_code error;
  std::error_code ignored;
  for (fs::recursive_directory_iterator at(directory_, error), end; !error && at != end; at.increment(error))
    if (at->is_regular_file(ignored) && !used_keys_.contains(at->path().filename()))
      others.emplace_back(at->last_write_time(ignored), at->path());
  std::ranges::sort(others, std::greater());
  std::uint64_t total = 0;
  for (const auto& [time, path] : others) {
    std::uint64_t size = fs::file_size(path, error);
    total += error ? 0 : size;
    if (total > max_other_bytes_) fs::remove(path, ignored);
  }
}

}  // namespace troupe::data
