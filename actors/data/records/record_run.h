// One run of a resolved pipeline of records. It fuses consecutive steps into stages, and owns the stages.
//
// The caller owns the run and uses it from one thread. Errors: those of the stages.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "actors/data/records/worker_stages.h"

namespace troupe::data {

class RecordRun {
 public:
  // The caches for remote functions and for map_batches can be the same, and must outlive the run.
  // `native_tokenizer` is for the tokenize step.
  RecordRun(detail::RecordPipeline pipeline, BlockCache& cache, BlockCache& pool_cache,
            const std::string& native_tokenizer = {});

  std::optional<Block> next();  // At the end, this shows the summary and returns nothing.
  const Report& report() const { return report_builder_.report(); }
  const std::set<std::string>& schemas() const { return schemas_; }

 private:
  StreamPointer open(const detail::RecordPipeline& pipeline);
  void register_steps(const detail::RecordPipeline& pipeline, const std::string& prefix);
  StepCounts counts_of(const void* step) { return {&report_builder_, indices_.at(step)}; }
  StagePlan plan_stage(const detail::RecordPipeline& pipeline, std::size_t begin, std::size_t end);

  const detail::RecordPipeline pipeline_;
  ReportBuilder report_builder_;
  BlockCache& cache_;
  BlockCache& pool_cache_;
  ObjectRef<std::string> native_tokenizer_;
  std::map<const void*, std::size_t> indices_;  // Of each pipeline's source and each step in the report.
  std::set<std::string> schemas_;
  StreamPointer stream_;
};

}  // namespace troupe::data
