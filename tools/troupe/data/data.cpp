// troupe data list, show, delete, reader
#include <fmt/core.h>

#include <filesystem>

#include "actors/data/bridge/python_files.h"
#include "actors/data/read/record_json.h"
#include "actors/data/read/records.h"
#include "actors/data/records/tokenize_setup.h"
#include "actors/data/report/progress.h"
#include "tools/client/table.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/data/commands.h"
#include "troupe/blob.h"
#include "troupe/text.h"

namespace troupe::tools {
namespace {

using data::Record;

struct DatasetOptions {
  std::string name;
  std::optional<std::int64_t> row;
  bool json = false;
};

std::string cell_of(const Record& facts, const char* key) {
  if (!facts.contains(key)) return "-";
  if (key == std::string_view("size")) return text::format_size(facts[key].get<double>());
  return facts[key].is_string() ? one_line(facts[key].get<std::string>(), 4096) : facts[key].dump();
}

int list_datasets(bool json) {
  Table table({"NAME", "ROWS", "LENGTH", "TOKENS", "SIZE", "TOKENIZER"});
  for (const data::PinnedDataset& dataset : data::list_pinned()) {
    Record facts = describe_dataset(dataset);
    if (json) fmt::print("{}\n", data::dump_json(facts));
    std::vector<std::string> cells;
    for (const char* key : {"name", "rows", "length", "tokens", "size", "tokenizer"})
      cells.push_back(cell_of(facts, key));
    table.add(cells);
  }
  if (!json) fmt::print("{}", table.text());
  return kOk;
}

void print_metadata(const Record& facts) {
  for (const char* key : {"name", "rows", "length", "packing", "documents", "tokens", "loss_tokens",
                          "tokenizer", "size", "id", "path"})
    if (facts.contains(key)) fmt::print("{:<13}{}\n", fmt::format("{}:", key), cell_of(facts, key));
  if (!facts.contains("steps")) return;
  fmt::print("steps:\n");
  for (const Record& step : facts["steps"])
    fmt::print("  {}\n", one_line(data::describe_step({step.at("name"), step.at("input"), step.at("output"),
                                                       step.at("notes")}),
                                  4096));
  for (const std::string problem : facts.at("damaged_files"))
    fmt::print("skipped: {}\n", one_line(problem, 4096));
}

// Shows each run of tokens that belongs to one document and has one value of the loss mask.
void print_decoded_row(const Record& facts, const Record& row) {
  if (!facts.contains("tokenizer"))
    throw Failed("the dataset does not name its tokenizer; pass --json to see the token ids");
  std::vector<std::vector<data::Token>> runs;
  std::vector<std::size_t> starts;
  const Record& loss = row["loss_mask"];
  for (std::size_t i = 0; i < loss.size(); ++i) {
    if (row["position_ids"][i] == 0 || loss[i] != loss[i - 1]) {
      runs.emplace_back();
      starts.push_back(i);
    }
    runs.back().push_back(row["input_ids"][i]);
  }
  std::vector<std::string> texts = data::decode_with(facts, runs);
  for (std::size_t i = 0; i < runs.size(); ++i) {
    if (i > 0 && row["position_ids"][starts[i]] == 0) fmt::print("\n");
    fmt::print("{:<9}{}\n", loss[starts[i]] == 1 ? "loss" : "no loss", text::quote_json(texts[i]));
  }
}

int show_dataset(const DatasetOptions& options) {
  data::PinnedDataset dataset = find_dataset(options.name);
  Record facts = describe_dataset(dataset);
  Record shown = facts;
  if (options.row)
    shown = describe_row(data::Prepared(dataset.blob), static_cast<std::uint64_t>(*options.row),
                         facts.value("packing", "none") != "none");
  if (options.json)
    fmt::print("{}\n", data::dump_json(shown));
  else
    options.row ? print_decoded_row(facts, shown) : print_metadata(facts);
  return kOk;
}

Run add_data_list(App& app) {
  auto options = std::make_shared<DatasetOptions>();
  app.add_flag("--json", options->json, "print one JSON object per split");
  set_help(app, {.examples = {"troupe data list"}});
  return [options] { return list_datasets(options->json); };
}

Run add_data_show(App& app) {
  auto options = std::make_shared<DatasetOptions>();
  app.add_option("NAME", options->name, "dataset, or DATASET/SPLIT")->required();
  add_integer(app, options->row, {"--row", "N", "row to decode, with its loss mask", "none"}, 0);
  app.add_flag("--json", options->json, "print a JSON object");
  set_help(app, {.examples = {"troupe data show chat", "troupe data show chat/validation --row 0"}});
  return [options] { return show_dataset(*options); };
}

Run add_data_delete(App& app) {
  auto options = std::make_shared<DatasetOptions>();
  app.add_option("NAME", options->name, "dataset, or DATASET/SPLIT")->required();
  set_help(app, {.examples = {"troupe data delete chat"}});
  return [options] {
    for (const data::PinnedDataset& dataset : data::find_pinned(options->name)) {
      data::unpin_dataset(dataset);
      fmt::print("deleted {}\n", dataset.name);
    }
    return kOk;
  };
}

Run add_data_reader(App& app) {
  set_help(app, {.examples = {"troupe data reader > troupe_data.py"}});
  return [] {
    fmt::print("{}", data::python_files().at("troupe_data.py"));
    return kOk;
  };
}

}  // namespace

data::PinnedDataset find_dataset(const std::string& name) {
  return data::is_blob_name(name) ? data::PinnedDataset{name, name} : data::find_one_pinned(name);
}

Record describe_dataset(const data::PinnedDataset& dataset) {
  data::Prepared rows(dataset.blob);
  std::filesystem::path path = std::filesystem::absolute(Blobs().path(dataset.blob));
  Record facts = {{"name", dataset.name},  {"id", dataset.blob},
                  {"path", path.string()}, {"size", std::filesystem::file_size(path)},
                  {"rows", rows.rows()},   {"length", rows.length()}};
  if (!rows.metadata().empty()) facts.update(data::parse_json(rows.metadata()));
  return facts;
}

Record describe_row(const data::Prepared& dataset, std::uint64_t row, bool is_packed) {
  data::TrainingBatch batch = dataset.take_for_training({&row, 1});
  auto used = static_cast<std::size_t>(std::ranges::count(batch.mask.span<const bool>(), true));
  auto as_list = [&](auto values) { return std::vector<std::int32_t>(values.data(), values.data() + used); };
  Record described = {{"input_ids", as_list(batch.tokens.span<const std::int32_t>())},
                      {"loss_mask", as_list(batch.loss_mask.span<const bool>())},
                      {"position_ids", as_list(batch.positions.span<const std::int32_t>())}};
  std::string_view lines = dataset.kept_fields(row);
  for (std::size_t at = 0; at < lines.size();) {
    Record fields = data::parse_json(data::next_line(lines, at));
    is_packed ? described["records"].push_back(std::move(fields)) : described.update(fields);
  }
  return described;
}

Run add_data(App& app) {
  constexpr Command kCommands[] = {
      {"prepare", "run a pipeline file to create token rows or cleaned files", add_data_prepare},
      {"list", "list the prepared datasets on this machine", add_data_list},
      {"show", "show the counts or one row of a prepared dataset", add_data_show},
      {"export", "write a prepared dataset to a directory", add_data_export},
      {"delete", "delete a prepared dataset", add_data_delete},
      {"reader", "print the Python module that reads prepared datasets for PyTorch", add_data_reader},
  };
  set_help(app, {.examples = {"troupe data prepare chat.yaml", "troupe data show chat --row 0"}});
  return add_command_group(app, kCommands);
}

}  // namespace troupe::tools
