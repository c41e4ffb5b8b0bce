// Reads a training file (docs/reference/training-file.md).
#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <sstream>

#include "actors/finetune/config.h"
#include "actors/finetune/file_paths.h"
#include "actors/finetune/io/files.h"
#include "actors/finetune/model/adapter.h"
#include "actors/support/checked.h"
#include "actors/support/settings/section.h"
#include "core/blobs/hash.h"
#include "core/config/home.h"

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

std::vector<std::string> files_of_mix(const Section& data) {
  Section mix = data.section("mix", "mix");
  std::vector<std::string> files;
  for (const YamlNode& input : mix.node("inputs").items)
    std::ranges::copy(paths_of({input, data.file(), "an input of mix"}, "input"), std::back_inserter(files));
  if (files.empty()) mix.fail("inputs must be a list of mappings with the key input");
  return files;
}

DataConfig read_data(const Section& section) {
  section.expect(with_further_keys("data", {"files", "format", "field", "max_length", "chat_template",
                                            "validation_files", "validation_fraction", "prepared"}));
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
  const data::TokenizeOptions tokenize = data::read_tokenize_keys(section).options;
  data.packing = tokenize.packing;
  data.loss_on_all_tokens = tokenize.loss_on_all_tokens;
  data.validation_fraction = section.number("validation_fraction");
  data.max_dropped_fraction = section.number("max_dropped_fraction", data.max_dropped_fraction);
  data.chat_template = section.text("chat_template");
  if (!data.chat_template.empty() && data.chat_template.find('{') == std::string::npos)
    data.chat_template = read_text_file(path_of(section, "chat_template"));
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
  return lora;
}

RunOptions read_options(const Section& top) {
  RunOptions options;
  for (const YamlNode& token : list_of(top, "add_tokens")) options.add_tokens.push_back(token.text);
  options.exports_best = top.choice("result", {"last", "best"}) == "best";
  read_count(top, "samples", options.samples, 0, 100);
  if (!top.has("lora")) return options;
  Section lora = top.section("lora", "lora");
  options.trains_untrained_tokens = lora.node("train_tokens").text == "auto";
  if (!options.trains_untrained_tokens)
    for (const YamlNode& token : list_of(lora, "train_tokens")) options.train_tokens.push_back(token.text);
  if (lora.has("adapter")) options.adapter = path_of(lora, "adapter");
  options.merges = lora.boolean("merge", true);
  return options;
}

