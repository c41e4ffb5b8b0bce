#include "actors/data/write/shard_writer.h"

#include <fmt/format.h>

#include <algorithm>

#include "actors/data/read/formats.h"
#include "actors/data/read/record_json.h"
#include "actors/data/read/s3_inputs.h"
#include "actors/support/checked.h"
#include "core/os/files.h"

namespace troupe::data {
namespace {

constexpr std::uint64_t kMaxShardInS3 = std::uint64_t{4} << 30;  // One request can upload 5 GB.

}  // namespace

OutputOptions OutputOptions::of(const WriteOptions& options, const std::string& directory) {
  if (options.format != Format::parquet && options.format != Format::json_lines)
    throw_invalid("the output format must be Parquet or JSON Lines, got {}", format_name(options.format));
  if (options.gzip && options.format == Format::parquet)
    throw_invalid("gzip applies only to JSON Lines; Parquet uses zstd");
  if (options.shard_size == 0) throw_invalid("shard_size must be >= 1, got 0");
  if (is_s3_url(directory) && options.shard_size > kMaxShardInS3)
    throw_invalid("shard_size must be at most 4GiB for S3, got {} bytes", options.shard_size);
  const std::string format = options.format == Format::parquet ? "parquet"
                             : options.gzip                    ? "jsonl.gz"
                                                               : "jsonl";
  return {format,
          format,
          options.overwrite ? OutputMode::replace_own : OutputMode::create,
          true,
          {{"shard_size", options.shard_size}},
          {{"compression", "zstd"}}};
}

ShardWriter::ShardWriter(const std::string& directory, OutputOptions options)
    : directory_(open_output_directory(directory)), options_(std::move(options)) {}

Record ShardWriter::settings() const {
  return {{"format", options_.format},
          {"staging", staging_.string()},
          {"is_plain", options_.is_plain},
          {"options", options_.options},
          {"partition_cols", options_.partition_columns},
          {"paths", Record::array()}};
}

detail::RecordStep ShardWriter::begin() {
  staging_ = directory_->begin(options_.mode, options_.resumes);
  // This fails now if pyarrow is missing.
  if (options_.format == "parquet") (void)PythonWorker::shared().exchange("unify_shards", settings());
  detail::RecordStep step{detail::RecordStepKind::write, "write", dump_json(settings())};
  step.placement = dump_json(options_.placement);
  return step;
}

void ShardWriter::add(const Block& block) {
  const std::size_t first_content = block.shards.size() - block.shard_contents.size();
  for (std::size_t i = 0; i < block.shards.size(); ++i) {
    Shard& shard = shards_.emplace_back(block.shards[i]);
    if (i >= first_content)
      checked(replace_file(staging_ / shard.name, open_bytes(block.shard_contents[i - first_content]).bytes,
                           {.mode = kSharedFileMode}));
    checked(sync_path(staging_ / shard.name));  // A task would keep its CPU idle meanwhile.
    if (names_.insert(shard.name).second) continue;
    // A file that is listed twice has found its own result in the cache.
    shard.name += fmt::format("-{}", shards_.size());
    std::filesystem::copy_file(staging_ / block.shards[i].name, staging_ / shard.name,
                               std::filesystem::copy_options::overwrite_existing);
  }
}

void ShardWriter::finish() {
  if (shards_.empty()) return;
  std::vector<std::string> irregular = shards_.front().irregular_columns;
  auto other = std::ranges::find_if(
      shards_, [&](const Shard& shard) { return shard.schema != shards_.front().schema; });
  if (other != shards_.end() && options_.format == "parquet") {
    Record request = settings();
    for (const Shard& shard : shards_) request["paths"].push_back((staging_ / shard.name).string());
    PythonWorker::shared().exchange("unify_shards", request).fields.at("irregular").get_to(irregular);
    for (const Shard& shard : shards_) checked(sync_path(staging_ / shard.name));
  } else if (other != shards_.end()) {
    fmt::print(stderr, "data: warning: the files have different columns, such as {} and {}\n",
               shards_.front().schema, other->schema);
  }
  if (!irregular.empty())
    fmt::print(stderr, "data: values that differ in type or keys get Parquet's JSON type, in: {}\n",
               fmt::join(irregular, ", "));
}

void ShardWriter::commit() {
  const std::size_t digits =
      std::max<std::size_t>(5, std::to_string(shards_.size()).size());  // They sort in order.
  std::vector<OutputDirectory::StagedShard> files;
  for (const Shard& shard : shards_)
    files.push_back({staging_ / shard.name, std::filesystem::path(shard.directory) /
                                                fmt::format("{}{:0{}}.{}", directory_->shard_prefix(),
                                                            files.size(), digits, options_.extension)});
  directory_->commit(files);
}

}  // namespace troupe::data
