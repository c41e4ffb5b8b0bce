// troupe data export
#include <fmt/core.h>

#include <filesystem>
#include <fstream>

#include "actors/data/base/interruption.h"
#include "actors/data/bridge/python_files.h"
#include "actors/data/read/record_json.h"
#include "actors/data/steps/shard_file.h"
#include "actors/data/write/shard_writer.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/data/commands.h"
#include "troupe/blob.h"

namespace troupe::tools {
namespace {

namespace fs = std::filesystem;

struct DataExportOptions {
  std::string name, directory;
  std::string format = "rows";
  bool overwrite = false;
};

void export_rows(const data::PinnedDataset& dataset, const std::string& split,
                 const DataExportOptions& options) {
  fs::path directory = options.directory;
  fs::path target = directory / (split + ".rows");
  if (fs::exists(target) && !options.overwrite)
    throw Failed(target.string() + " exists; pass --overwrite to replace it");
  fs::create_directories(directory);
  // A running training job may have the old file mapped.
  fs::path staged = directory / ("." + split + ".incomplete");
  fs::copy_file(Blobs().path(dataset.blob), staged, fs::copy_options::overwrite_existing);
  fs::permissions(staged, fs::perms::owner_write, fs::perm_options::add);
  fs::rename(staged, target);
  fs::path reader = directory / "troupe_data.py";
  if (!(std::ofstream(reader) << data::python_files().at("troupe_data.py")).flush())
    throw Failed(system_error(errno, "cannot write " + reader.string()));
  fmt::print("exported {} to {}\n", dataset.name, target.string());
}

// Hugging Face's trainers expect the loss mask in the form of labels.
data::Record with_labels(data::Record row) {
  constexpr int kIgnoreIndex = -100;
  if (row.contains("label") || row.contains("labels")) return row;
  data::Record labels = row["input_ids"];
  for (std::size_t i = 0; i < labels.size(); ++i)
    if (row["loss_mask"][i] == 0 || row["position_ids"][i] == 0) labels[i] = kIgnoreIndex;
  row["labels"] = std::move(labels);
  return row;
}

void export_shards(const data::PinnedDataset& dataset, const fs::path& directory,
                   const DataExportOptions& options) {
  data::Prepared rows(dataset.blob);
  bool is_packed = describe_dataset(dataset).value("packing", "none") != "none";
  constexpr std::size_t kShardBytes = 64 << 20;
  const data::WriteOptions output{
      .format = options.format == "parquet" ? data::Format::parquet : data::Format::json_lines,
      .overwrite = options.overwrite};
  data::ShardWriter writer(directory, data::OutputOptions::of(output, directory));
  const data::Record settings = data::parse_json(writer.begin().settings);
  for (std::uint64_t row = 0; row < rows.rows();) {
    std::string lines;
    std::vector<data::RowTag> tags;
    for (; row < rows.rows() && lines.size() < kShardBytes; ++row) {
      data::throw_if_interrupted();
      lines += data::dump_json(with_labels(describe_row(rows, row, is_packed))) + "\n";
      tags.emplace_back();
    }
    data::RowSet shard(true);
    shard.add_lines(data::Buffer::of(std::move(lines)), tags);
    data::Block written;
    data::write_shard(settings, shard, written);
    writer.add(written);
  }
  writer.finish();
  writer.commit();
  fmt::print("exported {} to {}\n", dataset.name, directory.string());
}

int export_datasets(const DataExportOptions& options) {
  auto datasets = data::is_blob_name(options.name) ? std::vector{find_dataset(options.name)}
                                                   : data::find_pinned(options.name);
  for (const data::PinnedDataset& dataset : datasets) {
    std::string split =
        data::is_blob_name(dataset.name) ? "train" : fs::path(dataset.name).filename().string();
    if (options.format == "rows")
      export_rows(dataset, split, options);
    else
      export_shards(dataset,
                    datasets.size() > 1 ? fs::path(options.directory) / split : fs::path(options.directory),
                    options);
  }
  return kOk;
}

}  // namespace

Run add_data_export(App& app) {
  auto options = std::make_shared<DataExportOptions>();
  app.add_option("NAME", options->name, "dataset, or DATASET/SPLIT")->required();
  app.add_option("DIR", options->directory, "directory to write")->required();
  limit_to(add_value(app, options->format, {"--format", "FORMAT", "format of the files"}),
           {"rows", "parquet", "jsonl"});
  app.add_flag("--overwrite", options->overwrite, "replace an earlier export");
  set_help(app,
           {.notes = {"The format rows writes SPLIT.rows and troupe_data.py, which reads it for PyTorch."},
            .examples = {"troupe data export chat exported",
                         "troupe data export chat/train out --format parquet"}});
  return [options] { return run_interruptibly([&] { return export_datasets(*options); }); };
}

}  // namespace troupe::tools
