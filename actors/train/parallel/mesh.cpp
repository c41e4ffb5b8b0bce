// The geometry of the device mesh.
#include <fmt/core.h>

#include <algorithm>

#include "troupe/parallel.h"

namespace troupe::train {

std::string find_layout_problem(const ParallelLayout& layout, std::uint32_t ranks) {
  constexpr std::uint32_t kMaxSize = 65536;
  for (auto [name, size] : {std::pair("tensor", layout.tensor),
                            {"pipeline", layout.pipeline},
                            {"context", layout.context},
                            {"expert", layout.expert},
                            {"stages_per_rank", layout.stages_per_rank}}) {
    if (size == 0 || size > kMaxSize)
      return fmt::format("{} must be from 1 to {}, got {}", name, kMaxSize, size);
  }
  if (layout.flexible_context && layout.context > 1)
    return fmt::format("a flexible context takes all remaining ranks, so context must be 1, got {}",
                       layout.context);
  if (layout.stages_per_rank > 1 && layout.pipeline == 1)
    return fmt::format("stages_per_rank {} requires a pipeline of at least 2 ranks, got 1",
                       layout.stages_per_rank);
  std::uint64_t per_replica = std::uint64_t{layout.tensor} * layout.pipeline * layout.context;
  if (ranks == 0 || ranks % per_replica != 0)
    return fmt::format("ranks must be a multiple of tensor {} x pipeline {} x context {} = {}, got {}",
                       layout.tensor, layout.pipeline, layout.context, per_replica, ranks);
  if (std::uint32_t available = ranks / layout.tensor / layout.pipeline; available % layout.expert != 0)
    return fmt::format("expert must divide ranks / (tensor x pipeline) = {}, got {}", available,
                       layout.expert);
  return {};
}

std::string describe_layout(const ParallelLayout& layout, std::uint32_t ranks) {
  std::string text = fmt::format("data {}", layout.data_size(ranks));
  for (auto [name, size] :
       {std::pair("tensor", layout.tensor),
        {"pipeline", layout.pipeline},
        {"stages_per_rank", layout.stages_per_rank},
        {layout.flexible_context ? "flexible context" : "context", layout.context_size(ranks)},
        {"expert", layout.expert}}) {
    if (size > 1) text += fmt::format(", {} {}", name, size);
  }
  return text;
}

MeshPosition position_of(const ParallelLayout& layout, std::uint32_t ranks, std::uint32_t rank) {
  std::uint32_t per_stage = ranks / layout.pipeline;
  std::uint32_t batch = rank % per_stage / layout.tensor;
  std::uint32_t context = layout.context_size(ranks);
  return {rank / per_stage,     batch / context,       batch % context,
          rank % layout.tensor, batch % layout.expert, batch};
}

std::vector<std::int64_t> split_evenly(std::int64_t size, std::int64_t parts, std::int64_t unit) {
  std::int64_t units = size / unit;
  std::vector<std::int64_t> bounds;
  for (std::int64_t part = 0; part <= parts; ++part)
    bounds.push_back((part * (units / parts) + std::min(part, units % parts)) * unit);
  return bounds;
}

}  // namespace troupe::train
