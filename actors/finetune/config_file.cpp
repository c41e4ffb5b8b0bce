// Reads a training file (docs/reference/training-file.md).
#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>
#include <sstream>

#include "actors/finetune/config.h"
#include "actors/support/settings/section.h"

namespace troupe::finetune {
namespace {

namespace fs = std::filesystem;
using settings::Section;
using settings::YamlNode;

// The values of overrides have this line, by which their paths and their errors are recognized.
constexpr int kOverrideLine = 0;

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
    reject_input(
        fmt::format("an override must have the form KEY=VALUE, as in optimizer.lr=1e-4, got \"{}\"", word));
  std::string key = word.substr(begin, equals - begin);
  std::string value = word.substr(equals + 1);
  YamlNode* node = &tree;
  std::istringstream names(key);
  for (std::string name; std::getline(names, name, '.');) {
    if (node->kind != YamlNode::Kind::map && node->kind != YamlNode::Kind::null)
      reject_input(
          fmt::format("cannot override {}, because the setting above {} is not a mapping", key, name));
    node->kind = YamlNode::Kind::map;
    node->line = kOverrideLine;
    node = &node->at(name);
  }
  *node = value.empty() || value == "None" ? YamlNode() : settings::parse_yaml(value, "the override " + key);
  mark_as_override(*node);
}

fs::path resolve_path(const Section& section, const YamlNode& node) {
  if (node.text.find("://") != std::string::npos) return node.text;
  if (const char* home = std::getenv("HOME"); home != nullptr && node.text.starts_with("~/"))
    return home + node.text.substr(1);
  fs::path base =
      node.line == kOverrideLine ? fs::current_path() : fs::absolute(section.file()).parent_path();
  return (base / node.text).lexically_normal();
}

std::vector<YamlNode> list_of(const Section& section, const char* key) {
  if (!section.has(key)) return {};
  const YamlNode& node = section.node(key);
  std::vector<YamlNode> items = node.kind == YamlNode::Kind::list ? node.items : std::vector{node};
  auto is_text = [](const YamlNode& item) {
    return item.kind == YamlNode::Kind::scalar && !item.text.empty();
  };
  if (items.empty() || !std::ranges::all_of(items, is_text))
    section.fail(fmt::format("{} must be a name or a non-empty list of names", key), node);
  return items;
}

std::vector<std::string> paths_of(const Section& section, const char* key) {
  std::vector<std::string> paths;
  for (const YamlNode& item : list_of(section, key)) {
    paths.push_back(resolve_path(section, item));
    bool is_plain =
        item.text.find_first_of("*?[{") == std::string::npos && item.text.find("://") == std::string::npos;
    if (is_plain && !fs::exists(paths.back()))
      section.fail(fmt::format("{}: {} does not exist", key, paths.back()), item);
  }
  return paths;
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

DataConfig read_data(const Section& section) {
  section.expect({"files", "format", "field", "max_length", "packing", "loss", "chat_template",
                  "validation_files", "validation_fraction", "max_dropped_fraction", "prepared"});
  DataConfig data{paths_of(section, "files"), paths_of(section, "validation_files"),
                  section.text("prepared")};
  for (const auto& [key, value] : section.all().pairs) {
    if (!data.prepared.empty() && key.text != "prepared" && value.kind != YamlNode::Kind::null)
      section.fail(
          fmt::format("{} cannot be combined with prepared, whose rows are already tokenized", key.text),
          key);
  }
  data.format = enum_of(section, "format", data.format, {"auto", "chat", "completion", "text"});
  data.field = section.text("field");
  read_count(section, "max_length", data.max_length, 2, 1 << 24);
  data.packing = enum_of(section, "packing", data.packing, {"none", "best_fit", "concatenate"});
  data.loss_on_all_tokens = section.choice("loss", {"assistant", "all"}) == "all";
  data.validation_fraction = section.number("validation_fraction");
  data.max_dropped_fraction = section.number("max_dropped_fraction", data.max_dropped_fraction);
  data.chat_template = section.text("chat_template");
  if (!data.chat_template.empty() && data.chat_template.find('{') == std::string::npos)
    data.chat_template = read_text_file(paths_of(section, "chat_template").front());
  return data;
}

LoraConfig read_lora(const Section& section) {
  section.expect({"rank", "alpha", "dropout", "targets"});
  LoraConfig lora;
  read_count(section, "rank", lora.rank, 1, 4096);
  lora.alpha = section.number("alpha");
  lora.dropout = section.number("dropout", 0);
  for (const YamlNode& target : list_of(section, "targets")) lora.targets.push_back(target.text);
  return lora;
}

OptimizerConfig read_optimizer(const Section& section) {
  section.expect(
      {"lr", "weight_decay", "warmup_steps", "schedule", "beta1", "beta2", "epsilon", "max_grad_norm"});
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

ParallelConfig read_parallel(const Section& section) {
  section.expect({"ranks", "zero", "cpus", "gpus"});
  ParallelConfig parallel{.cpus = section.number("cpus"), .gpus = section.number("gpus")};
  read_count(section, "ranks", parallel.ranks, 1, 65536);
  read_count(section, "zero", parallel.zero, 0, 3);
  return parallel;
}

void read_locations(const Section& top, Config& config) {
  config.model = top.text("model");
  if (!config.model.empty()) {
    fs::path path = resolve_path(top, top.node("model"));
    if (fs::is_directory(path) || config.model.find_first_of("./~") == 0) config.model = path;
  }
  config.revision = top.text("revision");
  if (!top.text("output").empty()) config.output = resolve_path(top, top.node("output"));
  const char* trial = std::getenv("TROUPE_TRIAL_DIR");
  if (trial != nullptr && top.node("output").line != kOverrideLine) config.output.clear();
  if (trial != nullptr && config.output.empty()) config.output = trial;
  config.code_directory = fs::absolute(top.file()).parent_path();
}

Config read_settings(const Section& top) {
  top.expect({"model", "revision", "initialize", "data", "lora", "optimizer", "batch_size",
              "gradient_accumulation", "steps", "epochs", "seed", "precision", "activation_checkpointing",
              "parallel", "evaluate_every", "checkpoint_every", "keep_checkpoints", "peak_tflops", "output"});
  Config config;
  read_locations(top, config);
  config.starts_from_random_weights = top.choice("initialize", {"pretrained", "random"}) == "random";
  if (top.has("data")) config.data = read_data(top.section("data", "data"));
  if (top.has("lora")) config.lora = read_lora(top.section("lora", "lora"));
  if (top.has("optimizer")) config.optimizer = read_optimizer(top.section("optimizer", "optimizer"));
  if (top.has("parallel")) config.parallel = read_parallel(top.section("parallel", "parallel"));
  read_count(top, "batch_size", config.batch_size, 1);
  read_count(top, "gradient_accumulation", config.gradient_accumulation, 1);
  read_count(top, "steps", config.steps, 1);
  read_count(top, "epochs", config.epochs, 1, 1'000'000);
  read_count(top, "seed", config.seed, 0, INT64_MAX);
  read_count(top, "evaluate_every", config.evaluate_every, 1);
  read_count(top, "checkpoint_every", config.checkpoint_every, 1);
  read_count(top, "keep_checkpoints", config.keep_checkpoints, 1);
  config.precision = enum_of(top, "precision", config.precision, {"f32", "bf16"});
  config.activation_checkpointing = top.truth("activation_checkpointing", false);
  config.peak_tflops = top.number("peak_tflops", 0);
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

}  // namespace

Config read_config(const std::string& file, const std::vector<std::string>& overrides) {
  YamlNode tree = settings::parse_yaml(read_text_file(file), file);
  Section as_written(tree, file, "the training file");
  for (const std::string& word : overrides) apply_override(tree, word);
  Section top(tree, file, "the training file");
  Config config = read_settings(top);
  if (auto problem = find_problem(config)) top.fail(problem->message, node_of_key(tree, problem->key));
  return config;
}

}  // namespace troupe::finetune
