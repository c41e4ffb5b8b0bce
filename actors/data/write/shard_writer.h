// Writes records as shards of JSON Lines or Parquet. The shards are staged in the hidden directory
// .incomplete until commit(), which writes the file _SUCCESS last. The destructor removes the staged files,
// as does the next writer after a kill.
//
// The caller owns the writer and uses it from one thread. Errors: AlreadyExists, InvalidArgument, NotFound
// (pyarrow is missing), and Failure.
#pragma once

#include <array>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/records.h"

struct gzFile_s;

namespace troupe::data {

// Parquet columns keep their types from these Arrow schemas if all their values fit.
struct InputTypes {
  std::set<std::string> schemas;
  std::vector<std::array<std::string, 2>>
      edits;  // The old and new name of a field. An empty name forgets its type.
};

class ShardWriter {
 public:
  ShardWriter(const std::string& directory, const WriteOptions& options);
  ~ShardWriter();
  ShardWriter(const ShardWriter&) = delete;
  ShardWriter& operator=(const ShardWriter&) = delete;

  void check_not_inside(const std::string& input) const;
  void check_not_below(const std::string& input) const;
  void begin();
  void add(std::string_view line);            // With its line break.
  void finish(const InputTypes& types = {});  // Completes the staged shards.
  void commit();

 private:
  void check_directory() const;
  void close_shard();
  std::filesystem::path staged(std::size_t shard, bool is_final) const;
  void convert_to_parquet(const InputTypes& types) const;
  void remove_old_shards() const;

  std::filesystem::path directory_;
  std::filesystem::path staging_;
  WriteOptions options_;
  int lock_ = -1;
  std::vector<std::filesystem::path> new_directories_;  // Missing at construction, innermost first.
  bool is_committing_ = false;                          // The staged shards may be the only copy.
  std::unique_ptr<gzFile_s, int (*)(gzFile_s*)> shard_;
  std::size_t shards_ = 0;
  std::uint64_t shard_bytes_ = 0;
};

}  // namespace troupe::data
