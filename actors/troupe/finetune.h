// The settings and the result of fine-tuning a language model. Link troupe::finetune. The function run() is
// in <troupe/torch_finetune.h>, and docs/reference/training-file.md describes each setting.
//
// Plain data, which any thread may use. Errors: InvalidArgument and NotFound.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "troupe/architecture.h"
#include "troupe/detail/record_steps.h"
#include "troupe/flexsp.h"
#include "troupe/train.h"

namespace troupe::finetune {

enum class DataFormat : std::uint8_t { automatic, chat, completion, text };
enum class Precision : std::uint8_t { f32, bf16, fp16 };

namespace detail {
struct PipelineKeys;
}

struct DataConfig {
  std::vector<std::string> files = {}, validation_files = {};
  std::string prepared = {};  // A dataset of `troupe data prepare`, which replaces all other members.
  DataFormat format = DataFormat::automatic;
  std::string field = {};  // The default is "messages" for chats and "text" for texts.
  std::uint32_t max_length = 1024;
  data::Packing packing = data::Packing::none;
  bool loss_on_all_tokens = false;
  std::string chat_template = {};  // Jinja source that replaces the model's template.
  // The share of the records to hold out if there are no validation_files. The default is 0.05, or 0 for
  // fewer than 100 records.
  std::optional<double> validation_fraction = {};
  // The run fails if a larger share of the records is malformed or has nothing to predict.
  double max_dropped_fraction = 0.5;
  // read_config() sets it to the keys that a training file shares with pipeline files, such as steps and mix.
  std::shared_ptr<const detail::PipelineKeys> pipeline = {};
};

// The defaults and the schedules are those of transformers' Trainer.
struct OptimizerConfig {
  std::optional<double> lr = {};  // The default is 2e-4 with LoRA, and 2e-5 without.
  double weight_decay = 0, beta1 = 0.9, beta2 = 0.999, epsilon = 1e-8, max_grad_norm = 1;
  std::uint64_t warmup_steps = 0;
  train::Schedule schedule = train::Schedule::linear;
  train::Settings::Optimizer name = train::Settings::Optimizer::adamw;
  double momentum = 0.9;    // Of SGD.
  double warmup_ratio = 0;  // A share of all steps, instead of warmup_steps.
  double min_lr = 0;
  std::uint32_t scale_lr_from_batch = 0;  // Unless it is 0, `lr` is multiplied by batch_size divided by it.
  std::vector<train::ParameterGroup> parameter_groups = {};
};

struct ParallelConfig {
  std::uint32_t ranks = 1, zero = 0;
  // Of each rank. By default, the ranks share the free CPUs, and each takes a GPU if the cluster has any.
  std::optional<double> cpus = {}, gpus = {};
  train::ParallelLayout layout = {};
  ContextAttention attention = ContextAttention::ulysses;
  std::vector<std::int64_t> layers_per_stage = {};
  // The memory limit of a flexible context. The default is the most that a fixed context could need.
  std::int64_t tokens_per_rank = 0;
  // The planner chooses the layout, the ZeRO stage, gradient_accumulation and activation_checkpointing. With
  // 0 ranks, it also chooses their number.
  bool is_automatic = false;
  std::uint32_t ranks_per_node =
      0;  // Unless it is 0, the planner counts on at most this many devices of a node.
  std::string cluster_file = {};  // Describes the hardware for the planner, instead of the running cluster.
  std::uint32_t max_ranks = 0;    // Unless it is 0, the training is elastic.
  // The size of the groups within which the state is sharded. 0 stands for the ranks of a node.
  std::optional<std::uint32_t> hybrid_sharding = {};
  bool spreads = false;
  std::optional<std::uint64_t> bucket_size = {};  // In bytes.
  // It is set for a file without ranks and max_ranks, for which `troupe train` uses all GPUs of its job.
  bool has_default_ranks = false;
};

struct Config {
  std::string model = {};     // A directory, a name on the Hugging Face Hub, or a version in the registry.
  std::string revision = {};  // A branch, tag or commit on the Hub.
  bool starts_from_random_weights = false;
  DataConfig data = {};
  std::optional<LoraConfig> lora = {};  // Without it, all weights are trained.
  OptimizerConfig optimizer = {};
  std::uint32_t batch_size = 8, gradient_accumulation = 1;
  std::uint64_t steps = 0;  // Exactly one of `steps` and `epochs` must be set.
  double epochs = 0;
  std::uint64_t seed = 1;
  Precision precision = Precision::f32;
  bool activation_checkpointing = false;
  ParallelConfig parallel = {};
  // In steps. By default, there are four evaluations, and Trainer chooses when to save checkpoints.
  std::uint64_t evaluate_every = 0, checkpoint_every = 0;
  std::uint32_t keep_checkpoints = 2;
  double peak_tflops = 0;   // Of one rank, for the MFU. The default is measured with a matrix product.
  std::string output = {};  // A directory or s3://BUCKET/PREFIX.
  bool overwrite = false;   // Replaces an earlier run in `output` instead of resuming it.
  std::string code_directory = ".";  // The lineage records the commit of the Git repository around it.
  double router_aux_loss_coef = 0;
  std::optional<train::LocalSgd> local_sgd = {};
  TopologyRequest topology = {};
  std::uint64_t peer_checkpoint_every = 0;   // In steps. With 0, there are no checkpoints in memory.
  std::vector<std::string> add_tokens = {};  // Special tokens that are added to the tokenizer and the model.
  bool exports_best = false;                 // The result is the checkpoint with the lowest validation loss.
  std::uint32_t samples = 3;                 // The number of answers that are generated at the end.
  std::string checkpoint_dir = {};           // The default is `checkpoints` in `output`.
  std::optional<std::chrono::milliseconds> checkpoint_interval = {};  // Instead of checkpoint_every.
  bool drops_last = false, writes_tensorboard = true;
  // See the options of Trainer with these names.
  std::uint64_t log_every = 0;
  double rollback_on_loss_spike = 0;
  std::optional<std::chrono::milliseconds> step_timeout = {}, replace_straggler_after = {},
                                           stall_alert_after = {};
};

// Reads a training file. Each override has the form "optimizer.lr=1e-4". Paths in the file are relative to
// its directory, and those in overrides to the current directory. In a trial of a sweep, the output directory
// is the trial's unless an override sets it. With `has_gpus`, `precision` also defaults to bf16 if
// `parallel.gpus` is unset.
Config read_config(const std::string& file, const std::vector<std::string>& overrides = {},
                   bool has_gpus = false);

struct Result {
  std::uint64_t step = 0;
  double loss = 0;  // Of the last step, per predicted token.
  // They are empty without validation data. The perplexity is the exponential of the loss.
  std::optional<double> val_loss = {}, base_val_loss = {};
  std::uint32_t restarts = 0;
  std::string model_directory = {}, adapter_directory = {};  // Each is empty if it is not written.
};

namespace detail {

struct SamplePlan {
  train::detail::TokenLists prompts;
  std::vector<std::int64_t> max_tokens, stop_tokens;  // There is a limit for each prompt.
};

// The argument from which each rank constructs its model.
struct ModelSpec {
  Architecture decoder;
  std::optional<LoraConfig> lora;
  bool starts_from_random_weights = false, uses_gpu = false;
  Precision precision = Precision::f32;
  std::string train_rows, validation_rows;  // Names of prepared datasets. The second one may be empty.
  std::uint32_t micro_batch_size = 1;
  DecoderPlan plan = {};
  std::int64_t tokens_per_rank = 0;
  bool recomputes = false;
  SamplePlan samples = {};
};

// `ms_per_byte` is the result of DeviceMesh::measure_all_to_all().
train::SequenceCostModel estimate_sequence_costs(const ModelSpec& spec, const train::ParallelLayout& layout,
                                                 double peak_flops,
                                                 const std::map<std::uint32_t, double>& ms_per_byte);

// The part of a run that is compiled with the program's libtorch.
struct Backend {
  std::string version;
  bool has_cuda = false;
  std::function<train::Result(const train::Trainer&, const ModelSpec&)> train;
};

Result run(const Config& config, const Backend& backend);
Result run_file(const std::string& file, const std::vector<std::string>& overrides, bool overwrite,
                const Backend& backend);

}  // namespace detail
}  // namespace troupe::finetune
