// The first stage of a pipeline: it reads the input files, and returns their processed blocks in order.
// Blocks that are cached are not read again.
//
// The run owns the object and uses it from one thread. The report builder and the cache must outlive it.
// Errors: as Sources, BlockQueue and ReportBuilder.
#pragma once

#include <deque>
#include <optional>
#include <string>

#include "actors/data/cache/block_cache.h"
#include "actors/data/run/block_queue.h"
#include "actors/data/run/sources.h"

namespace troupe::data {

class SourceBlocks {
 public:
  // `plan_key` identifies the steps of the plan in the cache.
  SourceBlocks(const Inputs& inputs, Plan plan, Placement placement, const std::string& plan_key,
               ReportBuilder& report_builder, BlockCache& cache);
  // The block's malformed records have been reported.
  std::optional<Block> next();

 private:
  struct Pending {
    Sources::Next piece;
    std::string key;
  };
  std::string key_of(const File& file, std::uint64_t number) const;
  Sources::Progress cached_progress(const File& file);
  void fill();
  void note_damage(std::string problem);
  Block take(const Pending& pending);

  std::string key_;
  ReportBuilder& report_builder_;
  BlockCache& cache_;
  Sources sources_;
  BlockQueue queue_;
  std::deque<Pending> pending_;
  std::uint64_t next_line_ = 0;
  const File* damaged_ = nullptr;  // Its remaining pieces are skipped.
};

}  // namespace troupe::data
