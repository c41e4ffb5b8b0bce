// <troupe/records.h>: the calls that run a pipeline.
#include "actors/data/records/outputs.h"

#include <fmt/core.h>

#include <algorithm>
#include <deque>
#include <utility>

#include "actors/data/cache/dataset_cache.h"
#include "actors/data/fingerprint/hash.h"
#include "actors/data/read/dataset_card.h"
#include "actors/data/read/record_json.h"
#include "actors/data/read/s3_inputs.h"
#include "actors/data/records/record_run.h"
#include "actors/data/records/tokenize_setup.h"
#include "actors/data/report/progress.h"
#include "actors/data/rows/rows_file.h"
#include "actors/data/write/shard_writer.h"
#include "actors/support/checked.h"
#include "troupe/records.h"

namespace troupe::data {
namespace {

void require_output(const Report& report) {
  auto empty = std::ranges::find(report.steps, 0U, &StepReport::output);
  if (report.steps.back().output == 0)
    throw_invalid("no record remains after the step " + describe_step(*empty) +
                  (empty->name == "split validation" ? "; increase the fraction" : ""));
}

void check_not_an_input(const ShardWriter& writer, const detail::RecordPipeline& pipeline) {
  for (const std::string& place : pipeline.places) writer.directory().check_not_below(place);
  for (const File& file : pipeline.inputs.files) writer.directory().check_not_inside(file.path);
  for (const detail::RecordPipeline& input : pipeline.mixed) check_not_an_input(writer, input);
  for (const auto& [index, reference] : pipeline.references) check_not_an_input(writer, *reference);
}

// The input could be read, but a run that fails in commit() would leave neither version.
void check_not_replaced(const detail::RecordPipeline& pipeline, const std::string& directory) {
  auto normal = [](const std::string& path) {
    return is_s3_url(path) ? path
                           : std::filesystem::weakly_canonical(std::filesystem::absolute(path)).string();
  };
  const std::string prefix = (std::filesystem::path(normal(directory)) / "").string();
  for (const File& file : pipeline.inputs.files)
    if (normal(file.path).starts_with(prefix))
      throw_invalid("the output directory {} must not contain an input file, but has {}", directory,
                    file.path);
  for (const detail::RecordPipeline& input : pipeline.mixed) check_not_replaced(input, directory);
}

RunHistory run_into(ShardWriter& writer, const detail::RecordPipeline& pipeline, BlockCache& cache) {
  RecordRun run(pipeline, &cache);
  while (std::optional<Block> block = run.next()) {
    writer.add(*block);
  }
  writer.finish();
  return run.history();
}

// Files of an earlier run with other splits would be read along with the new ones.
void check_only_splits(const std::string& directory, const std::vector<std::string>& allowed) {
  for (const std::string& name : open_output_directory(directory)->entries()) {
    if (std::ranges::count(allowed, name) == 0)
      throw_failure(Error(ErrorKind::already_exists,
                          fmt::format("the output directory {} must have only the splits of this run, but "
                                      "has {}; remove it or choose another directory",
                                      directory, name)));
  }
}

void pack_block(const Block& block, ExamplePacker& packer) {
  std::uint64_t begin = 0;
  for (std::size_t i = 0; i < block.token_ends.size(); begin = block.token_ends[i++]) {
    std::size_t count = block.token_ends[i] - begin;
    Example example{std::span(block.tokens).subspan(begin, count), {}, text_at(block, i)};
    if (!block.loss_mask.empty()) example.loss_mask = std::span(block.loss_mask).subspan(begin, count);
    packer.add(example);
  }
}

Record metadata_of(Record description, Packing packing, const Report& report, std::uint64_t documents,
                   std::uint64_t loss_tokens) {
  constexpr const char* kPackingNames[] = {"none", "best_fit", "concatenate"};
  description.update({{"packing", kPackingNames[static_cast<std::size_t>(packing)]},
                      {"documents", documents},
                      {"tokens", report.tokens},
                      {"loss_tokens", loss_tokens},
                      {"mask_version", kMaskVersion}});
  for (const StepReport& step : report.steps)
    description["steps"].push_back(
        {{"name", step.name}, {"input", step.input}, {"output", step.output}, {"notes", step.notes}});
  description["damaged_files"] = report.damaged_files;
  return description;
}

}  // namespace

RunHistory write_pipeline(detail::RecordPipeline pipeline, const std::string& directory,
                          OutputOptions options) {
  const bool replaces = options.mode == OutputMode::replace_all;
  ShardWriter writer(directory, std::move(options));
  detail::RecordStep write = writer.begin();
  // Only this run's own results are reused, so deleting the directory starts it afresh.
  pipeline.value_dependencies.push_back(writer.staging().filename());
  std::error_code unreadable;
  writer.directory().keep_staged_files(!std::filesystem::is_empty(writer.staging(), unreadable));
  pipeline = resolve(std::move(pipeline));
  if (replaces) check_not_replaced(pipeline, directory);
  pipeline.steps.push_back(std::move(write));
  BlockCache cache(BlockCache::Mode::reuse, BlockCache::Scope::costly);
  try {
    RunHistory history = run_into(writer, pipeline, cache);
    writer.commit();
    cache.remove_used_blocks();
    return history;
  } catch (const InvalidArgument&) {
    // The user will now change something, and the cache does not see all that a function depends on.
    writer.directory().keep_staged_files(false);
    cache.remove_used_blocks();
    throw;
  } catch (...) {
    if (cache.has_stored()) writer.directory().keep_staged_files(true);
    throw;
  }
}

Report Records::for_each(const std::function<void(Record)>& use) const {
  RecordRun run(resolve(*pipeline_));
  while (std::optional<Block> block = run.next())
    for (NumberedRecord& item : run.records_of(*block)) use(std::move(item.record));
  return run.report();
}

Report Records::write(const std::string& directory, const WriteOptions& options) const {
  return write_splits({{"", *this}}, directory, options).front();
}

std::vector<Report> Records::write_splits(const std::vector<NamedRecords>& splits,
                                          const std::string& directory, const WriteOptions& options) {
  std::vector<std::string> names;
  names.reserve(splits.size() + 1);
  for (const NamedRecords& split : splits) names.push_back(split.name);
  const std::string card = splits.size() > 1 ? card_for_splits(names) : "";
  if (!card.empty() && options.overwrite) names.emplace_back(kCardFile);
  if (splits.size() > 1) check_only_splits(directory, names);
  std::vector<detail::RecordPipeline> pipelines;
  std::deque<ShardWriter> writers;
  for (const NamedRecords& split : splits) {
    pipelines.push_back(resolve(*split.records.pipeline_));
    writers.emplace_back(
        split.name.empty() ? directory : directory + (directory.ends_with('/') ? "" : "/") + split.name,
        OutputOptions::of(options, directory));
    check_not_an_input(writers.back(), pipelines.back());
  }
  for (std::size_t i = 0; i < splits.size(); ++i) pipelines[i].steps.push_back(writers[i].begin());
  BlockCache cache(options.resume ? BlockCache::Mode::reuse : BlockCache::Mode::replace,
                   BlockCache::Scope::costly);
  std::vector<Report> reports;
  for (std::size_t i = 0; i < splits.size(); ++i) {
    if (splits.size() > 1 && !pipelines[i].on_progress)
      fmt::print(stderr, "data: writing the split {}\n", splits[i].name);
    Report& report = reports.emplace_back(run_into(writers[i], pipelines[i], cache).report);
    report.steps.pop_back();  // The caller has not added the step that writes.
    require_output(report);
  }
  for (ShardWriter& writer : writers) writer.commit();
  if (!card.empty()) open_output_directory(directory)->write_file(kCardFile, card);
  cache.remove_used_blocks();
  return reports;
}

Prepared TokenizedRecords::build(bool may_use_cache) const {
  ResolvedTokenizer tokenizer = resolve_tokenizer(options_, {eos_, date_, is_last_turn_only_});
  detail::RecordPipeline pipeline = *pipeline_;
  pipeline.steps.push_back(tokenizer.step);
  pipeline = resolve(std::move(pipeline));
  std::string key = Hash()
                        .add(key_of_pipeline(pipeline))
                        .add(options_.length)
                        .add(static_cast<int>(options_.packing))
                        .end();
  DatasetCache dataset_cache;
  // The file of bad records is written from the cached blocks.
  if (may_use_cache && pipeline.settings.aside.empty() && !RecordRun::continues_a_pass(pipeline))
    if (auto cached = dataset_cache.find(key, describe_source(pipeline))) return *cached;

  BlockCache cache(may_use_cache ? BlockCache::Mode::reuse : BlockCache::Mode::replace);
  RecordRun run(std::move(pipeline), &cache, tokenizer.native_json);
  ExampleRowsWriter writer(options_.length, tokenizer.vocab_size, tokenizer.padding, !options_.keep.empty());
  ExamplePacker packer(options_.length, options_.packing, [&](const ExampleRow& row) { writer.add(row); });
  std::uint64_t documents = 0, loss_tokens = 0;
  while (std::optional<Block> block = run.next()) {
    pack_block(*block, packer);
    documents += block->token_ends.size();
    loss_tokens += block->tokens.size() - static_cast<std::size_t>(std::ranges::count(block->loss_mask, 0));
  }
  require_output(run.report());
  RunHistory history = run.history();
  if (options_.packing == Packing::concatenate && loss_tokens < history.report.tokens) {
    const std::string warning =
        "data: warning: the packing concatenate separates answers from their prompts; use best_fit instead";
    fmt::print(stderr, "{}\n", warning);
    history.warnings.insert(warning);
  }
  packer.finish();
  writer.finish(metadata_of(tokenizer.description, options_.packing, run.report(), documents, loss_tokens)
                    .dump(-1, ' ', true, Record::error_handler_t::replace));
  return dataset_cache.add(key, writer.path(), history);
}

}  // namespace troupe::data
