// The layout of a model that is divided among ranks, and the schedules of pipelines. Link troupe::train. The
// libtorch layers are in <troupe/torch_parallel.h>.
//
// Plain data and pure functions, which any thread may use.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "troupe/detail/library_abi.h"

namespace troupe::train {

// The ranks form a mesh of the shape [pipeline, data, context, tensor], in row-major order. The data
// dimension takes the ranks that the others leave. Experts are divided among consecutive positions of the
// data and context dimensions, so `expert` needs no additional ranks.
struct ParallelLayout {
  std::uint32_t tensor = 1, pipeline = 1, context = 1, expert = 1;
  // A value above 1 selects the interleaved schedule. Stage s runs on the pipeline rank s % pipeline.
  std::uint32_t stages_per_rank = 1;
  // FlexSP: the context dimension takes all remaining ranks, and is regrouped for each micro-batch.
  bool flexible_context = false;

  std::uint32_t stages() const { return pipeline * stages_per_rank; }
  bool divides_model() const { return *this != ParallelLayout(); }
  std::uint32_t context_size(std::uint32_t ranks) const {
    return flexible_context ? ranks / tensor / pipeline : context;
  }
  std::uint32_t data_size(std::uint32_t ranks) const {
    return ranks / tensor / pipeline / context_size(ranks);
  }
  bool operator==(const ParallelLayout&) const = default;
};

// Returns why the ranks cannot have this layout, or an empty string. The other functions require a valid one.
std::string find_layout_problem(const ParallelLayout& layout, std::uint32_t ranks);
// Returns, for example, "data 2, tensor 4, pipeline 2".
std::string describe_layout(const ParallelLayout& layout, std::uint32_t ranks);

struct MeshPosition {
  std::uint32_t pipeline = 0, data = 0, context = 0, tensor = 0;
  std::uint32_t expert = 0;
  std::uint32_t batch = 0;  // The position in the data and context dimensions together.
};
MeshPosition position_of(const ParallelLayout& layout, std::uint32_t ranks, std::uint32_t rank);

// Divides `size` items into parts whose sizes are multiples of `unit` and differ by at most one unit. Part i
// is [result[i], result[i + 1]).
std::vector<std::int64_t> split_evenly(std::int64_t size, std::int64_t parts, std::int64_t unit = 1);

// One pass of one micro-batch through one stage.
struct PipelinePass {
  bool is_forward = true;
  std::uint32_t stage = 0, micro_batch = 0;
  auto operator<=>(const PipelinePass&) const = default;  // NOLINT(modernize-use-nullptr): a false positive
};

struct PipelineAction {
  // `send` transfers the result of the pass, and `receive` its input.
  enum class Kind : std::uint8_t { compute, send, receive };
  Kind kind = Kind::compute;
  PipelinePass pass;
  std::uint32_t peer = 0;  // The pipeline rank at the other end of a transfer.
};

// Returns the passes of one pipeline rank in the order of 1F1B, or of interleaved 1F1B (Narayanan et al.,
// 2021). The latter reaches its smallest bubble if `micro_batches` is a multiple of the pipeline's ranks.
std::vector<PipelinePass> pipeline_order(const ParallelLayout& layout, std::uint32_t pipeline_rank,
                                         std::uint32_t micro_batches);

// Returns the actions of each pipeline rank. All ranks have their transfers in one global order, so the
// schedule cannot deadlock even if each send blocks until it is received, as in NCCL.
using PipelineSchedule = std::vector<std::vector<PipelineAction>>;
PipelineSchedule pipeline_schedule(const ParallelLayout& layout, std::uint32_t micro_batches);

}  // namespace troupe::train
