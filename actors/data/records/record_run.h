// One run of a resolved pipeline of records or texts. It fuses consecutive steps into stages, and owns the
// stages.
//
// The caller owns the run and uses it from one thread. Errors: those of the stages, and InvalidArgument if a
// step has found none of its fields, or if too many records have been dropped.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "actors/data/records/shared_pass.h"
#include "actors/data/records/stage_rules.h"
#include "actors/data/records/worker_stages.h"
#include "actors/data/steps/record_work.h"

namespace troupe::data {

class RecordRun {
 public:
  // The cache must outlive the run, and may be null. `native_tokenizer` is for the step tokenize or texts.
  explicit RecordRun(detail::RecordPipeline pipeline, BlockCache* cache = nullptr,
                     const std::string& native_tokenizer = {});

  std::optional<Block> next();  // At the end, this shows the summary, checks the run and returns nothing.
  NumberedRecords records_of(const Block& block) const;  // Reads the rows in this process.
  const Report& report() const { return report_builder_.report(); }
  const RunHistory& history() const { return report_builder_.history(); }

  // Returns whether a run would start from the records that the run of another split has kept.
  static bool continues_a_pass(const detail::RecordPipeline& pipeline) {
    return find_pass(pipeline).has_value();
  }

 private:
  struct Reference {
    ObjectRef<std::vector<ReferenceGram>> grams;
    std::string digest;
    RunHistory history;
  };
  struct EarlierPass {
    std::size_t step = 0;  // The index of the split.
    std::shared_ptr<const Pass> pass;
  };
  using References = std::map<const detail::RecordStep*, Reference>;

  static std::optional<EarlierPass> find_pass(const detail::RecordPipeline& pipeline);
  void read_references(const detail::RecordPipeline& pipeline, References& references);
  References read_references();
  void register_steps(const detail::RecordPipeline& pipeline, const std::string& prefix);
  bool has_texts() const { return !pipeline_.settings.has_fields; }
  StepCounts counts_of(const void* step);  // It is empty for a pipeline of texts.
  Plan plan_without_steps(const detail::RecordPipeline& pipeline) const;
  std::unique_ptr<BlockQueue> copying_queue(const detail::RecordPipeline& pipeline);
  StreamPointer open_source(const detail::RecordPipeline& pipeline, std::size_t fused_steps);
  StagePlan plan_stage(const detail::RecordPipeline& pipeline, std::size_t begin, std::size_t end);
  StreamPointer apply_in_driver(StreamPointer input, const detail::RecordPipeline& pipeline,
                                std::size_t index);
  // `stream` has the result of the steps before `first`. If it is null, the pipeline's source is opened.
  StreamPointer open(const detail::RecordPipeline& pipeline, StreamPointer stream = nullptr,
                     std::size_t first = 0);
  double check_steps(const detail::RecordPipeline& pipeline);  // Returns the share of records not dropped.

  const detail::RecordPipeline pipeline_;
  BlockCache no_cache_{BlockCache::Mode::off};
  BlockCache& cache_;
  const StageRules rules_;
  const References references_;  // A reference can be the other side of a split, so these are read first.
  const std::optional<EarlierPass> earlier_;
  ReportBuilder report_builder_;
  ObjectRef<std::string> native_tokenizer_;
  std::string key_of_texts_;
  std::map<const void*, std::size_t> indices_;  // Of each pipeline's source and each step in the report.
  StreamPointer stream_;
};

}  // namespace troupe::data
