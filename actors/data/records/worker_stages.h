// The stages of a pipeline whose steps run in workers. The report builder and the cache must outlive them. A
// stage fails early if a step rejects all of its first 1,000 records.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "actors/data/cache/block_cache.h"
#include "actors/data/records/grouping.h"
#include "actors/data/records/pipeline.h"

namespace troupe::data {

struct StagePlan {
  Plan plan;
  Placement placement;
  std::string key;                 // Identifies the steps in the cache.
  std::vector<StepCounts> counts;  // For each step. A pipeline of texts has none.
  ReportBuilder& report_builder;
  BlockCache& cache;
};

// Reads the files of a pipeline. The first of the counts is for reading.
StreamPointer read_and_process(const detail::RecordPipeline& pipeline, StagePlan stage);
// The time for opening the pieces counts toward `earlier`, the step that has given them.
StreamPointer process_in_workers(std::unique_ptr<PieceSource> pieces, StagePlan stage, StepCounts earlier);

}  // namespace troupe::data
