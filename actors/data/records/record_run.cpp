#include "actors/data/records/record_run.h"

#include <fmt/core.h>

#include <utility>

#include "actors/data/fingerprint/hash.h"
#include "actors/data/read/record_json.h"
#include "actors/data/records/exchange.h"
#include "actors/data/run/sources.h"
#include "actors/data/steps/contamination.h"
#include "actors/data/steps/fields.h"
#include "actors/support/checked.h"
#include "troupe/runtime.h"

namespace troupe::data {
namespace {

using detail::RecordPipeline;
using detail::RecordStepKind;

// Both sides of the split at this index get the same key.
std::string key_through_split(RecordPipeline pipeline, std::size_t index) {
  pipeline.steps.resize(index + 1);
  pipeline.steps.back().placement.clear();
  pipeline.references.erase(pipeline.references.upper_bound(index), pipeline.references.end());
  return key_of_pipeline(pipeline);
}

// Throws if no record had a value in a field that the step names, which is usually a typing error.
void check_named_fields(const detail::RecordStep& step, const StepReport& report, const std::string& found) {
  const Record settings = parse_json(step.settings);
  bool is_tokenize = step.kind == RecordStepKind::tokenize;
  auto is_always = [&](const std::string& note) {
    return report.notes.contains(note) &&
           report.notes.at(note) >= (is_tokenize ? report.output : report.input);
  };
  Record fields = settings.value(is_tokenize ? "keep" : "fields", Record::array());
  fields.push_back(settings.value("field", ""));
  for (const std::string field : fields) {
    if (is_always(missing_field_note(field)))
      throw_invalid("{}: no record has the field \"{}\" (found: {})", report.name, field, found);
    if (is_always(null_field_note(field)))
      throw_invalid("{}: the field \"{}\" is null in all records", report.name, field);
  }
}

double kept_fraction(const StepReport& report, bool is_tokenize) {
  std::uint64_t malformed = report.notes.contains(kMalformedNote) ? report.notes.at(kMalformedNote) : 0;
  std::uint64_t dropped = is_tokenize ? report.input - report.output : malformed;
  return report.input == 0 ? 1 : 1 - static_cast<double>(dropped) / static_cast<double>(report.input);
}

}  // namespace

RecordRun::RecordRun(RecordPipeline pipeline, BlockCache* cache, const std::string& native_tokenizer)
    : pipeline_(std::move(pipeline)),
      cache_(cache != nullptr ? *cache : no_cache_),
      rules_(pipeline_),
      references_(read_references()),
      earlier_(find_pass(pipeline_)),
      report_builder_(pipeline_.settings, pipeline_.on_progress,
                      earlier_ ? earlier_->pass->history : RunHistory()) {
  if (!native_tokenizer.empty()) native_tokenizer_ = put(native_tokenizer);
  if (!has_texts()) register_steps(pipeline_, "");
  if (has_texts() && cache_.is_on()) key_of_texts_ = key_of_text_steps(pipeline_, native_tokenizer);
  RunHistory& history = report_builder_.history();
  for (const auto& [step, reference] : references_) {
    history.opened_files.insert(reference.history.opened_files.begin(), reference.history.opened_files.end());
    history.has_failures |= reference.history.has_failures || !reference.history.report.damaged_files.empty();
  }
  if (!earlier_) {
    stream_ = open(pipeline_);
    return;
  }
  const detail::RecordStep& split = pipeline_.steps[earlier_->step];
  const std::vector<Selection>& side = earlier_->pass->sides[is_validation_side(split) ? 1 : 0];
  pipeline_.shared_passes.at(earlier_->step)->note_use(is_validation_side(split));
  counts_of(&split)->output = 0;
  for (const Selection& rows : side) counts_of(&split)->output += rows.rows;
  stream_ = open(pipeline_, stream_of(side), earlier_->step + 1);
}

std::optional<RecordRun::EarlierPass> RecordRun::find_pass(const RecordPipeline& pipeline) {
  std::optional<EarlierPass> last;
  for (const auto& [index, shared] : pipeline.shared_passes)
    if (auto pass =
            shared->find(key_through_split(pipeline, index), is_validation_side(pipeline.steps[index])))
      last = {index, std::move(pass)};
  return last;
}

void RecordRun::read_references(const RecordPipeline& pipeline, References& references) {
  for (const RecordPipeline& input : pipeline.mixed) read_references(input, references);
  for (const auto& [index, source] : pipeline.references) {
    if (!pipeline_.on_progress) fmt::print(stderr, "data: reading a reference for decontaminate\n");
    ReferenceBuilder builder(decontaminate_options_of(parse_json(pipeline.steps[index].settings)));
    RecordRun run(*source, &cache_);
    while (std::optional<Block> block = run.next()) {
      for (const NumberedRecord& item : run.records_of(*block)) {
        try {
          builder.add(item.record);
        } catch (const MalformedRecord& error) {
          throw_invalid("decontaminate: {}: {}", run.report_builder_.describe(item.origin), error.what());
        }
      }
    }
    std::vector<ReferenceGram> grams = std::move(builder).finish();
    if (grams.empty()) throw_invalid("decontaminate: the reference {} has no text", describe_source(*source));
    std::string digest =
        Hash()
            .add(std::string_view(reinterpret_cast<const char*>(grams.data()), std::span(grams).size_bytes()))
            .end();
    references[&pipeline.steps[index]] = {put(grams), std::move(digest), run.history()};
  }
}

RecordRun::References RecordRun::read_references() {
  References references;
  read_references(pipeline_, references);
  return references;
}

void RecordRun::register_steps(const RecordPipeline& pipeline, const std::string& prefix) {
  auto add = [&](const void* step, const std::string& name) {
    std::vector<StepReport>& steps = report_builder_.report().steps;
    std::size_t index = indices_.size();
    indices_[step] = index;
    steps.resize(std::max(steps.size(), index + 1));  // An earlier pass has reported the first steps.
    steps[index].name = prefix + name;
    report_builder_.history().seconds.resize(steps.size());
  };
  for (std::size_t i = 0; i < pipeline.mixed.size(); ++i)
    register_steps(pipeline.mixed[i], fmt::format("{}input {}: ", prefix, i + 1));
  add(&pipeline, pipeline.mixed.empty() ? "read" : pipeline.weights.empty() ? "union" : "mix");
  for (const detail::RecordStep& step : pipeline.steps) add(&step, step.name);
}

StepCounts RecordRun::counts_of(const void* step) {
  return has_texts() ? StepCounts() : StepCounts{&report_builder_, indices_.at(step)};
}

Plan RecordRun::plan_without_steps(const RecordPipeline& pipeline) const {
  Plan plan{pipeline.settings};
  plan.settings.allows_failures = pipeline_.settings.allows_failures;
  return plan;
}

std::unique_ptr<BlockQueue> RecordRun::copying_queue(const RecordPipeline& pipeline) {
  return std::make_unique<BlockQueue>(plan_without_steps(pipeline), rules_.placement_of(pipeline, 0, 0),
                                      report_builder_);
}

StagePlan RecordRun::plan_stage(const RecordPipeline& pipeline, std::size_t begin, std::size_t end) {
  const auto steps = std::span(pipeline.steps).subspan(begin, end - begin);
  // The shards of troupe.data stay in their staging directory, so the cache needs only their names.
  const bool writes =
      !steps.empty() && steps.back().kind == RecordStepKind::write && !pipeline.settings.is_plain;
  const bool is_cached = cache_.scope() == BlockCache::Scope::all
                             ? !steps.empty()
                             : writes || std::ranges::any_of(steps, calls_a_function);
  StagePlan stage{plan_without_steps(pipeline),
                  rules_.placement_of(pipeline, begin, end),
                  key_of_texts_,
                  {},
                  report_builder_,
                  is_cached ? cache_ : no_cache_};
  stage.plan.text_steps = pipeline.text_steps;
  stage.plan.is_cached = stage.cache.is_on();
  for (std::size_t i = begin; i < end; ++i) {
    const detail::RecordStep& step = pipeline.steps[i];
    PlannedStep& planned = stage.plan.steps.emplace_back(PlannedStep{step});
    if (!has_texts()) stage.counts.push_back(counts_of(&step));
    if (step.kind == RecordStepKind::tokenize || has_texts()) stage.plan.tokenizer = native_tokenizer_;
    if (pipeline.code.contains(i)) planned.code = pipeline.code.at(i);
    if (step.kind != RecordStepKind::decontaminate) continue;
    planned.reference = references_.at(&step).grams;
    stage.key += references_.at(&step).digest;
  }
  if (stage.cache.is_on() && !has_texts()) stage.key += key_of_record_steps(pipeline, steps);
  // A function that samples gives each copy of a dataset in a union its own results.
  if (!pipeline.settings.is_plain) stage.key += fmt::format(" {} {}", indices_.at(&pipeline), begin);
  return stage;
}

StreamPointer RecordRun::apply_in_driver(StreamPointer input, const RecordPipeline& pipeline,
                                         std::size_t index) {
  const detail::RecordStep& step = pipeline.steps[index];
  const Record placement = parse_json(step.placement);
  StepCounts counts = counts_of(&step);
  switch (step.kind) {
    case RecordStepKind::take:
      return take_first(std::move(input), placement.at("count"), counts);
    case RecordStepKind::sample:
      return take_fraction(std::move(input), placement.at("fraction"), placement.at("seed"), counts);
    case RecordStepKind::repartition:
      return repartition(std::move(input), placement.at("count"), counts);
    case RecordStepKind::deduplicate:
      return drop_duplicates(std::move(input), step, counts);
    default:
      // The history of a pass has the step numbers of a whole run, so an input of a mixture shares none.
      if (&pipeline != &pipeline_ || !pipeline.shared_passes.contains(index))
        return select_side(std::move(input), step, counts, nullptr, {}, nullptr);
      return select_side(std::move(input), step, counts, pipeline.shared_passes.at(index),
                         key_through_split(pipeline, index), copying_queue(pipeline));
  }
}

StreamPointer RecordRun::open_source(const RecordPipeline& pipeline, std::size_t fused_steps) {
  const StepCounts counts = counts_of(&pipeline);
  auto open_input = [this, &pipeline](std::size_t index) { return open(pipeline.mixed[index]); };
  if (!pipeline.weights.empty()) return mix_streams(open_input, pipeline.weights, pipeline.repeats, counts);
  if (!pipeline.mixed.empty()) return join_streams(open_input, pipeline.mixed.size(), counts);
  if (pipeline.stored) {
    for (const Selection& rows : *pipeline.stored) counts->input = counts->output += rows.rows;
    report_builder_.report().records += counts->input;
    return stream_of(*pipeline.stored);
  }
  StagePlan stage = plan_stage(pipeline, 0, fused_steps);
  if (!has_texts()) stage.counts.insert(stage.counts.begin(), counts);
  return read_and_process(pipeline, std::move(stage));
}

StreamPointer RecordRun::open(const RecordPipeline& pipeline, StreamPointer stream, std::size_t first) {
  std::uint64_t shares = stream ? 1 : rules_.shares_of_source(pipeline);
  std::unique_ptr<PieceSource> exchanged;  // Unless it is null, it has taken the place of the stream.
  for (std::size_t begin = first, end = 0; begin < pipeline.steps.size() || !stream; begin = end) {
    const StepCounts earlier = begin == 0 ? counts_of(&pipeline) : counts_of(&pipeline.steps[begin - 1]);
    if (exchanged) {
      // A partition is too large for the steps that parse each record.
      end = pipeline.settings.is_plain ? begin : end_of_stage(pipeline, begin, true);
      stream = process_in_workers(std::exchange(exchanged, {}), plan_stage(pipeline, begin, end), earlier);
    } else if (!stream) {
      const bool reads_files = pipeline.mixed.empty() && !pipeline.stored;
      const bool is_fused = reads_files && shares == 1 && !has_tables(pipeline.inputs, pipeline.settings);
      end = is_fused ? end_of_stage(pipeline, 0, true) : 0;
      stream = open_source(pipeline, end);
    } else if (runs_in_driver(pipeline.steps[begin])) {
      end = begin + 1;
    } else {
      end = end_of_stage(pipeline, begin, false);
      stream = process_in_workers(
          group_rows(std::move(stream), group_rule_of(pipeline, begin, std::exchange(shares, 1))),
          plan_stage(pipeline, begin, end), earlier);
    }
    if (end == begin) continue;
    const detail::RecordStep& last = pipeline.steps[end - 1];
    if (last.kind == RecordStepKind::texts) {
      stream = drop_duplicate_texts(std::move(stream), pipeline.text_steps, report_builder_.report());
    } else if (last.kind == RecordStepKind::shuffle || last.kind == RecordStepKind::sort) {
      shares = 1;
      exchanged = exchange_rows(std::exchange(stream, {}), last, copying_queue(pipeline),
                                rules_.min_blocks(pipeline), pipeline.settings.is_plain,
                                &pipeline == &pipeline_ && pipeline.mixed.empty(), counts_of(&last));
    } else if (runs_in_driver(last) || needs_keys_in_driver(last)) {
      if (last.kind == RecordStepKind::take) shares = rules_.min_blocks(pipeline);
      stream = apply_in_driver(std::move(stream), pipeline, end - 1);
    }
  }
  return stream;
}

NumberedRecords RecordRun::records_of(const Block& block) const {
  RowSet rows(true);
  rows.add_stored(block.rows);
  return read_records_of(rows, {}, false);
}

double RecordRun::check_steps(const RecordPipeline& pipeline) {
  if (has_texts()) {
    if (report().records > 0 && report().broken == report().records)
      fail_all_malformed(report().examples.front());
    return 1 - static_cast<double>(report().broken) /
                   static_cast<double>(std::max<std::uint64_t>(report().records, 1));
  }
  double kept = kept_fraction(report().steps[indices_.at(&pipeline)], false);
  for (const RecordPipeline& input : pipeline.mixed) kept = std::min(kept, check_steps(input));
  for (const detail::RecordStep& step : pipeline.steps) {
    std::size_t index = indices_.at(&step);
    check_named_fields(step, report().steps[index], report_builder_.history().field_names[index]);
    if (const StepReport& counts = report().steps[index];
        step.kind == RecordStepKind::decontaminate && counts.output < counts.input - counts.input / 5)
      report_builder_.warn(
          fmt::format("data: warning: decontaminate has removed {} of {} records; if they only share a "
                      "prompt template with the "
                      "reference, compare a field without it, or raise similarity",
                      counts.input - counts.output, counts.input));
    kept *= kept_fraction(report().steps[index], step.kind == RecordStepKind::tokenize);
  }
  return kept;
}

std::optional<Block> RecordRun::next() {
  if (!stream_) return std::nullopt;
  std::optional<Block> block = stream_->next();
  if (block) {
    report_builder_.report().tokens += block->tokens.size();
  } else {
    stream_.reset();
    report_builder_.finish();
    report_builder_.check_kept_fraction(check_steps(pipeline_));
  }
  return block;
}

}  // namespace troupe::data
