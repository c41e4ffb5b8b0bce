#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "actors/finetune/planner/calibration.h"
#include "actors/finetune/planner/network.h"
#include "actors/finetune/planner/search.h"

namespace troupe::finetune {
namespace {

Architecture llama_8b() {
  Architecture decoder;
  decoder.model_type = "llama";
  decoder.vocab_size = 128256;
  decoder.hidden_size = 4096;
  decoder.intermediate_size = 14336;
  decoder.layers = decoder.heads = 32;
  decoder.kv_heads = 8;
  decoder.head_dim = 128;
  decoder.windows.assign(32, 0);
  return decoder;
}

Hardware h100_nodes(std::uint32_t nodes) {
  return {.nodes = nodes,
          .gpus_per_node = 8,
          .gpu_memory = 80e9,
          .tflops = 989,
          .intra_node_bandwidth = 450e9,
          .inter_node_bandwidth = 3.2e12 / 8,
          .memory_bandwidth = 3.35e12};
}

TEST(Planner, HasThePublishedReferenceValues) {
  EXPECT_EQ(count_parameters(llama_8b()), 8'030'261'248);
  EXPECT_NEAR(conventional_flops_per_token(llama_8b(), 8192) * 5762 / 989e12, 0.337, 0.0005);
  EXPECT_NEAR(all_reduce_rate(h100_nodes(8), 64), 203.2e9, 0.05e9);
}

TEST(Planner, TheStateOfEachZeroStageFollowsItsFormula) {
  Workload workload{llama_8b(), {}, Precision::bf16, 64, 1024};
  double parameters = count_parameters(workload.decoder);
  for (std::uint32_t stage = 0; stage <= 3; ++stage) {
    // Stage 3 keeps the weights of the two embeddings whole, and no bf16 copy of the others.
    double expected = model_state_bytes(parameters, 64, stage, Precision::bf16) +
                      (stage == 3 ? 2.0 * 2 * 128256 * 4096 - 2 * parameters / 64 : 0);
    EXPECT_NEAR(estimate(workload, {{.ranks = 64, .zero = stage}}, h100_nodes(8)).state_memory, expected,
                expected * 1e-3);
  }
}

TEST(Planner, LatencyGrowsWithTheGroup) {
  Hardware hardware = h100_nodes(128);
  EXPECT_EQ(collective_latency(hardware, {1}), 0);
  EXPECT_DOUBLE_EQ(collective_latency(hardware, {2}), hardware.latency);
  EXPECT_GT(collective_latency(hardware, {8}), collective_latency(hardware, {2}));
  EXPECT_GT(collective_latency(hardware, {8, 8}), collective_latency(hardware, {8}));
  EXPECT_GT(collective_latency(hardware, {1024}), 10 * collective_latency(hardware, {64}));
}

TEST(Planner, CountsTheWindowOfEachLayer) {
  Workload workload{llama_8b(), {}, Precision::bf16, 1, 65536};
  auto seconds = [&](std::initializer_list<std::size_t> windowed) {
    Workload changed = workload;
    for (std::size_t layer : windowed) changed.decoder.windows[layer] = 512;
    return estimate(changed, {}, h100_nodes(1)).step_seconds;
  };
  EXPECT_LT(seconds({0}), seconds({}));
  EXPECT_NEAR(seconds({}) - seconds({0, 31}), 2 * (seconds({}) - seconds({7})), 1e-9);
  // Only a stage in the middle attends to everything, and it determines the step.
  workload.batch_size = 1024;
  workload.decoder.windows.assign(32, 512);
  Strategy pipeline{{.ranks = 8, .layout = {.pipeline = 8}}, 1024};
  Workload mixed = workload;
  std::fill_n(mixed.decoder.windows.begin() + 12, 4, 0);
  EXPECT_GT(estimate(mixed, pipeline, h100_nodes(1)).step_seconds,
            1.25 * estimate(workload, pipeline, h100_nodes(1)).step_seconds);
  EXPECT_EQ(conventional_flops_per_token(workload.decoder, 65536),
            conventional_flops_per_token(llama_8b(), 512));
}

TEST(Planner, TheAttentionOfGemma2IsNotFused) {
  Workload fused{llama_8b(), {}, Precision::bf16, 1, 8192};
  Workload capped = fused;
  capped.decoder.attention_cap = 50;
  EXPECT_GT(estimate(capped, {}, h100_nodes(1)).step_seconds,
            2 * estimate(fused, {}, h100_nodes(1)).step_seconds);
}

TEST(Planner, AFusedTargetOfLoraHasOneInputMatrix) {
  auto state = [](std::vector<std::string> targets) {
    Workload workload{llama_8b(), LoraConfig{.rank = 8, .targets = std::move(targets)}, Precision::f32};
    return estimate(workload, {}, h100_nodes(1)).state_memory;
  };
  constexpr double kBytesOfA = 32 * 8 * 4096 * 16;
  EXPECT_EQ(state({"q_proj", "k_proj", "v_proj"}) - state({"qkv_proj"}), 2 * kBytesOfA);
  EXPECT_EQ(state({"gate_proj", "up_proj"}) - state({"gate_up_proj"}), kBytesOfA);
}

TEST(Planner, RanksFittingLayoutsFirstAndExplainsAllOthers) {
  Workload workload{llama_8b(), {}, Precision::bf16, 12, 8192};
  std::vector<Candidate> candidates = search_layouts(workload, 16, h100_nodes(2));
  ASSERT_EQ(candidates.front().problem, "");
  double previous = 0;
  for (const Candidate& candidate : candidates) {
    const Strategy& strategy = candidate.strategy;
    EXPECT_EQ(assess(workload, strategy, h100_nodes(2)).problem, candidate.problem);
    if (!candidate.problem.empty()) continue;
    Estimate result = candidate.estimate.value_or(Estimate());
    EXPECT_GE(result.step_seconds, std::exchange(previous, result.step_seconds));
    EXPECT_LE(result.memory(), 80e9);
    EXPECT_LE(strategy.parallel.layout.data_size(16) * strategy.gradient_accumulation, 12);
  }
  EXPECT_THAT(candidates,
              testing::Contains(testing::Field(&Candidate::problem, testing::HasSubstr("of model state"))));
  EXPECT_THAT(candidates.back().problem, testing::HasSubstr("batch_size must be at least"));
}

TEST(Planner, CalibrationRecoversTheHardwareThatGaveTheMeasurements) {
  Hardware guess = h100_nodes(1);
  guess.is_cpu = true;
  Hardware actual = guess;
  actual.efficiency = 0.3;
  actual.intra_node_bandwidth = 100e9;
  actual.activation_factor = 1.5;
  std::vector<MeasuredRun> runs;
  for (std::uint32_t tensor : {1, 2, 8}) {
    for (std::int64_t tokens : {512, 8192}) {
      MeasuredRun& run = runs.emplace_back(MeasuredRun{{llama_8b(), {}, Precision::bf16, 8, tokens},
                                                       {{.ranks = 8, .zero = 3, .layout = {tensor}}}});
      run.step_seconds = estimate(run.workload, run.strategy, actual).step_seconds;
      run.peak_host_memory = estimate(run.workload, run.strategy, actual).memory();
    }
  }
  Hardware fitted = calibrate(guess, runs);
  EXPECT_NEAR(fitted.efficiency, 0.3, 0.015);
  EXPECT_NEAR(fitted.intra_node_bandwidth, 100e9, 5e9);
  EXPECT_NEAR(fitted.activation_factor, 1.5, 0.05);
  EXPECT_EQ(fitted.inter_node_bandwidth, guess.inter_node_bandwidth);
}

}  // namespace
}  // namespace troupe::finetune
