#include "actors/finetune/run/datasets.h"

#include <fmt/core.h>

#include <algorithm>

#include "actors/data/bridge/python_worker.h"
#include "actors/data/cache/pinned_datasets.h"
#include "actors/data/records/source_sections.h"
#include "actors/data/records/tokenize_setup.h"
#include "actors/finetune/pipeline_keys.h"
#include "actors/support/checked.h"
#include "actors/train/report/announce.h"
#include "core/blobs/hash.h"
#include "troupe/records.h"

namespace troupe::finetune {
namespace {

constexpr std::uint64_t kMinRecordsToHoldOut = 100;
constexpr std::uint64_t kMaxRecordsByDefault = 1000;
constexpr double kDefaultValidationFraction = 0.05;

struct RowReader {
  const Architecture& decoder;
  const RunTokenizer& tokenizer;
};

// The last tokens of parts of the loss, beginning with an added token.
using Endings = std::set<std::vector<std::int64_t>>;

// A template may put white space after the stop token, and some tokenizers have added tokens for that too.
std::set<std::int64_t> find_stop_tokens(const Endings& endings, const RunTokenizer& tokenizer) {
  train::detail::TokenLists single_tokens;
  for (const auto& ending : endings)
    for (std::int64_t token : ending) single_tokens.push_back({token});
  std::vector<std::string> texts = tokenizer.decode(single_tokens);
  auto text = texts.begin();
  std::set<std::int64_t> stop_tokens;
  for (const auto& ending : endings) {
    std::int64_t last = -1;
    for (std::int64_t token : ending)
      if ((text++)->find_first_not_of(" \t\r\n") != std::string::npos) last = token;
    if (tokenizer.added_tokens().contains(last)) stop_tokens.insert(last);
  }
  return stop_tokens;
}

void note_tokens(const data::TrainingBatch& row, std::size_t used, const RunTokenizer& tokenizer,
                 Endings& endings, Dataset& dataset) {
  constexpr std::size_t kMaxTokensAfterStop = 3;
  constexpr std::size_t kMaxEndings = 10000;
  auto tokens = row.tokens.span<const std::int32_t>();
  auto positions = row.positions.span<const std::int32_t>();
  auto is_target = row.loss_mask.span<const bool>();
  for (std::size_t i = 0; i < used; ++i) {
    dataset.max_token = std::max<std::int64_t>(dataset.max_token, tokens[i]);
    dataset.has_masks |= positions[i] > 0 && !is_target[i];
    if (!tokenizer.added_tokens().contains(tokens[i])) continue;
    dataset.added_tokens.insert(tokens[i]);
    if (!is_target[i] || positions[i] == 0) continue;
    dataset.added_targets.insert(tokens[i]);
    std::size_t end = i + 1;
    while (end < used && is_target[end] && positions[end] > 0 && end - i <= kMaxTokensAfterStop + 1) ++end;
    // A full row may end in the middle of a record.
    if (end - i <= kMaxTokensAfterStop + 1 && end < tokens.size() && endings.size() < kMaxEndings)
      endings.emplace(&tokens[i], &tokens[end]);
  }
}

// Reads all rows once, so that a row that the model cannot take fails before the training.
void check_and_digest(Dataset& dataset, const RowReader& reader) {
  const Architecture& decoder = reader.decoder;
  const data::Prepared& rows = dataset.rows;
  troupe::Hash hash;
  Endings endings;
  for (std::uint64_t row = 0; row < rows.rows(); ++row) {
    data::TrainingBatch batch = rows.take_for_training({&row, 1});
    auto used = static_cast<std::size_t>(std::ranges::count(batch.mask.span<const bool>(), true));
    if (used == 0) continue;
    note_tokens(batch, used, reader.tokenizer, endings, dataset);
    if (dataset.max_token >= std::max(decoder.vocab_size, reader.tokenizer.size()))
      throw_invalid("the data has the token {}, but the model's vocab_size is {}; use the model's tokenizer",
                    dataset.max_token, decoder.vocab_size);
    if (auto last = std::ranges::max(batch.positions.span<const std::int32_t>().first(used));
        last >= decoder.max_positions)
      throw_invalid(
          "the data has a sequence of {} tokens; set max_length to at most the model's "
          "max_position_embeddings ({})",
          last + 1, decoder.max_positions);
    dataset.tokens += static_cast<std::int64_t>(used);
    dataset.longest_row = std::max(dataset.longest_row, static_cast<std::int64_t>(used));
    hash.add(std::to_string(used));
    for (const Tensor& tensor : {batch.tokens, batch.loss_mask, batch.positions})
      hash.add({static_cast<const char*>(tensor.data()), used * size_of(tensor.dtype())});
  }
  dataset.digest = hash.digits();
  dataset.stop_tokens = find_stop_tokens(endings, reader.tokenizer);
}

void check_masks(const Json& metadata) {
  if (metadata.value("loss_tokens", std::uint64_t{0}) == metadata.value("tokens", std::uint64_t{0})) return;
  if (metadata.value("packing", "") == "concatenate")
    throw_invalid(
        "packing must be none or best_fit for records with a loss mask, got concatenate, which separates "
        "answers "
        "from their prompts");
  if (metadata.value("mask_version", 1) < data::kMaskVersion)
    train::announce(
        "warning: an earlier release has prepared this dataset, so its loss masks are unchecked or lack "
        "rows for earlier turns that the chat template rewrites; run `troupe data prepare` again before a "
        "new run");
}

Dataset describe_rows(const data::Prepared& rows, Json source, const RowReader& reader) {
  const Json metadata = rows.metadata().empty() ? Json::object() : Json::parse(rows.metadata());
  check_masks(metadata);
  Dataset dataset{rows, {}, std::move(source)};
  check_and_digest(dataset, reader);
  dataset.lineage["rows"] = rows.rows();
  dataset.lineage["sha256_of_rows"] = dataset.digest;
  for (const char* key : {"documents", "tokens", "loss_tokens", "steps"}) {
    if (metadata.contains(key)) dataset.lineage[key] = metadata[key];
  }
  return dataset;
}

Json describe_files(const std::vector<std::string>& paths) {
  Json files = Json::object();
  for (const std::string& path : paths)
    files[path] = std::filesystem::is_regular_file(path) ? "sha256:" + checked(hash_of_file(path))
                                                         : "a directory, pattern or URL";
  return {{"files", files}};
}

// The fingerprint also changes with the version of transformers, so only other tokens prove a mismatch.
void check_tokenizer(const std::string& name, const Json& metadata, const BaseModel& base) {
  constexpr const char* kSample = "The quick brown fox jumps over 12 lazy dogs.";
  auto describe = [&](const Json& tokenizer) {
    return data::PythonWorker::shared()
        .call("describe_model", {{"tokenizer", tokenizer}, {"sample", kSample}})
        .fields;
  };
  const Json own = describe(base.tokenizer);
  if (metadata.contains("fingerprint") && metadata["fingerprint"] == own.at("fingerprint")) return;
  Json tokens;
  try {
    if (metadata.contains("fingerprint")) {
      tokens = describe(metadata["tokenizer"]).at("sample_ids");
    } else if (metadata.contains("tokenizer")) {
      tokens = data::Tokenizer::load(metadata["tokenizer"]).encode(kSample);
    }
  } catch (const Failure& failure) {
    train::announce(failure.error().message);
  }
  if (!tokens.is_null() && tokens != own.at("sample_ids"))
    throw_invalid(
        "data.prepared must be tokenized for the model, but {} has the tokenizer {}, which gives "
        "other tokens",
        name, metadata["tokenizer"].dump());
  train::announce(fmt::format(
      "warning: cannot confirm that {} was prepared with the tokenizer and the chat template of this model",
      name));
}

Datasets open_prepared(const std::string& name, const BaseModel& base, const RowReader& reader) {
  auto open = [&](const std::string& split) {
    return describe_rows(data::Prepared(data::open_pinned(split)), {{"prepared", split}}, reader);
  };
  Datasets datasets{open(data::find_one_pinned(name).name), std::nullopt};
  for (const data::PinnedDataset& split : data::find_pinned(name)) {
    if (split.name == name + "/validation") datasets.validation = open(split.name);
  }
  check_tokenizer(name, Json::parse(datasets.train.rows.metadata(), nullptr, false), base);
  return datasets;
}

data::TokenizeOptions tokenize_options(data::TokenizeOptions options, const DataConfig& config,
                                       const BaseModel& base) {
  options.tokenizer = base.tokenizer;
  options.length = config.max_length;
  options.packing = config.packing;
  if (config.format == DataFormat::chat) options.messages = config.field.empty() ? "messages" : config.field;
  if (config.format == DataFormat::text) options.text = config.field.empty() ? "text" : config.field;
  if (config.format == DataFormat::completion) {
    options.prompt = "prompt";
    options.completion = "completion";
  }
  options.chat_template = config.chat_template;
  options.loss_on_all_tokens = config.loss_on_all_tokens;
  return options;
}

// Setting the limit also tolerates the exceptions of functions, so its default is not set.
data::ReadOptions with_drop_limit(const DataConfig& config, data::ReadOptions options) {
  if (config.max_dropped_fraction != DataConfig().max_dropped_fraction)
    options.max_dropped_fraction(config.max_dropped_fraction);
  return options;
}

// For the passes besides the one that makes the training rows.
data::ReadOptions tolerant(data::ReadOptions options) {
  return options.bad_records_path("").max_dropped_fraction(1);
}

// Returns the section `data` as a pipeline file with these inputs would have it.
settings::YamlNode source_with_input(const DataConfig& config, const std::vector<std::string>& files) {
  using settings::YamlNode;
  YamlNode source = config.pipeline->source;
  YamlNode& input = source.at("input");
  input.kind = YamlNode::Kind::list;
  input.line = source.line;
  for (const std::string& file : files)
    input.items.push_back({YamlNode::Kind::scalar, file, true, source.line, {}, {}});
  return source;
}

settings::YamlNode training_source(const DataConfig& config) {
  bool is_mix = config.pipeline->written.contains("mix");
  return is_mix ? config.pipeline->source : source_with_input(config, config.files);
}

data::Records read_training_records(const DataConfig& config, const data::ChangeReadOptions& change) {
  if (!config.pipeline) return data::read_records(config.files, change({}));
  return data::read_source({training_source(config), config.pipeline->file, "data"}, change);
}

// They are read and changed like the training files.
data::Records read_validation_records(const DataConfig& config) {
  if (!config.pipeline) return data::read_records(config.validation_files, with_drop_limit(config, {}));
  settings::YamlNode source = source_with_input(config, config.validation_files);
  for (const char* key : {"mix", "config", "split"}) source.at(key) = {};
  return data::read_source({source, config.pipeline->file, "data"},
                           [](data::ReadOptions options) { return options.bad_records_path(""); });
}

bool has_records(const data::Records& records, std::uint64_t min) {
  std::uint64_t count = 0;
  records.take(min).for_each([&](const data::Record&) { ++count; });
  return count == min;
}

// The split goes by a hash of each record, so a smaller fraction is still a uniform sample.
double default_fraction(const DataConfig& config) {
  data::Records quiet = read_training_records(config, [](data::ReadOptions options) {
    return tolerant(std::move(options)).on_progress([](const data::Report&) {});
  });
  double fraction = kDefaultValidationFraction;
  std::uint64_t count = 0;
  for (bool is_final = !has_records(quiet, kMinRecordsToHoldOut); !is_final;) {
    count = 0;
    quiet.split({fraction}).validation.for_each([&](const data::Record&) { ++count; });
    is_final = count <= kMaxRecordsByDefault;
    // The margin makes another pass unlikely.
    if (!is_final) fraction *= 0.9 * kMaxRecordsByDefault / static_cast<double>(count);
  }
  if (count > 0) {
    train::announce(fmt::format(
        "holding out {} records, about {:.2g}%, for validation; data.validation_fraction changes this", count,
        100 * fraction));
    return fraction;
  }
  train::announce(
      fmt::format("there is no validation, because the data has fewer than {} distinct records; set "
                  "data.validation_files or data.validation_fraction to get a validation loss",
                  kMinRecordsToHoldOut));
  return 0;
}

std::optional<data::SplitOptions> validation_split(const DataConfig& config) {
  return config.pipeline ? config.pipeline->validation : std::nullopt;
}

HoldOut choose_hold_out(const DataConfig& config, const DataHistory& history) {
  if (!config.validation_files.empty()) return {};
  if (auto split = validation_split(config)) return {split->validation_fraction};
  if (config.validation_fraction) return {*config.validation_fraction};
  return history.hold_out ? *history.hold_out : HoldOut{default_fraction(config)};
}

// Returns the training records, and the validation records if there are any.
std::vector<data::NamedRecords> read_run_splits(const DataConfig& config, const HoldOut& hold_out) {
  data::Records records = read_training_records(config, std::bind_front(with_drop_limit, config));
  std::vector<data::NamedRecords> splits = {{"train", records}};
  if (hold_out.fraction > 0) {
    data::RecordSplits sides =
        records.split(validation_split(config).value_or(data::SplitOptions{hold_out.fraction}));
    splits = {{"train", sides.train}, {"validation", sides.validation}};
  } else if (!config.validation_files.empty()) {
    splits.push_back({"validation", read_validation_records(config)});
  }
  if (!config.pipeline) return splits;
  return data::apply_decontaminate(std::move(splits),
                                   {training_source(config), config.pipeline->file, "data"});
}

}  // namespace

Datasets prepare_datasets(const DataConfig& config, const BaseModel& base, const RunTokenizer& tokenizer,
                          const DataHistory& history) {
  RowReader reader{base.architecture, tokenizer};
  if (!config.prepared.empty()) return open_prepared(config.prepared, base, reader);
  data::TokenizeSettings settings = config.pipeline ? config.pipeline->tokenize : data::TokenizeSettings();
  data::TokenizeOptions& options = settings.options = tokenize_options(settings.options, config, base);
  if (settings.date.empty()) settings.date = history.date;
  auto tokenize = [&](const data::Records& records, const Json& source) {
    return describe_rows(settings.apply(records).prepare(), source, reader);
  };
  HoldOut hold_out = choose_hold_out(config, history);
  std::vector<data::NamedRecords> splits = read_run_splits(config, hold_out);
  Json source = describe_files(config.files);
  if (hold_out.fraction > 0) source["validation_fraction"] = hold_out.fraction;
  Datasets datasets{tokenize(splits[0].records, source), std::nullopt, hold_out};
  if (hold_out.fraction > 0) {
    const data::Records& held_out = splits[1].records;
    if (!has_records(held_out, 1))
      throw_invalid("data.validation_fraction must hold out at least one record, got {}", hold_out.fraction);
    datasets.validation =
        tokenize(hold_out.is_truncated ? held_out.take(kMaxRecordsByDefault) : held_out, source);
  } else if (splits.size() > 1) {
    datasets.validation = tokenize(splits[1].records, describe_files(config.validation_files));
  }
  if (!config.loss_on_all_tokens || !options.text.empty()) return datasets;
  // Only the masks show where a turn ends.
  options.loss_on_all_tokens = false;
  options.packing = data::Packing::none;
  try {
    data::Records first = read_training_records(config, tolerant).take(kMaxRecordsByDefault);
    datasets.train.stop_tokens = datasets.with_masks.emplace(tokenize(first, source)).stop_tokens;
  } catch (const InvalidArgument& error) {
    train::announce(fmt::format("warning: cannot find the token that ends a turn: {}", error.what()));
  }
  return datasets;
}

}  // namespace troupe::finetune