OptimizerConfig read_optimizer(const Section& section) {
  section.expect(with_further_keys("optimizer", {"lr", "weight_decay", "warmup_steps", "schedule", "beta1",
                                                 "beta2", "epsilon", "max_grad_norm"}));
  OptimizerConfig optimizer{section.number("lr")};
  optimizer.weight_decay = section.number("weight_decay", optimizer.weight_decay);
  optimizer.beta1 = section.number("beta1", optimizer.beta1);
  optimizer.beta2 = section.number("beta2", optimizer.beta2);
  optimizer.epsilon = section.number("epsilon", optimizer.epsilon);
  optimizer.max_grad_norm = section.number("max_grad_norm", optimizer.max_grad_norm);
  read_count(section, "warmup_steps", optimizer.warmup_steps, 0);
  optimizer.schedule = enum_of(section, "schedule", optimizer.schedule, {"constant", "linear", "cosine"});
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
  section.expect(with_further_keys(
      "parallel",
      {"ranks", "zero", "tensor", "pipeline", "stages_per_rank", "layers_per_stage", "context", "attention",
       "tokens_per_rank", "expert", "auto", "ranks_per_node", "cluster", "cpus", "gpus"}));
  ParallelConfig parallel{.cpus = section.number("cpus"), .gpus = section.number("gpus")};
  parallel.is_automatic = section.boolean("auto", false);
  if (section.has("cluster")) parallel.cluster_file = path_of(section, "cluster");
  read_count(section, "ranks", parallel.ranks, 1, 65536);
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

std::uint64_t read_epochs(const Section& top) {
  double epochs = top.number("epochs", 0);
  if (top.has("epochs") && !(epochs > 0 && epochs <= 1e6))
    top.fail(fmt::format("epochs must be > 0 and at most 1000000, got {}", epochs), top.node("epochs"));
  return static_cast<std::uint64_t>(std::ceil(epochs));
}

Config read_settings(const Section& top, bool has_gpus = false) {
  top.expect(with_further_keys("", {"model",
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
                                    "samples"}));
  Config config;
  read_locations(top, config);
  config.starts_from_random_weights = top.choice("initialize", {"pretrained", "random"}) == "random";
  if (top.has("data")) config.data = read_data(top.section("data", "data"));
  if (top.has("lora")) config.lora = read_lora(top.section("lora", "lora"));
  if (top.has("optimizer")) config.optimizer = read_optimizer(top.section("optimizer", "optimizer"));
  if (top.has("parallel")) config.parallel = read_parallel(top.section("parallel", "parallel"));
  read_count(top, "batch_size", config.batch_size, 1);
  config.gradient_accumulation = default_micro_batches(config);
  read_count(top, "gradient_accumulation", config.gradient_accumulation, 1);
  read_count(top, "steps", config.steps, 1);
  config.epochs = read_epochs(top);
  read_count(top, "seed", config.seed, 0, INT64_MAX);
  read_count(top, "evaluate_every", config.evaluate_every, 1);
  if (!has_checkpoint_duration(top)) read_count(top, "checkpoint_every", config.checkpoint_every, 1);
  read_count(top, "peer_checkpoint_every", config.peer_checkpoint_every, 1);
  config.topology = {top.text("require_topology"), top.text("prefer_topology")};
  if (top.has("require_topology") && config.topology.required.empty())
    top.fail("require_topology must be a level, such as rack, got an empty value",
             top.node("require_topology"));
  if (top.has("topology_wait"))
    config.topology.wait_ms = static_cast<std::int64_t>(1000 * top.seconds("topology_wait"));
  read_count(top, "keep_checkpoints", config.keep_checkpoints, 1);
  config.precision = enum_of(top, "precision", default_precision(config, has_gpus), {"f32", "bf16", "fp16"});
  config.activation_checkpointing = top.boolean("activation_checkpointing", false);
  config.peak_tflops = top.number("peak_tflops", 0);
  config.router_aux_loss_coef = top.number("router_aux_loss_coef", 0);
  if (top.has("local_sgd")) config.local_sgd = read_local_sgd(top.section("local_sgd", "local_sgd"));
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

void move_output_to_bucket(const Section& top, Config& config, FurtherSettings& further) {
  if (top.has("checkpoint_dir"))
    top.fail("checkpoint_dir cannot be combined with an output in S3, which has the checkpoints",
             top.node("checkpoint_dir"));
  further.output_url = config.output.substr(0, config.output.find_last_not_of('/') + 1);
  further.written["output"] = further.output_url;
  further.checkpoint_dir = further.output_url + "/checkpoints";
  config.output = fs::path(checked(home())) / "runs" / hash_of(further.output_url).substr(0, 16);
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
  if (config.epochs == 0) completed.steps = 1;
  if (auto problem = find_problem(completed)) top.fail(problem->message, node_of_key(tree, problem->key));
  return config;
}

}  // namespace

Config read_config(const std::string& file, const std::vector<std::string>& overrides) {
  return read_config_for_cluster(file, overrides, false);
}

Config read_config_for_cluster(const std::string& file, const std::vector<std::string>& overrides,
                               bool has_gpus) {
  auto [config, options] = read_training_file(file, overrides, has_gpus);
  if (options != RunOptions())
    throw_invalid("{}: a Config cannot hold the settings {}; use read_training_file()", file,
                  describe_options(options).dump());
  return config;
}

TrainingFile read_training_file(const std::string& file, const std::vector<std::string>& overrides,
                                bool has_gpus) {
  auto [config, options, further] = read_whole_file(file, overrides, has_gpus);
  if (!further.written.empty())
    throw_invalid("{}: a TrainingFile cannot hold the settings {}; use run_file()", file,
                  further.written.dump());
  return {config, options};
}

WholeFile read_whole_file(const std::string& file, const std::vector<std::string>& overrides, bool has_gpus) {
  YamlNode tree = read_tree(file, overrides);
  resolve_further_paths(tree, file);
  Section top(tree, file, "the training file");
  Config config = read_settings(top, has_gpus);
  Config local = config;
  if (config.output.starts_with("s3://")) local.output = file;
  if (auto problem = find_problem(local)) top.fail(problem->message, node_of_key(tree, problem->key));
  FurtherSettings further = read_further_settings(top, config);
  if (config.output.starts_with("s3://")) move_output_to_bucket(top, config, further);
  // A sweep would read the event file in addition to the reports, and it writes event files of its own.
  if (std::getenv("TROUPE_TRIAL_DIR") != nullptr && !top.has("tensorboard"))
    further.writes_tensorboard = false;
  return {config, read_options(top), further};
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
