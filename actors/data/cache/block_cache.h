// Keeps the processed blocks of pipelines on the driver's disk. An interrupted run resumes from them, and a
// new input file costs only its own work. Each block is a checksummed file in BLOBS/data-blocks.
//
// One run owns the object and uses it from one thread. Several programs may share the directory. A block that
// cannot be stored is not an error.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <unordered_set>

#include "actors/data/steps/block.h"

namespace troupe::data {

class BlockCache {
 public:
  enum class Mode : std::uint8_t { off, reuse, replace };
  // With `costly`, it keeps only the results of functions, and only if storing them saves time.
  enum class Scope : std::uint8_t { all, costly };

  explicit BlockCache(Mode mode, Scope scope = Scope::all);
  // Evicts the least recently used blocks of other runs that exceed TROUPE_DATA_CACHE_SIZE.
  ~BlockCache();
  BlockCache(const BlockCache&) = delete;
  BlockCache& operator=(const BlockCache&) = delete;

  bool is_on() const { return mode_ != Mode::off; }
  Scope scope() const { return scope_; }
  bool has_stored() const { return !used_keys_.empty(); }
  // A block counts as missing if it is damaged, or if a file that its functions have read has changed.
  std::optional<Block> find(const std::string& key) { return read(key, true); }
  std::optional<Block> peek(const std::string& key) { return read(key, false); }  // The result has no rows.
  // Ignores a block in which a function has failed. `is_costly` overrides the scope's estimate.
  void store(const std::string& key, Block& block, bool is_costly = false);
  void remove_used_blocks();

 private:
  std::filesystem::path path_of(const std::string& key) const { return directory_ / key.substr(0, 2) / key; }
  std::optional<Block> read(const std::string& key, bool stores_rows);
  void evict() const;

  Mode mode_;
  Scope scope_;
  std::filesystem::path directory_;
  std::uint64_t max_other_bytes_ = std::uint64_t{10} << 30;
  std::uint64_t stored_bytes_ = 0;
  bool is_full_ = false;
  std::unordered_set<std::string> used_keys_;
};

}  // namespace troupe::data
