#include "actors/finetune/further_settings.h"

#include <fmt/core.h>

#include <cmath>

#include "actors/data/records/source_sections.h"
#include "actors/finetune/config.h"
#include "core/text/strings.h"

namespace troupe::finetune {
namespace {

// A key that the file has.
struct GivenKey {
  const settings::Section& section;
  const char* name;
  const Config& config;

  void require(bool is_valid, const std::string& rule) const {
    if (!is_valid) section.fail(fmt::format("{} {}", name, rule), section.node(name));
  }
  bool flag() const { return section.boolean(name, false); }
  std::uint32_t count(std::int64_t min) const {
    return static_cast<std::uint32_t>(section.integer(name, 0, min, 65536));
  }
  double number(double min, double max) const {
    double value = section.number(name, 0);
    require(value >= min && value <= max, fmt::format("must be from {} to {}, got {}", min, max, value));
    return value;
  }
  std::chrono::milliseconds time() const {
    constexpr double kYear = 365 * 24 * 3600;
    require(section.seconds(name) <= kYear, "must be at most a year, got " + section.text(name));
    return std::chrono::milliseconds(std::llround(1000 * section.seconds(name)));
  }
  void require_plain_data_parallelism() const {
    require(!config.parallel.is_automatic && !config.parallel.layout.divides_model(),
            "cannot be combined with auto, tensor, pipeline, context or expert");
  }
};

void read_max_ranks(const GivenKey& key, FurtherSettings& to) {
  key.require_plain_data_parallelism();
  key.require(key.config.topology.required.empty(), "cannot be combined with require_topology");
  to.max_ranks = key.count(key.config.parallel.ranks);
  std::uint32_t rows = key.config.batch_size / key.config.gradient_accumulation;
  key.require(
      to.max_ranks <= rows,
      fmt::format("must be at most batch_size / gradient_accumulation ({}), got {}", rows, to.max_ranks));
}

void read_hybrid_sharding(const GivenKey& key, FurtherSettings& to) {
  key.require_plain_data_parallelism();
  key.require(key.config.parallel.zero > 0, "requires zero from 1 to 3, got 0");
  std::uint32_t size = key.section.text(key.name) == "node" ? 0 : key.count(1);
  to.trainer.hybrid_sharding(size);
}

void read_parameter_groups(const GivenKey& key, FurtherSettings& to) {
  const settings::YamlNode& list = key.section.node(key.name);
  key.require(list.kind == settings::YamlNode::Kind::list, "must be a list of mappings with patterns");
  for (const settings::YamlNode& node : list.items) {
    settings::Section group(node, key.section.file(), "a parameter group");
    group.expect({"patterns", "lr_scale", "weight_decay"});
    to.trainer.parameter_group(
        {group.texts("patterns"), group.number("lr_scale", 1), group.number("weight_decay")});
  }
}

void read_optimizer_name(const GivenKey& key, FurtherSettings& to) {
  if (key.section.choice(key.name, {"adamw", "sgd"}) == "adamw") return;
  const OptimizerConfig& given = key.config.optimizer;
  const OptimizerConfig usual;
  key.require(given.beta1 == usual.beta1 && given.beta2 == usual.beta2 && given.epsilon == usual.epsilon,
              "must be adamw for beta1, beta2 and epsilon, got sgd");
  to.sgd_momentum = 0.9;
}

void read_momentum(const GivenKey& key, FurtherSettings& to) {
  key.require(to.sgd_momentum.has_value(), "requires \"name: sgd\"");
  to.sgd_momentum = key.number(0, 1);
}

void read_warmup_ratio(const GivenKey& key, FurtherSettings& to) {
  key.require(key.config.optimizer.warmup_steps == 0, "cannot be combined with warmup_steps");
  to.warmup_ratio = key.number(0, 1);
}

void read_min_lr(const GivenKey& key, FurtherSettings& to) {
  to.min_lr = key.number(0, peak_learning_rate(key.config));
  key.require(to.min_lr == 0 || key.config.optimizer.schedule != train::Schedule::constant,
              "requires the schedule linear or cosine, got constant");
}

void read_drop_last(const GivenKey& key, FurtherSettings& to) {
  to.drops_last = key.flag();
  key.require(!to.drops_last || key.config.epochs > 0,
              "requires epochs, because all batches are full with steps");
}

void read_checkpoint_dir(const GivenKey& key, FurtherSettings& to) {
  const std::string& place = to.checkpoint_dir = key.section.text(key.name);
  key.require(!place.empty() && (place.starts_with("s3://") || place.find("://") == std::string::npos),
              fmt::format("must be a path or s3://BUCKET/PREFIX, got \"{}\"", place));
}

void read_base_batch_size(const GivenKey& key, FurtherSettings& to) {
  to.lr_factor = key.config.batch_size / static_cast<double>(key.section.integer(key.name, 0, 1, INT32_MAX));
}

struct FurtherKey {
  const char* section;
  const char* name;
  void (*read)(const GivenKey& key, FurtherSettings& to);
};

// A row is all that the file needs for another option of Trainer: it is accepted, applied and recorded.
constexpr auto kFurtherKeys = std::to_array<FurtherKey>({
    {"", "checkpoint_dir", read_checkpoint_dir},
    {"", "drop_last", read_drop_last},
    {"", "tensorboard", [](auto& key, auto& to) { to.writes_tensorboard = key.flag(); }},
    {"", "rollback_on_loss_spike",
     [](auto& key, auto& to) { to.trainer.rollback_on_loss_spike(key.section.number(key.name, 0)); }},
    {"", "step_timeout", [](auto& key, auto& to) { to.trainer.step_timeout(key.time()); }},
    {"", "replace_straggler_after",
     [](auto& key, auto& to) { to.trainer.replace_straggler_after(key.time()); }},
    {"", "stall_alert_after", [](auto& key, auto& to) { to.trainer.stall_alert_after(key.time()); }},
    {"", "log_every",
     [](auto& key, auto& to) { to.trainer.log_every(key.section.integer(key.name, 0, 1, INT32_MAX)); }},
    {"optimizer", "scale_lr_from_batch", read_base_batch_size},
    {"optimizer", "name", read_optimizer_name},
    {"optimizer", "momentum", read_momentum},
    {"optimizer", "warmup_ratio", read_warmup_ratio},
    {"optimizer", "min_lr", read_min_lr},
    {"optimizer", "parameter_groups", read_parameter_groups},
    {"parallel", "max_ranks", read_max_ranks},
    {"parallel", "hybrid_sharding", read_hybrid_sharding},
    {"parallel", "spread",
     [](auto& key, auto& to) {
       if (key.flag()) to.trainer.spread();
     }},
    {"parallel", "bucket_size",
     [](auto& key, auto& to) {
       to.trainer.bucket_size(static_cast<std::uint64_t>(key.section.bytes(key.name)));
     }},
});

Json value_as_written(const settings::Section& section, const char* key) {
  Json value = Json::parse(settings::to_json(settings::to_value(section.node(key))), nullptr, false);
  if (value.is_discarded())
    section.fail(fmt::format("{} must have only finite numbers", key), section.node(key));
  return value;
}

void read_further_data(const settings::Section& section, const DataConfig& config, FurtherSettings& to) {
  to.tokenize = data::read_tokenize_keys(section);
  to.file = section.file();
  to.source = section.all();
  to.source.at("input") = section.node("files");
  for (const char* key : data::kSourceKeys)
    if (section.has(key) && std::string_view(key) != "max_dropped_fraction")
      to.written["data"][key] = value_as_written(section, key);
  if (section.has("read"))
    (void)data::read_input_keys(section.section("read", "read"), {});  // This checks it.
  if (section.has("validation")) {
    if (config.validation_fraction || !config.validation_files.empty())
      section.fail("validation cannot be combined with validation_fraction or validation_files",
                   section.node("validation"));
    to.validation = data::read_validation_keys(section);
  }
  for (const char* key : data::kTokenizeKeys) {
    bool is_in_config = text::is_one_of(key, {"packing", "loss"});
    if (!section.has(key) || is_in_config) continue;
    if (text::is_one_of(key, {"text", "messages", "prompt", "completion"}) &&
        config.format != DataFormat::automatic)
      section.fail(fmt::format("{} cannot be combined with format", key), section.node(key));
    to.written["data"][key] = value_as_written(section, key);
  }
  if (to.tokenize.is_last_turn_only) to.written["data"]["loss"] = "last_turn";
}

}  // namespace

std::vector<const char*> with_further_keys(std::string_view section, std::vector<const char*> keys) {
  if (section == "data") {
    keys.insert(keys.end(), data::kSourceKeys.begin(), data::kSourceKeys.end());
    keys.insert(keys.end(), data::kTokenizeKeys.begin(), data::kTokenizeKeys.end());
  }
  for (const FurtherKey& key : kFurtherKeys)
    if (section == key.section) keys.push_back(key.name);
  return keys;
}

bool has_fractional_epochs(const settings::Section& top) {
  return std::holds_alternative<double>(settings::to_value(top.node("epochs"))) &&
         top.number("epochs", 0) != std::floor(top.number("epochs", 0));
}

bool has_checkpoint_duration(const settings::Section& top) {
  return top.text("checkpoint_every").find_first_of("smhd") != std::string::npos;
}

FurtherSettings read_further_settings(const settings::Section& top, const Config& config) {
  FurtherSettings further;
  for (const FurtherKey& key : kFurtherKeys) {
    bool is_nested = *key.section != 0;
    if (is_nested && !top.has(key.section)) continue;
    settings::Section section = is_nested ? top.section(key.section, key.section) : top;
    if (!section.has(key.name)) continue;
    key.read({section, key.name, config}, further);
    (is_nested ? further.written[key.section] : further.written)[key.name] =
        value_as_written(section, key.name);
  }
  if (top.has("data")) read_further_data(top.section("data", "data"), config.data, further);
  if (has_fractional_epochs(top))
    further.written["epochs"] = further.fractional_epochs = top.number("epochs", 0);
  if (has_checkpoint_duration(top)) {
    further.trainer.checkpoint_every(GivenKey{top, "checkpoint_every", config}.time());
    further.written["checkpoint_every"] = top.text("checkpoint_every");
  }
  further.sets_ranks =
      further.max_ranks > 0 || (top.has("parallel") && top.section("parallel", "parallel").has("ranks"));
  return further;
}

}  // namespace troupe::finetune
