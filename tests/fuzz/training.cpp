// The files that describe experiments: sweeps, training, models, adapters, the planner's hardware and
// sequence costs, and data pipelines.
#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "actors/finetune/config.h"
#include "actors/finetune/model/adapter.h"
#include "actors/finetune/planner/hardware.h"
#include "actors/sweep/config/config.h"
#include "actors/train/loops/checkpoint_index.h"
#include "tests/fuzz/file_readers.h"
#include "tools/troupe/data/pipeline_file.h"
#include "tools/troupe/plan/sequence_files.h"
#include "troupe/finetune.h"

namespace troupe::fuzz::training_target {
namespace {

void read_sweep(const std::string& file, const std::string& content) {
  sweep::Plan plan = sweep::read_plan({file, content, "."});
  for (double position : {0.0, 0.5, 0.999999}) {
    sweep::Point point = plan.space.settle(sweep::Point(plan.space.dimensions().size(), position), true);
    (void)plan.space.allows(point);
    for (const auto& parameter : plan.parameters(2, point)) (void)sweep::format_as_python(parameter.second);
    require(nlohmann::json::accept(plan.space.wandb_json(plan.parameters(1, point))),
            "the parameters of a trial become valid JSON");
  }
}

void read_training(const std::string& file, const std::string&) {
  finetune::Config config = finetune::read_config(file);
  require(config.batch_size >= 1 && config.gradient_accumulation >= 1, "a batch is not empty");
}

void read_model(const std::string& file, const std::string&) {
  std::filesystem::rename(file, "config.json");
  auto config = finetune::Architecture::load(".");
  require(std::ssize(config.rope_of_layer) == config.layers, "each layer has a RoPE");
  for (std::size_t rope : config.rope_of_layer)
    require(2 * std::ssize(config.ropes.at(rope).frequencies) <= config.head_dim, "a RoPE fits a head");
}

void read_adapter(const std::string& file, const std::string&) {
  std::filesystem::rename(file, finetune::kAdapterConfig);
  std::string header = R"({"a.q_proj.lora_A.weight": {"dtype": "U8", "shape": [1, 1], "data_offsets": [0, 1]},
    "a.embed_tokens.token_adapter.trainable_tokens_delta": {"dtype": "U8", "shape": [2, 1], "data_offsets": [1, 3]}})";
  std::uint64_t size = header.size();
  std::ofstream(finetune::kAdapterWeights).write(reinterpret_cast<const char*>(&size), sizeof size)
      << header << "abc";
  finetune::Adapter adapter = finetune::read_adapter(".");
  require(adapter.lora.rank >= 1 && adapter.token_rows.size() == 1, "an adapter has a rank and its tokens");
}

void read_hardware(const std::string& file, const std::string&) {
  finetune::Hardware hardware = finetune::read_cluster_file(file);
  require(hardware.gpus() == std::uint64_t{hardware.nodes} * hardware.gpus_per_node && hardware.gpus() >= 1,
          "the number of GPUs is positive and does not overflow");
}

void read_pipeline(const std::string& file, const std::string& content) {
  require(!tools::parse_pipeline_file(content, file).splits.empty(), "a pipeline produces a dataset");
}

void read_lengths(const std::string& file, const std::string&) {
  for (std::int64_t length : tools::read_sequence_lengths(file)) require(length >= 0, "a length is >= 0");
}

void read_costs(const std::string& file, const std::string&) {
  require(tools::read_sequence_costs(file, 64).tokens_per_rank > 0, "a rank has room for tokens");
}

void read_checkpoints(const std::string& file, const std::string& content) {
  const std::string text = train::CheckpointIndex::parse(content, file).to_text();
  require(train::CheckpointIndex::parse(text, file).to_text() == text,
          "a list of checkpoints can be written again");
}

constexpr std::array<FileReader, 9> kTrainingReaders = {{{'k', read_checkpoints},
                                                         {'s', read_sweep},
                                                         {'t', read_training, true},
                                                         {'m', read_model},
                                                         {'a', read_adapter},
                                                         {'h', read_hardware},
                                                         {'p', read_pipeline, true},
                                                         {'l', read_lengths},
                                                         {'c', read_costs}}};

}  // namespace

void run(std::span<const std::uint8_t> input) { run_file_reader(kTrainingReaders, input); }

