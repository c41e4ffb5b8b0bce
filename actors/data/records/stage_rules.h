// Decides which steps of a pipeline share a task, how rows are divided among tasks, and which resources those
// get. Only the constructor asks the cluster. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "actors/data/records/grouping.h"
#include "actors/data/records/pipeline.h"

namespace troupe::data {

class StageRules {
 public:
  // The pipeline must outlive the object. Throws InvalidArgument if its pools do not fit in the cluster
  // together.
  explicit StageRules(const detail::RecordPipeline& root);

  Placement placement_of(const detail::RecordPipeline& pipeline, std::size_t begin, std::size_t end) const;
  std::uint64_t min_blocks(const detail::RecordPipeline& pipeline) const;        // For a small input.
  std::uint64_t shares_of_source(const detail::RecordPipeline& pipeline) const;  // Of each of its blocks.

 private:
  void add_pools(const detail::RecordPipeline& pipeline);
  void size_pools();

  double cpus_;
  std::map<const detail::RecordStep*, Placement> pools_;
  bool has_union_ = false;  // Its inputs run one after the other.
  bool pools_hold_all_cpus_ = false;
};

// Returns the end of the steps that one task runs. With `has_input`, the task exists anyway, because it reads
// a file or a partition, and the result can be `begin`.
std::size_t end_of_stage(const detail::RecordPipeline& pipeline, std::size_t begin, bool has_input);
GroupRule group_rule_of(const detail::RecordPipeline& pipeline, std::size_t begin, std::uint64_t shares);

}  // namespace troupe::data
