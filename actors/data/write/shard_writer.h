// The driver's part of writing a dataset. Tasks write the shards to a staging directory (shard_file.h), and
// commit() moves them to their places.
//
// The caller owns the writer and uses it from one thread. Errors: AlreadyExists, InvalidArgument, NotFound
// (pyarrow is missing), and Failure.
#pragma once

#include <filesystem>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "actors/data/steps/block.h"
#include "actors/data/write/output_directory.h"
#include "troupe/records.h"

namespace troupe::data {

struct OutputOptions {
  static OutputOptions of(const WriteOptions& options, const std::string& directory);  // Checks them.

  std::string format;  // It is parquet, csv, jsonl or jsonl.gz.
  std::string extension;
  OutputMode mode = OutputMode::create;
  bool is_plain = true;
  Record placement = Record::object();  // Of the write step: its shard_size or shard_rows, if any.
  Record options = Record::object();    // For pyarrow's writer.
  std::vector<std::string> partition_columns = {};
  bool resumes = false;  // Whether it keeps the shards that an interrupted run has staged.
};

class ShardWriter {
 public:
  ShardWriter(const std::string& directory, OutputOptions options);

  OutputDirectory& directory() const { return *directory_; }
  detail::RecordStep begin();  // Returns the step that writes the shards.
  const std::filesystem::path& staging() const { return staging_; }
  void add(const Block& block);
  void finish();  // Gives all shards the same schema.
  void commit();

 private:
  Record settings() const;

  std::unique_ptr<OutputDirectory> directory_;
  std::filesystem::path staging_;
  OutputOptions options_;
  std::vector<Shard> shards_;
  std::set<std::string> names_;
};

}  // namespace troupe::data
