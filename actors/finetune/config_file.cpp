// Reads a training file (docs/reference/training-file.md).
#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <sstream>

#include "actors/data/records/source_sections.h"
#include "actors/finetune/config.h"
#include "actors/finetune/file_paths.h"
#include "actors/finetune/io/files.h"
#include "actors/finetune/model/adapter.h"
#include "actors/finetune/pipeline_keys.h"
#include "actors/support/checked.h"
#include "actors/support/settings/section.h"

namespace troupe::finetune {
namespace {

namespace fs = std::filesystem;
using settings::Section;
using settings::YamlNode;

void mark_as_override(YamlNode& node) {
  node.line = kOverrideLine;
  for (YamlNode& item : node.items) mark_as_override(item);
  for (auto& [key, value] : node.pairs) {
    mark_as_override(key);
    mark_as_override(value);
  }
}

// Sweeps pass "--key=value", and write null as Python does.
void apply_override(YamlNode& tree, const std::string& word) {
  std::size_t begin = word.starts_with("--") ? 2 : 0;
  std::size_t equals = word.find('=');
  if (equals == std::string::npos || equals == begin)
    throw_invalid("an override must have the form KEY=VALUE, as in optimizer.lr=1e-4, got \"{}\"", word);
  std::string key = word.substr(begin, equals - begin);
  std::string value = word.substr(equals + 1);
  YamlNode* node = &tree;
  std::istringstream names(key);
  for (std::string name; std::getline(names, name, '.');) {
    if (node->kind != YamlNode::Kind::map && node->kind != YamlNode::Kind::null)
      throw_invalid("cannot override {}, because the setting above {} is not a mapping", key, name);
    node->kind = YamlNode::Kind::map;
    node->line = kOverrideLine;
    node = &node->at(name);
  }
  *node = value.empty() || value == "None" ? YamlNode() : settings::parse_yaml(value, "the override " + key);
  mark_as_override(*node);
}

std::vector<YamlNode> list_of(const Section& section, const char* key) {
  std::vector<YamlNode> items = section.items(key);
  if ((section.has(key) && items.empty()) || std::ranges::count(items, "", &YamlNode::text) > 0)
    section.fail(fmt::format("{} must be a name or a non-empty list of names", key), section.node(key));
  return items;
}

std::vector<std::string> paths_of(const Section& section, const char* key) {
  std::vector<std::string> paths;
  for (const YamlNode& item : list_of(section, key)) {
    paths.push_back(resolve_path(section, item));
    bool is_plain =
        item.text.find_first_of("*?[{") == std::string::npos && item.text.find("://") == std::string::npos;
    std::error_code error;
    if (!is_plain || fs::exists(paths.back(), error)) continue;
    if (error) section.fail(fmt::format("{}: cannot read {}: {}", key, paths.back(), error.message()), item);
    section.fail(fmt::format("{}: {} does not exist", key, paths.back()), item);
  }
  return paths;
}

std::string path_of(const Section& section, const char* key) {
  std::vector<std::string> paths = paths_of(section, key);
  if (paths.size() > 1)
    section.fail(fmt::format("{} must be one path, got {}", key, paths.size()), section.node(key));
  return paths.front();
}

// The names are in the order of the enumerators.
template <class Enum>
Enum enum_of(const Section& section, const char* key, Enum otherwise,
             std::initializer_list<const char*> names) {
  if (!section.has(key)) return otherwise;
  return static_cast<Enum>(std::ranges::find(names, section.choice(key, names)) - names.begin());
}

template <class Integer>
void read_count(const Section& section, const char* key, Integer& to, std::int64_t min,
                std::int64_t max = INT32_MAX) {
  to = static_cast<Integer>(section.integer(key, static_cast<std::int64_t>(to), min, max));
}

std::optional<std::chrono::milliseconds> duration_of(const Section& section, const char* key) {
  constexpr double kYear = 365 * 24 * 3600;
  if (!section.has(key)) return std::nullopt;
  if (section.seconds(key) > kYear)
    section.fail(fmt::format("{} must be at most a year, got {}", key, section.text(key)), section.node(key));
  return std::chrono::milliseconds(std::llround(1000 * section.seconds(key)));
}

std::vector<std::string> files_of_mix(const Section& data) {
  Section mix = data.section("mix", "mix");
  std::vector<std::string> files;
  for (const YamlNode& input : mix.node("inputs").items)
    std::ranges::copy(paths_of({input, data.file(), "an input of mix"}, "input"), std::back_inserter(files));
  if (files.empty()) mix.fail("inputs must be a list of mappings with the key input");
  return files;
}

DataConfig read_data(const Section& section) {
  std::vector<const char*> keys = {
      "files",   "format", "field", "max_length", "chat_template", "validation_files", "validation_fraction",
      "prepared"};
  keys.insert(keys.end(), data::kSourceKeys.begin(), data::kSourceKeys.end());
  keys.insert(keys.end(), data::kTokenizeKeys.begin(), data::kTokenizeKeys.end());
  section.expect(keys);
  DataConfig data{paths_of(section, "files"), paths_of(section, "validation_files"),
                  section.text("prepared")};
  if (section.has("mix") && section.has("files"))
    section.fail("set either files or mix", section.node("mix"));
  if (section.has("mix")) data.files = files_of_mix(section);
  for (const auto& [key, value] : section.all().pairs) {
    if (!data.prepared.empty() && key.text != "prepared" && value.kind != YamlNode::Kind::null)
      section.fail(
          fmt::format("{} cannot be combined with prepared, whose rows are already tokenized", key.text),
          key);
  }
  data.format = enum_of(section, "format", data.format, {"auto", "chat", "completion", "text"});
  data.field = section.text("field");
  read_count(section, "max_length", data.max_length, 2, 1 << 24);
  data.validation_fraction = section.number("validation_fraction");
  data.max_dropped_fraction = section.number("max_dropped_fraction", data.max_dropped_fraction);
  data.chat_template = section.text("chat_template");
  if (!data.chat_template.empty() && data.chat_template.find('{') == std::string::npos)
    data.chat_template = read_text_file(path_of(section, "chat_template"));
  data.pipeline = std::make_shared<const detail::PipelineKeys>(read_pipeline_keys(section, data));
  data.packing = data.pipeline->tokenize.options.packing;
  data.loss_on_all_tokens = data.pipeline->tokenize.options.loss_on_all_tokens;
  return data;
}

LoraConfig read_lora(const Section& section) {
  section.expect({"rank", "alpha", "dropout", "targets", "train_tokens", "adapter", "merge"});
  LoraConfig lora = section.has("adapter") ? read_adapter(path_of(section, "adapter")).lora : LoraConfig();
  read_count(section, "rank", lora.rank, 1, 4096);
  if (section.has("alpha")) lora.alpha = section.number("alpha");
  lora.dropout = section.number("dropout", lora.dropout);
  if (section.has("targets")) lora.targets.clear();
  for (const YamlNode& target : list_of(section, "targets")) lora.targets.push_back(target.text);
  lora.trains_untrained_tokens = section.node("train_tokens").text == "auto";
  if (!lora.trains_untrained_tokens)
    for (const YamlNode& token : list_of(section, "train_tokens")) lora.train_tokens.push_back(token.text);
  if (section.has("adapter")) lora.adapter = path_of(section, "adapter");
  lora.merges = section.boolean("merge", true);
  return lora;
}

std::vector<train::ParameterGroup> read_parameter_groups(const Section& optimizer) {
  const YamlNode& list = optimizer.node("parameter_groups");
  if (list.kind != YamlNode::Kind::list)
    optimizer.fail("parameter_groups must be a list of mappings with patterns", list);
  std::vector<train::ParameterGroup> groups;
  for (const YamlNode& node : list.items) {
    Section group(node, optimizer.file(), "a parameter group");
    group.expect({"patterns", "lr_scale", "weight_decay"});
    groups.push_back({group.texts("patterns"), group.number("lr_scale", 1), group.number("weight_decay")});
  }
  return groups;
}

OptimizerConfig read_optimizer(const Section& section) {
  section.expect({"lr", "weight_decay", "warmup_steps", "schedule", "beta1", "beta2", "epsilon",
                  "max_grad_norm", "scale_lr_from_batch", "name", "momentum", "warmup_ratio", "min_lr",
                  "parameter_groups"});
  OptimizerConfig optimizer{section.number("lr")};
  optimizer.weight_decay = section.number("weight_decay", optimizer.weight_decay);
  optimizer.beta1 = section.number("beta1", optimizer.beta1);
  optimizer.beta2 = section.number("beta2", optimizer.beta2);
  optimizer.epsilon = section.number("epsilon", optimizer.epsilon);
  optimizer.max_grad_norm = section.number("max_grad_norm", optimizer.max_grad_norm);
  read_count(section, "warmup_steps", optimizer.warmup_steps, 0);
  optimizer.schedule = enum_of(section, "schedule", optimizer.schedule, {"constant", "linear", "cosine"});
  optimizer.name = enum_of(section, "name", optimizer.name, {"adamw", "sgd"});
  if (section.has("momentum") && optimizer.name != train::Settings::Optimizer::sgd)
    section.fail("momentum requires \"name: sgd\"", section.node("momentum"));
  optimizer.momentum = section.number("momentum", optimizer.momentum);
  optimizer.warmup_ratio = section.number("warmup_ratio", 0);
  optimizer.min_lr = section.number("min_lr", 0);
  read_count(section, "scale_lr_from_batch", optimizer.scale_lr_from_batch, 1);
  if (section.has("parameter_groups")) optimizer.parameter_groups = read_parameter_groups(section);
  return optimizer;
}

void read_layout(const Section& section, ParallelConfig& parallel) {
  constexpr std::int64_t kMaxSize = 65536;
  train::ParallelLayout& layout = parallel.layout;
  read_count(section, "zero", parallel.zero, 0, 3);
  read_count(section, "tensor", layout.tensor, 1, kMaxSize);
  read_count(section, "pipeline", layout.pipeline, 1, kMaxSize);
  read_count(section, "stages_per_rank", layout.stages_per_rank, 1, 4096);
  read_count(section, "expert", layout.expert, 1, kMaxSize);
  std::string context = section.text("context", "1");
  layout.flexible_context = context == "flexible";
  if (!layout.flexible_context && context.find_first_not_of("0123456789") != std::string::npos)
    section.fail(fmt::format("context must be a number of ranks or \"flexible\", got \"{}\"", context),
                 section.node("context"));
  if (!layout.flexible_context) read_count(section, "context", layout.context, 1, kMaxSize);
  parallel.attention = enum_of(section, "attention", parallel.attention, {"ulysses", "ring"});
  if (section.has("tokens_per_rank")) read_count(section, "tokens_per_rank", parallel.tokens_per_rank, 1);
  for (const YamlNode& item : list_of(section, "layers_per_stage")) {
    settings::Value count = settings::to_value(item);
    if (!std::holds_alternative<std::int64_t>(count) || std::get<std::int64_t>(count) < 0 ||
        std::get<std::int64_t>(count) > kMaxSize)
      section.fail(fmt::format("layers_per_stage must be a list of integers >= 0, got \"{}\"", item.text),
                   item);
    parallel.layers_per_stage.push_back(std::get<std::int64_t>(count));
  }
}

ParallelConfig read_parallel(const Section& section) {
  section.expect({"ranks", "zero", "tensor", "pipeline", "stages_per_rank", "layers_per_stage", "context",
                  "attention", "tokens_per_rank", "expert", "auto", "ranks_per_node", "cluster", "cpus",
                  "gpus", "max_ranks", "hybrid_sharding", "spread", "bucket_size"});
  ParallelConfig parallel{.cpus = section.number("cpus"), .gpus = section.number("gpus")};
  parallel.is_automatic = section.boolean("auto", false);
  if (section.has("cluster")) parallel.cluster_file = path_of(section, "cluster");
  read_count(section, "ranks", parallel.ranks, 1, 65536);
  read_count(section, "max_ranks", parallel.max_ranks, 1, 65536);
  parallel.has_default_ranks = !section.has("ranks") && !section.has("max_ranks");
  if (section.has("hybrid_sharding")) parallel.hybrid_sharding = 0;
  if (parallel.hybrid_sharding && section.text("hybrid_sharding") != "node")
    read_count(section, "hybrid_sharding", *parallel.hybrid_sharding, 1, 65536);
  parallel.spreads = section.boolean("spread", false);
  if (section.has("bucket_size"))
    parallel.bucket_size = static_cast<std::uint64_t>(section.bytes("bucket_size"));
  read_layout(section, parallel);
  if (section.has("ranks_per_node") && !parallel.is_automatic)
    section.fail("ranks_per_node requires auto", section.node("ranks_per_node"));
  if (!parallel.is_automatic) return parallel;
  if (section.has("ranks_per_node")) read_count(section, "ranks_per_node", parallel.ranks_per_node, 1, 65536);
  if (!section.has("ranks")) parallel.ranks = 0;
  for (const char* key : {"zero", "tensor", "pipeline", "stages_per_rank", "layers_per_stage", "context",
                          "attention", "tokens_per_rank", "expert"}) {
    if (section.has(key))
      section.fail(fmt::format("{} cannot be combined with auto, which chooses it", key), section.node(key));
  }
  return parallel;
}

// "parallel: auto" is short for "parallel: {auto: true}", to which overrides can add keys.
void expand_automatic_layout(YamlNode& tree) {
  const YamlNode* given = tree.find("parallel");
  if (given == nullptr || given->kind != YamlNode::Kind::scalar || given->text != "auto") return;
  YamlNode& node = tree.at("parallel");
  node.kind = YamlNode::Kind::map;
  node.at("auto").kind = YamlNode::Kind::scalar;
  node.at("auto").text = "true";
}

train::LocalSgd read_local_sgd(const Section& section) {
  section.expect({"exchange_dir", "site", "sites", "every", "timeout"});
  train::LocalSgd options;
  if (!section.has("site")) section.fail("local_sgd.site is required: the index of this site, from 0");
  if (!section.text("exchange_dir").empty())
    options.exchange_dir = resolve_path(section, section.node("exchange_dir"));
  read_count(section, "site", options.site, 0);
  read_count(section, "sites", options.sites, 2, 64);
  read_count(section, "every", options.every, 1);
  if (section.has("timeout"))
    options.timeout_ms = static_cast<std::int64_t>(1000 * section.seconds("timeout"));
  return options;
}

// A pipeline needs several micro-batches to keep its stages busy.
std::uint32_t default_micro_batches(const Config& config) {
  const ParallelConfig& parallel = config.parallel;
  std::uint32_t pipeline = parallel.layout.pipeline;
  if (pipeline == 1 || !train::find_layout_problem(parallel.layout, parallel.ranks).empty()) return 1;
  return std::clamp(config.batch_size / parallel.layout.data_size(parallel.ranks), 1U, 4 * pipeline);
}

void read_locations(const Section& top, Config& config) {
  config.model = top.text("model");
  if (!config.model.empty()) {
    fs::path path = resolve_path(top, top.node("model"));
    std::error_code unreadable;
    if (fs::is_regular_file(path, unreadable) && config.model.find('/') != std::string::npos)
      top.fail(fmt::format("model must be a directory, got the file {}", path.string()), top.node("model"));
    if (fs::is_directory(path, unreadable) || config.model.find_first_of("./~") == 0) config.model = path;
  }
  config.revision = top.text("revision");
  if (!top.text("output").empty()) config.output = resolve_path(top, top.node("output"));
  const char* trial = std::getenv("TROUPE_TRIAL_DIR");
  if (trial != nullptr && top.node("output").line != kOverrideLine) config.output.clear();
  if (trial != nullptr && config.output.empty()) config.output = trial;
  // A sweep would read the event file in addition to the reports, and it writes event files of its own.
  config.writes_tensorboard = top.boolean("tensorboard", trial == nullptr);
  config.checkpoint_dir = top.text("checkpoint_dir");
  if (top.has("checkpoint_dir") && config.checkpoint_dir.empty())
    top.fail("checkpoint_dir must be a path or s3://BUCKET/PREFIX, got an empty value",
             top.node("checkpoint_dir"));
  config.code_directory = fs::absolute(top.file()).parent_path();
}

// A run cannot change its precision, so one that has begun in f32 stays with it.
Precision default_precision(const Config& config, bool has_gpus) {
  if (config.parallel.gpus.value_or(has_gpus ? 1 : 0) == 0) return Precision::f32;
  try {
    return read_json_object(std::filesystem::path(config.output) / "run.json")["fixed"]["precision"] == "f32"
               ? Precision::f32
               : Precision::bf16;
  } catch (const std::exception&) {
    return Precision::bf16;  // There is no run. A damaged one is reported when it is resumed.
  }
}

double read_epochs(const Section& top) {
  double epochs = top.number("epochs", 0);
  if (top.has("epochs") && !(epochs > 0 && epochs <= 1e6))
    top.fail(fmt::format("epochs must be > 0 and at most 1000000, got {}", epochs), top.node("epochs"));
  return epochs;
}

void read_recovery(const Section& top, Config& config) {
  if (top.text("checkpoint_every").find_first_of("smhd") != std::string::npos)
    config.checkpoint_interval = duration_of(top, "checkpoint_every");
  else
    read_count(top, "checkpoint_every", config.checkpoint_every, 1);
  read_count(top, "peer_checkpoint_every", config.peer_checkpoint_every, 1);
  read_count(top, "keep_checkpoints", config.keep_checkpoints, 1);
  config.rollback_on_loss_spike = top.number("rollback_on_loss_spike", 0);
  config.step_timeout = duration_of(top, "step_timeout");
  config.replace_straggler_after = duration_of(top, "replace_straggler_after");
  config.stall_alert_after = duration_of(top, "stall_alert_after");
}

Config read_settings(const Section& top, bool has_gpus = false) {
  top.expect({"model",
              "revision",
              "initialize",
              "data",
              "lora",
              "optimizer",
              "batch_size",
              "gradient_accumulation",
              "steps",
              "epochs",
              "seed",
              "precision",
              "activation_checkpointing",
              "parallel",
              "evaluate_every",
              "checkpoint_every",
              "keep_checkpoints",
              "peak_tflops",
              "output",
              "router_aux_loss_coef",
              "local_sgd",
              "require_topology",
              "prefer_topology",
              "topology_wait",
              "peer_checkpoint_every",
              "add_tokens",
              "result",
              "samples",
              "checkpoint_dir",
              "drop_last",
              "tensorboard",
              "rollback_on_loss_spike",
              "step_timeout",
              "replace_straggler_after",
              "stall_alert_after",
              "log_every"});
  Config config;
  read_locations(top, config);
  config.starts_from_random_weights = top.choice("initialize", {"pretrained", "random"}) == "random";
  if (top.has("data")) config.data = read_data(top.section("data", "data"));
  if (top.has("lora")) config.lora = read_lora(top.section("lora", "lora"));
  if (top.has("optimizer")) config.optimizer = read_optimizer(top.section("optimizer", "optimizer"));
  config.parallel.has_default_ranks = true;
  if (top.has("parallel")) config.parallel = read_parallel(top.section("parallel", "parallel"));
  read_count(top, "batch_size", config.batch_size, 1);
  config.gradient_accumulation = default_micro_batches(config);
  read_count(top, "gradient_accumulation", config.gradient_accumulation, 1);
  read_count(top, "steps", config.steps, 1);
  config.epochs = read_epochs(top);
  read_count(top, "seed", config.seed, 0, INT64_MAX);
  read_count(top, "evaluate_every", config.evaluate_every, 1);
  read_count(top, "log_every", config.log_every, 1);
  config.drops_last = top.boolean("drop_last", false);
  read_recovery(top, config);
  config.topology = {top.text("require_topology"), top.text("prefer_topology")};
  if (top.has("require_topology") && config.topology.required.empty())
    top.fail("require_topology must be a level, such as rack, got an empty value",
             top.node("require_topology"));
  if (top.has("topology_wait"))
    config.topology.wait_ms = static_cast<std::int64_t>(1000 * top.seconds("topology_wait"));
  config.precision = enum_of(top, "precision", default_precision(config, has_gpus), {"f32", "bf16", "fp16"});
  config.activation_checkpointing = top.boolean("activation_checkpointing", false);
  config.peak_tflops = top.number("peak_tflops", 0);
  config.router_aux_loss_coef = top.number("router_aux_loss_coef", 0);
  if (top.has("local_sgd")) config.local_sgd = read_local_sgd(top.section("local_sgd", "local_sgd"));
  for (const YamlNode& token : list_of(top, "add_tokens")) config.add_tokens.push_back(token.text);
  config.exports_best = top.choice("result", {"last", "best"}) == "best";
  read_count(top, "samples", config.samples, 0, 100);
  return config;
}

// Returns the value of a key such as "optimizer.lr", or the innermost mapping that should have it.
const YamlNode& node_of_key(const YamlNode& tree, const std::string& key) {
  const YamlNode* node = &tree;
  std::istringstream names(key);
  for (std::string name; std::getline(names, name, '.') && node->find(name) != nullptr;)
    node = node->find(name);
  return *node;
}

YamlNode read_tree(const std::string& file, const std::vector<std::string>& overrides) {
  YamlNode tree = settings::parse_yaml(read_text_file(file), file);
  Section as_written(tree, file, "the training file");
  expand_automatic_layout(tree);
  for (const std::string& word : overrides) {
    apply_override(tree, word);
    expand_automatic_layout(tree);
  }
  return tree;
}

Config read_without_inputs(YamlNode tree, const std::string& file, bool has_gpus = false) {
  for (const char* key : {"files", "mix", "validation_files", "chat_template", "prepared"}) {
    if (tree.at("data").find(key) != nullptr) tree.at("data").at(key) = {};
  }
  tree.at("local_sgd") = {};
  Section top(tree, file, "the training file");
  Config config = read_settings(top, has_gpus);
  Config completed = config;
  completed.data.files = {file};
  completed.output = file;
  if (config.steps == 0 && config.epochs == 0) completed.epochs = 1;
  // A plan may be for another number of ranks or another layout than these two allow.
  completed.parallel.max_ranks = 0;
  completed.parallel.hybrid_sharding.reset();
  if (auto problem = find_problem(completed)) top.fail(problem->message, node_of_key(tree, problem->key));
  return config;
}

}  // namespace

Config read_config(const std::string& file, const std::vector<std::string>& overrides, bool has_gpus) {
  YamlNode tree = read_tree(file, overrides);
  resolve_paths(tree, file);
  Section top(tree, file, "the training file");
  Config config = read_settings(top, has_gpus);
  if (auto problem = find_problem(config)) top.fail(problem->message, node_of_key(tree, problem->key));
  return config;
}

Config read_config_for_planning(const std::string& file, const std::vector<std::string>& overrides,
                                bool has_gpus) {
  return read_without_inputs(read_tree(file, overrides), file, has_gpus);
}

Config read_recorded_settings(const Json& recorded, const std::string& file) {
  if (!recorded.is_object()) throw_invalid(file + " has no settings");
  Json settings = recorded;
  if (settings["lora"].is_object()) settings["lora"].erase("adapter");  // The other keys have its values.
  return read_without_inputs(settings::parse_yaml(settings.dump(), file), file);
}

}  // namespace troupe::finetune
