// The description of a pipeline of records, and its resolution against the files and the code that exist now.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "actors/data/steps/block.h"
#include "troupe/records.h"

namespace troupe::data {

class SharedPass;

// Its records come from `places`, from `mixed`, or from `stored`.
struct detail::RecordPipeline {
  std::vector<std::string> places;
  Settings settings;
  std::function<void(const Report&)> on_progress;
  std::vector<RecordPipeline> mixed;
  std::vector<double> weights;  // Without them, the inputs follow each other.
  bool repeats = false;
  std::vector<RecordStep> steps;
  std::vector<std::string> file_dependencies, value_dependencies;  // Including those of `mixed`.
  std::map<std::size_t, std::shared_ptr<const RecordPipeline>>
      references;                                                    // By the index of a decontaminate step.
  std::map<std::size_t, std::shared_ptr<SharedPass>> shared_passes;  // By the index of a split step.
  std::map<std::size_t, PythonCode> code;                            // By the index of a step of troupe.data.
  std::optional<std::vector<Selection>> stored;
  std::optional<std::uint64_t> file_seed;  // With it, the files are read in a random order.
  std::vector<Step> text_steps;            // Those of the step `texts`.

  // resolve() sets these members.
  Inputs inputs;
  std::string dependency_key;
};

// Lists the input files, identifies the code of the functions, and finds the fields that must be read. Any
// thread. Throws NotFound and InvalidArgument.
detail::RecordPipeline resolve(detail::RecordPipeline pipeline);

detail::RecordPipeline pipeline_of_texts(const detail::Chain& chain);  // The result is resolved.

// These take a resolved pipeline, and are pure.
std::string key_of_text_steps(const detail::RecordPipeline& pipeline, const std::string& tokenizer);
std::string key_of_record_steps(const detail::RecordPipeline& pipeline,
                                std::span<const detail::RecordStep> steps);
std::string key_of_pipeline(const detail::RecordPipeline& pipeline);
bool has_function(const detail::RecordPipeline& pipeline);  // In C++ or Python.
std::string describe_source(const detail::RecordPipeline& pipeline);

}  // namespace troupe::data