std::vector<Input> seeds() {
  std::string too_long(300, 'a');  // For a file name.
  auto model = [](const std::string& keys) {
    return file_input('m',
                      R"({"vocab_size": 9, "hidden_size": 8, "intermediate_size": 8, "num_hidden_layers": 2,
      "num_attention_heads": 2, "num_key_value_heads": 1, "pad_token_id": 0, )" +
                          keys + "}");
  };
  return {
      file_input(
          'k', R"({"version": 1, "checkpoints": [{"report": 3, "name": "a", "metrics": "{}", "score": 1}]})"),
      model(R"("model_type": "phi3", "partial_rotary_factor": 0.5, "sliding_window": 3,
               "rope_scaling": {"type": "longrope", "short_factor": [1], "long_factor": [2]})"),
      model(R"("model_type": "gemma3_text", "layer_types": ["sliding_attention", "full_attention"],
               "rope_parameters": {"full_attention": {"rope_type": "yarn", "factor": 2}, "sliding_attention": {}})"),
      model(R"("model_type": "smollm3", "no_rope_layers": [1, 0], "use_sliding_window": true)"),
      model(R"("model_type": "qwen3_moe", "num_experts": 8, "mlp_only_layers": [])"),
      file_input(
          'a',
          R"({"r": 4, "lora_alpha": 8, "use_rslora": true, "trainable_token_indices": {"embed_tokens": [5, 2]}})"),
      file_input('s', R"(program: train.py
method: bayes
metric: {name: loss, goal: minimize, target: 0.1}
run_cap: 20
parameters:
  lr: {distribution: log_uniform_values, min: 0.0001, max: 1}
  size: {distribution: q_log_uniform_values, min: 8, max: 512, q: 8}
  noise: {distribution: q_normal, mu: 0, sigma: 2, q: 0.5}
  mix: {distribution: beta, a: 2, b: 3}
early_terminate: {type: hyperband, max_iter: 27, s: 2, eta: 3}
)"),
      file_input('s',
                 "program: train\nmethod: random\nparameters: {mix: {distribution: beta, a: 2, b: 1e308}}"),
      file_input('s',
                 "program: train\nmethod: random\nparameters: {mix: {distribution: beta, a: 2, b: 0.5}}"),
      file_input('s', R"(method: random
metric: {name: loss}
parameters: {a: [1, 2, 4], b: {min: 0.0, max: 1.0}, c: [x, y], d: {values: [true, [1, null]], when: {c: x}}}
troupe:
  repeats: {seed: [1, 2], fold: [0, 1]}
  constraints: ["not (c == 'x' and 0 < -b ** 2 + a // 2 <= 1) or a > 9", "a % 2 != 1 or d == true"]
)"),
      file_input('s', R"(metric: {name: loss}
parameters: {a: [1, 2, 4], b: {min: 0.0, max: 1.0}}
troupe:
  searcher: random
  rank_by: {mean_of_last: 3}
  tuner: {sequences: [{parameter: a, indexes: [2, 0], stride: 2}]}
)"),
      file_input('s', R"(command: [train, "${args}"]
method: grid
metric: {name: loss}
parameters:
  optimizer: {values: [sgd, adam]}
  momentum: {values: [0, 0.9], when: {optimizer: [sgd]}}
  model: {parameters: {layers: {min: 1, max: 3}, name: {value: {a: [1]}}}}
troupe: {stopping: {type: asha, min: 4, max: 81, eta: 4}, trial_time: 1h, memory: 1GiB, gpus: 0.5}
)"),
      file_input('s', R"(program: train
method: random
metric: {name: loss}
parameters: {lr: {min: 0.0, max: 0.9}, batch: {values: [8, 16], probabilities: [0.25, 0.75]}}
troupe:
  initial_trials: [{lr: 0.5, batch: 8}]
  pbt: {population_size: 8, perturbation_interval: 1, max_steps: 6, quantile_fraction: 0.25, mutate: [lr]}
)"),
      file_input('t', R"(model: small
data: {files: [data.jsonl], format: chat, max_length: 128, validation_fraction: 0.1}
lora: {rank: 8, alpha: 16, dropout: 0.1, targets: [q_proj], train_tokens: [a], merge: false}
add_tokens: ["<a>"]
result: best
optimizer: {lr: 1.0e-3, warmup_steps: 2, schedule: linear, beta1: 0.9, max_grad_norm: 1}
batch_size: 8
steps: 40
parallel: {ranks: 2, zero: 3}
output: run
)"),
      file_input('t', R"(model: small
data: {files: data.jsonl, max_length: 128}
optimizer: {lr: 1.0e-4}
batch_size: 16
epochs: 2
parallel: {ranks: 16, tensor: 2, pipeline: 2, context: 2, stages_per_rank: 1, expert: 1, ranks_per_node: 8}
topology_wait: 5m
output: run
)"),
      file_input('t', "model: " + too_long),
      file_input('t', "data: {files: " + too_long + "}"),
      file_input('h', R"(nodes: 2
gpus_per_node: 8
gpu_memory: 80GB
tflops: 989
intra_node_bandwidth: 450GB/s
inter_node_bandwidth: 3.2Tb/s
price_per_gpu_hour: 3
)"),
      file_input('p', R"(input: data.jsonl
read: {format: jsonl, strict: true}
steps:
- filter: {field: score, min: 0.5}
- rename: {score: quality}
- select: [text, quality]
- deduplicate: {field: text, similarity: 0.8, words: 3}
- take: 100
validation: {fraction: 0.1, seed: 3}
output: {directory: out, format: jsonl, shard_size: 1MiB}
)"),
      file_input('p', R"(mix: {inputs: [{input: data.jsonl, weight: 2}, {input: "*.jsonl"}], repeat: false}
tokenize: {tokenizer: small, length: 128, packing: best_fit, text: text, keep: [score]}
)"),
      file_input('l', "length\r\n\"12\"\r\n# comment\r\n4096\r\n"),
      file_input('c', R"(layers: 32
hidden: 4096
parameters: 7e9
gpu_memory_gib: 40
activation_mib_per_token: 4.5
compute_ms: {quadratic: 1e-6, linear: 0.2, constant: 100}
all_to_all_gbps: {2: 100, 8: 120, 16: 10}
)")};
}

const bool kIsRegistered = register_target({"training", run, seeds});

}  // namespace troupe::fuzz::training_target
