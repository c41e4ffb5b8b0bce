#include "actors/finetune/run/launch_plan.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>

#include "actors/finetune/config.h"
#include "actors/finetune/planner/search.h"
#include "actors/support/checked.h"
#include "actors/train/report/announce.h"
#include "runtime/agent/gpu_use.h"
#include "troupe/nodes.h"

namespace troupe::finetune {
namespace {

// The cluster reports no speeds. These ratios of common hardware serve only to rank the layouts.
Hardware with_typical_speeds(Hardware hardware) {
  hardware.tflops = hardware.is_cpu ? 0.1 : 400;
  hardware.memory_bandwidth = hardware.is_cpu ? 10e9 : 2000e9;
  hardware.intra_node_bandwidth = hardware.is_cpu ? 2e9 : 100e9;
  hardware.inter_node_bandwidth = hardware.is_cpu ? 1.25e9 : 25e9;
  if (hardware.is_cpu) hardware.reserved_memory = 2e8;
  assume_typical_kernels(hardware);
  return hardware;
}

// All nodes count as the smallest one. Returns nothing if the memory of the devices is unknown.
std::optional<Hardware> detect_hardware(const ParallelConfig& parallel) {
  std::vector<NodeDescription> nodes = schedulable_nodes();
  auto has_gpus = [](const NodeDescription& node) { return node.total.amount("gpu") > 0; };
  Hardware hardware;
  hardware.is_cpu = parallel.gpus ? *parallel.gpus == 0 : std::ranges::none_of(nodes, has_gpus);
  if (!hardware.is_cpu) std::erase_if(nodes, std::not_fn(has_gpus));
  if (nodes.empty()) return std::nullopt;
  auto min = [&](const char* resource) {
    auto amount = [&](const NodeDescription& node) { return node.total.amount(resource); };
    return amount(std::ranges::min(nodes, {}, amount));
  };
  hardware.nodes = static_cast<std::uint32_t>(nodes.size());
  if (hardware.is_cpu) {
    hardware.gpus_per_node = std::max((parallel.ranks + hardware.nodes - 1) / hardware.nodes, 1U);
    hardware.gpu_memory = min("memory") / hardware.gpus_per_node;
  } else if (std::optional<GpuUse> local = gpu_use(0)) {
    hardware.gpus_per_node =
        static_cast<std::uint32_t>(std::max(min("gpu") / parallel.gpus.value_or(1), 1.0));
    hardware.gpu_memory = static_cast<double>(local->total) * parallel.gpus.value_or(1);
  }
  return hardware.gpu_memory > 0 ? std::optional(with_typical_speeds(hardware)) : std::nullopt;
}

void warn_if_too_large(const Config& config, const Workload& workload, const Hardware& hardware) {
  Estimate needed = estimate(workload, strategy_of(config), hardware);
  if (needed.memory() <= hardware.gpu_memory) return;
  train::announce(fmt::format(
      "warning: each rank needs about {:.3g} GB, but has {:.3g} GB; set \"parallel: auto\", or compare "
      "layouts with `troupe plan train`",
      needed.memory() / 1e9, hardware.gpu_memory / 1e9));
}

}  // namespace

Config plan_launch(Config config, const Architecture& architecture, const Dataset& rows) {
  ParallelConfig& parallel = config.parallel;
  bool has_file = !parallel.cluster_file.empty();
  std::optional<Hardware> hardware =
      has_file ? read_cluster_file(parallel.cluster_file) : detect_hardware(parallel);
  if (!parallel.is_automatic) {
    std::int64_t mean_tokens =
        rows.tokens / std::max<std::int64_t>(static_cast<std::int64_t>(rows.rows.rows()), 1);
    // Some micro-batch has the longest row, and the other rows of that micro-batch are average.
    std::int64_t row_tokens = mean_tokens + (rows.longest_row - mean_tokens) / micro_batch_size(config);
    if (hardware)
      warn_if_too_large(config, workload_of(config, architecture, row_tokens), *hardware);
    else if (parallel.layout.divides_model())
      train::announce(
          "the memory of the devices is unknown here, so the layout is not checked; set parallel.cluster");
    return config;
  }
  if (!hardware)
    throw_invalid(
        "\"parallel: auto\" cannot find the memory of the devices from this machine; set parallel.cluster to "
        "a cluster file");
  std::uint32_t ranks = parallel.ranks > 0 ? parallel.ranks : hardware->gpus();
  if (parallel.ranks_per_node > 0 && parallel.ranks_per_node < hardware->gpus_per_node) {
    hardware->gpus_per_node = parallel.ranks_per_node;
    hardware->nodes = (ranks + parallel.ranks_per_node - 1) / parallel.ranks_per_node;
  }
  Candidate best =
      search_layouts(workload_of(config, architecture, rows.longest_row), ranks, *hardware).front();
  if (!best.problem.empty())
    throw_invalid("\"parallel: auto\" found no layout for {} ranks; the closest is {}: {}{}", ranks,
                  describe_strategy(best.strategy), best.problem,
                  config.lora ? "; for a base model in 4 bits, see examples/finetune/qlora.py" : "");
  train::announce(fmt::format(
      "the planner chose {}, which needs about {:.3g} GB of {:.3g} GB per rank{}",
      describe_strategy(best.strategy), best.estimate.value().memory() / 1e9, hardware->gpu_memory / 1e9,
      has_file ? "" : "; it assumed typical speeds, because parallel.cluster is not set"));
  best.strategy.parallel.cpus = parallel.cpus;
  best.strategy.parallel.gpus = parallel.gpus;
  best.strategy.parallel.spreads = parallel.spreads;
  best.strategy.parallel.bucket_size = parallel.bucket_size;
  parallel = best.strategy.parallel;
  config.gradient_accumulation = best.strategy.gradient_accumulation;
  config.activation_checkpointing = best.strategy.activation_checkpointing;
  return config;
}

}  // namespace troupe::finetune
