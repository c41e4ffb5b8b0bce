#include "actors/data/records/pipeline.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <random>

#include "actors/data/bridge/python_worker.h"
#include "actors/data/fingerprint/code_identity.h"
#include "actors/data/fingerprint/hash.h"
#include "actors/data/read/record_json.h"
#include "actors/data/steps/record_work.h"

namespace troupe::data {
namespace {

using detail::RecordPipeline;
using detail::RecordStep;
using detail::RecordStepKind;

// It enters only the keys of records, so that the cached texts of earlier releases stay valid.
constexpr int kRecordsCacheVersion = 2;

bool has_function_without_arguments(const RecordPipeline& pipeline) {
  auto lacks_arguments = [](const RecordStep& step) {
    return step.kind == RecordStepKind::function && step.arguments.empty();
  };
  auto is_bare = [](const detail::Step& step) {
    return step.kind == detail::StepKind::function && step.arguments.empty();
  };
  return std::ranges::any_of(pipeline.steps, lacks_arguments) ||
         std::ranges::any_of(pipeline.text_steps, is_bare) ||
         std::ranges::any_of(pipeline.mixed, has_function_without_arguments);
}

void resolve_in_place(RecordPipeline& pipeline, const RecordPipeline& root, std::optional<UsedFields> used) {
  pipeline.dependency_key = root.dependency_key;
  for (auto step = pipeline.steps.rbegin(); step != pipeline.steps.rend(); ++step) {
    used = fields_used_from(*step, std::move(used));
    if (step->kind != RecordStepKind::python || !pipeline.settings.is_plain) continue;
    Record settings = parse_json(step->settings);
    settings.update(PythonWorker::shared().call("fingerprint", settings).fields);
    step->settings = dump_json(settings);
  }
  for (auto& [index, reference] : pipeline.references)
    reference = std::make_shared<const RecordPipeline>(resolve(*reference));
  for (RecordPipeline& input : pipeline.mixed) resolve_in_place(input, root, used);
  if (!pipeline.mixed.empty() || pipeline.stored) return;
  pipeline.settings.aside = root.settings.aside;
  pipeline.inputs = find_inputs(pipeline.places, pipeline.settings);
  if (pipeline.inputs.files.empty()) pipeline.stored.emplace();  // The output of a dataset without rows.
  if (pipeline.file_seed) std::ranges::shuffle(pipeline.inputs.files, std::mt19937_64(*pipeline.file_seed));
  if (!used) return;
  pipeline.settings.needed_fields.assign(used->needed.begin(), used->needed.end());
  pipeline.settings.optional_fields.assign(used->optional.begin(), used->optional.end());
}

}  // namespace

RecordPipeline resolve(RecordPipeline pipeline) {
  pipeline.dependency_key = dependency_identity(pipeline.file_dependencies, pipeline.value_dependencies,
                                                has_function_without_arguments(pipeline));
  resolve_in_place(pipeline, pipeline, std::nullopt);
  return pipeline;
}

RecordPipeline pipeline_of_texts(const detail::Chain& chain) {
  RecordPipeline pipeline{chain.places, chain.settings, chain.on_progress};
  pipeline.steps = {{RecordStepKind::texts}};
  pipeline.text_steps = chain.steps;
  pipeline.file_dependencies = chain.file_dependencies;
  pipeline.value_dependencies = chain.value_dependencies;
  return resolve(std::move(pipeline));
}

std::string key_of_text_steps(const RecordPipeline& pipeline, const std::string& tokenizer) {
  Hash hash;
  for (const detail::Step& step : pipeline.text_steps) {
    hash.add(static_cast<int>(step.kind)).add(step.bands).add(step.rows).add(step.words).add(step.equal);
    if (step.kind == detail::StepKind::function)
      hash.add(program_identity()).add(step.function).add(step.arguments);
  }
  return hash.add(pipeline.dependency_key).add(tokenizer).end();
}

std::string key_of_record_steps(const RecordPipeline& pipeline, std::span<const RecordStep> steps) {
  Hash hash;
  hash.add(kRecordsCacheVersion);
  for (const RecordStep& step : steps) {
    hash.add(static_cast<int>(step.kind)).add(step.settings);
    if (step.kind == RecordStepKind::function)
      hash.add(program_identity()).add(step.function).add(step.arguments);
    if (calls_a_function(step)) hash.add(pipeline.dependency_key);
  }
  return hash.end();
}

std::string key_of_pipeline(const RecordPipeline& pipeline) {
  Hash hash;
  hash.add(pipeline.settings)
      .add(pipeline.settings.is_strict)
      .add(pipeline.settings.max_dropped_fraction)
      .add(pipeline.inputs.files);
  hash.add(pipeline.weights).add(pipeline.repeats).add(key_of_record_steps(pipeline, pipeline.steps));
  for (const RecordStep& step : pipeline.steps) hash.add(step.placement);
  for (const RecordPipeline& input : pipeline.mixed) hash.add(key_of_pipeline(input));
  for (const auto& [index, reference] : pipeline.references) hash.add(key_of_pipeline(*reference));
  return hash.end();
}

bool has_function(const RecordPipeline& pipeline) {
  return std::ranges::any_of(pipeline.steps, calls_a_function) ||
         std::ranges::any_of(pipeline.mixed, has_function);
}

std::string describe_source(const RecordPipeline& pipeline) {
  if (!pipeline.mixed.empty()) return fmt::format("a mixture of {} inputs", pipeline.mixed.size());
  return pipeline.places.front() +
         (pipeline.places.size() > 1 ? fmt::format(" and {} more", pipeline.places.size() - 1) : "");
}

}  // namespace troupe::data
