#include "actors/finetune/run/run_directory.h"

#include <fmt/format.h>

#include <array>
#include <ctime>

#include "actors/data/records/tokenize_setup.h"
#include "actors/finetune/config.h"
#include "actors/finetune/model/adapter.h"
#include "actors/finetune/run/reporter.h"
#include "actors/support/checked.h"
#include "actors/train/checkpoint/checkpoints.h"
#include "actors/train/report/announce.h"
#include "core/blobs/hash.h"
#include "core/text/local_time.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::finetune {
namespace {

namespace fs = std::filesystem;

constexpr int kStateVersion = 1;
constexpr std::array kProducts = {"result.json", "model", "adapter", "checkpoints", "metrics.jsonl"};
constexpr const char* kNextState = "run.next.json";
constexpr const char* kCopyOfState = "run/state";
constexpr const char* kEarlierCheckpoints = "checkpoints.previous";
constexpr const char* kHowToStartOver = "choose another output, or pass --overwrite to start over";
constexpr const char* kRowsOfEarlierRelease =
    "an earlier release began the run, so if the files are unchanged, the cause is that this release trains "
    "each turn of a conversation after the prompt that it has at inference, which gives other rows; finish "
    "the run with that release, ";

Json read_state(const fs::path& directory) {
  Json state = read_json_object(directory / "run.json");
  if (state["version"] != kStateVersion)
    throw_invalid("{}/run.json has the version {}, but this release reads version {}", directory.string(),
                  state["version"].dump(), kStateVersion);
  return state;
}

// Without the key, the run is from a release that held out 5% and evaluated the first of those records.
HoldOut recorded_hold_out(const Json& state) {
  if (state.contains("hold_out"))
    return {state["hold_out"].at("fraction"), state["hold_out"].at("is_truncated")};
  return {state.at("fixed").at("validation data").is_null() ? 0 : 0.05, true};
}

std::string recorded_revision(const Json& state, const std::string& model) {
  const Json& version = state.at("fixed").at("base model");
  bool is_on_hub = version.is_string() && model.find('/') != std::string::npos && !fs::exists(model);
  return is_on_hub && state.at("history").back().at("settings").at("model") == model
             ? version.get<std::string>()
             : "";
}

// Returns the values that a resume must not change.
Json fixed_settings(const ExportSource& source, const Datasets& datasets) {
  Json fixed = {{"base model", source.base.version},
                {"training data", datasets.train.digest},
                {"validation data", datasets.validation ? Json(datasets.validation->digest) : Json()}};
  fixed.update(describe_additions(source));
  Json settings = describe_config(source.config);
  settings["lora"] = describe_lora(source.config);
  for (const char* name : {"initialize", "lora", "precision", "seed"}) fixed[name] = settings.at(name);
  return fixed;
}

// Adds the stage that has trained the last step, and any earlier stages with their first steps.
void add_stages(const Json& history, Json& lineage) {
  for (const auto& [name, value] : history.back().items()) {
    if (name != "first_step") lineage[name] = value;
  }
  if (history.size() > 1) lineage["earlier_stages"] = Json(history.begin(), std::prev(history.end()));
}

}  // namespace

RunDirectory::RunDirectory(const Config& config, std::string checkpoint_dir)
    : path_(config.output),
      checkpoint_dir_(std::move(checkpoint_dir)),
      overwrites_(config.overwrite),
      data_history_{text::format_local_time(std::time(nullptr)).substr(0, std::size("YYYY-MM-DD") - 1)} {
  for (const char* name : kProducts) {
    std::string product = fs::weakly_canonical(path_ / name).string() + "/";
    for (const auto& [kind, input] :
         {std::pair("base model", config.model), {"initial adapter", initial_adapter(config)}}) {
      if (fs::exists(input) && (fs::canonical(input).string() + "/").starts_with(product))
        throw_invalid("the run would replace its {} {}; choose another output", kind, input);
    }
    if (fs::exists(path_ / name) && !fs::exists(path_ / "run.json"))
      throw_invalid("{} exists, but is not from `troupe train`; choose another output",
                    (path_ / name).string());
  }
  fs::create_directories(path_);
  try {
    lock_.emplace(path_ / ".lock", "troupe fine-tuning 1", [](std::string_view) {});
  } catch (const AlreadyExists&) {
    throw_failure(Error(ErrorKind::already_exists, "another program is training in " + path_.string()));
  }
  restore_earlier_run();
  if (fs::weakly_canonical(checkpoint_dir_ + "/") == fs::weakly_canonical(path_ / "checkpoints/"))
    checkpoint_dir_.clear();
  if (!checkpoint_dir_.empty()) open_separate_checkpoints();
  if (overwrites_ || !fs::exists(path_ / "run.json")) return;
  state_ = read_state(path_);
  if (state_.value("checkpoint_dir", "") != checkpoint_dir_)
    throw_invalid("{} has a run whose checkpoint_dir differs: it was {}, and is now {}; {}", path_.string(),
                  checkpoints_of(path_), checkpoints(), kHowToStartOver);
  if (!checkpoint_dir_.empty() || fs::exists(checkpoints())) {
    for (const auto& entry : train::Checkpoints(checkpoints()).list()) first_step_ = entry.step;
  }
  if (first_step_ > 0)
    data_history_ = {state_.value("start_date", data_history_.date), recorded_hold_out(state_)};
}

std::string RunDirectory::checkpoints() const {
  return checkpoint_dir_.empty() ? (path_ / "checkpoints").string() : checkpoint_dir_;
}

void RunDirectory::open_separate_checkpoints() {
  train::Checkpoints stored(checkpoint_dir_);
  if (stored.list().empty()) return;
  auto copies = stored.blobs().list("run");
  if (overwrites_ || copies.empty())
    throw_invalid("{} must be empty for a new run, but has checkpoints; remove them, or choose another place",
                  checkpoint_dir_);
  if (fs::exists(path_ / "run.json") && read_state(path_)["checkpoint_dir"] != checkpoint_dir_) return;
  Json state = Json::parse(stored.blobs().read(copies.front().second));
  state["checkpoint_dir"] = checkpoint_dir_;
  write_json_file(path_ / "run.json", state);
}

RunDirectory::~RunDirectory() {
  try {
    restore_earlier_run();
  } catch (const fs::filesystem_error& error) {
    train::announce(fmt::format("the next start restores the earlier checkpoints, which has failed now: {}",
                                error.what()));
  }
}

void RunDirectory::restore_earlier_run() const {
  if (fs::exists(path_ / kNextState) && fs::exists(path_ / kEarlierCheckpoints)) {
    fs::remove_all(path_ / "checkpoints");
    fs::rename(path_ / kEarlierCheckpoints, path_ / "checkpoints");
  }
  fs::remove(path_ / kNextState);
  fs::remove_all(path_ / kEarlierCheckpoints);
}

void RunDirectory::commit() {
  if (is_committed_) return;
  for (const char* name : {"result.json", "model", "adapter"}) fs::remove_all(path_ / name);
  remove_event_files(path_);
  fs::rename(path_ / kNextState, path_ / "run.json");
  is_committed_ = true;
  fs::remove_all(path_ / kEarlierCheckpoints);
}

void RunDirectory::save() const {
  write_json_file(path_ / (is_committed_ ? "run.json" : kNextState), state_);
  if (checkpoint_dir_.empty()) return;
  Blobs blobs(checkpoint_dir_);
  blobs.bind(kCopyOfState, blobs.add(text::dump_json(state_)));
}

std::string RunDirectory::hub_revision(const Config& config) const {
  return config.revision.empty() && first_step_ > 0 ? recorded_revision(state_, config.model)
                                                    : config.revision;
}

void RunDirectory::check_resumable(const Json& fixed, const Json& settings, std::uint64_t steps) const {
  for (const auto& [name, value] : fixed.items()) {
    const Json before = state_.at("fixed").value(name, Json());
    if (before == value) continue;
    bool may_be_upgrade = name.ends_with(" data") && state_.value("mask_version", 1) < data::kMaskVersion &&
                          state_.at("history").back().at("settings").at("data") == settings.at("data");
    throw_invalid("{} has a run at step {} whose {} differs: it was {}, and is now {}; {}{}", path_.string(),
                  first_step_, name, before.dump(), value.dump(), may_be_upgrade ? kRowsOfEarlierRelease : "",
                  kHowToStartOver);
  }
  if (first_step_ > steps)
    throw_invalid("{} has a run at step {}, which is beyond the {} steps requested; {}", path_.string(),
                  first_step_, steps, kHowToStartOver);
  const Json& last = state_.at("history").back().at("settings");
  if (settings.contains("epochs") && last.at("batch_size") != settings.at("batch_size"))
    throw_invalid(
        "{} has a run with the batch_size {}, which cannot change with epochs; set steps instead, {}",
        path_.string(), last.at("batch_size").dump(), kHowToStartOver);
  if (first_step_ < steps) return;
  // The same settings may have been recorded in another form, such as with a key that has its default.
  // The others are not read back, because a program can set values that a training file cannot have.
  Json compared;
  for (const char* name : {"model", "optimizer", "batch_size"}) compared[name] = last.at(name);
  const Json recorded = describe_config(read_recorded_settings(compared, path_ / "run.json"));
  for (const char* name : {"optimizer", "batch_size"}) {
    const Json& before = recorded.at(name);
    if (before != settings.at(name))
      throw_invalid("{} has a finished run whose {} differs: it was {}, and is now {}; {}", path_.string(),
                    name, before.dump(), settings.at(name).dump(), kHowToStartOver);
  }
}

// Release 0.3 did not check its loss masks, and recorded only the digest of its rows. If they differ now, the
// settings and the number of rows are the evidence that remains.
void RunDirectory::adopt_corrected_rows(const Json& fixed, const Json& settings, std::uint64_t rows) {
  Json& before = state_.at("fixed");
  if (state_.contains("start_date") || (before.at("training data") == fixed.at("training data") &&
                                        before.at("validation data") == fixed.at("validation data")))
    return;
  bool has_same_size = false;
  train::Checkpoints(checkpoints()).load_newest([&](const train::Manifest& newest) {
    has_same_size = std::ranges::count(newest.settings, std::pair<std::string, std::string>(
                                                            "dataset size", std::to_string(rows))) > 0;
  });
  if (!has_same_size || state_.at("history").back().at("settings").at("data") != settings.at("data")) return;
  train::announce(
      "warning: the rows differ from those that an earlier release prepared for this run, as corrected loss "
      "masks or "
      "the date in a chat template would explain; the run continues with them, but cannot confirm that the "
      "files are unchanged");
  for (const char* name : {"training data", "validation data"}) before[name] = fixed.at(name);
}

void RunDirectory::record_stage(const Json& stage, std::uint64_t steps) {
  Json& history = state_["history"];
  while (!history.empty() && history.back().at("first_step") > first_step_) history.erase(history.size() - 1);
  Json entry = {{"first_step", history.empty() ? Json() : history.back().at("first_step")}};
  entry.update(stage);
  if (first_step_ < steps && (history.empty() || history.back() != entry)) {
    entry["first_step"] = first_step_ + 1;
    history.push_back(entry);
  }
}

void RunDirectory::begin(ExportSource& source, const Datasets& datasets, const Json& stage,
                         std::uint64_t steps) {
  Json fixed = fixed_settings(source, datasets);
  if (first_step_ > 0) {
    adopt_corrected_rows(fixed, stage.at("settings"), datasets.train.rows.rows());
    check_resumable(fixed, stage.at("settings"), steps);
  } else {
    if (!overwrites_ && (fs::exists(path_ / "model") || fs::exists(path_ / "adapter")))
      throw_invalid("{} has a trained model, but no checkpoint to resume from; {}", path_.string(),
                    kHowToStartOver);
    state_ = {{"version", kStateVersion}, {"fixed", fixed}, {"history", Json::array()}};
    is_committed_ = !fs::exists(path_ / "run.json");
  }
  record_stage(stage, steps);
  if (!checkpoint_dir_.empty()) state_["checkpoint_dir"] = checkpoint_dir_;
  state_["start_date"] = data_history_.date;
  state_["mask_version"] = data::kMaskVersion;
  state_["hold_out"] = {{"fraction", datasets.hold_out.fraction},
                        {"is_truncated", datasets.hold_out.is_truncated}};
  bool has_own_tokenizer = source.base.tokenizer != source.base.directory;
  state_["export"] = {
      {"tokenizer",
       has_own_tokenizer ? Json(fs::path(source.base.tokenizer).lexically_relative(path_).string()) : Json()},
      {"vocab_size", source.architecture.vocab_size},
      {"stop_tokens", source.stop_tokens},
      {"lineage", source.lineage}};
  add_stages(state_["history"], source.lineage);
  save();
  if (is_committed_) return;
  fs::create_directories(path_ / "checkpoints");
  fs::rename(path_ / "checkpoints", path_ / kEarlierCheckpoints);
}

std::optional<Json> RunDirectory::result_of_step(std::uint64_t step, const Config& config) const {
  bool has_adapter = state_.at("fixed").at("lora").is_null() || fs::exists(path_ / "adapter");
  if (step != first_step_ || !fs::exists(path_ / "result.json") ||
      (writes_whole_model(config) && !fs::exists(path_ / "model")) || !has_adapter)
    return std::nullopt;
  Json result = read_json_object(path_ / "result.json");
  bool is_current = result["step"] == step && result.contains("best_step") == config.exports_best &&
                    (!writes_whole_model(config) || result.value("merged", true));
  return is_current ? std::optional<Json>(std::in_place, result) : std::nullopt;
}

std::optional<double> RunDirectory::base_val_loss() const {
  Json loss = state_.value("base_val_loss", Json());
  return loss.is_number() ? std::optional(loss.get<double>()) : std::nullopt;
}

void RunDirectory::set_base_val_loss(double loss) {
  state_["base_val_loss"] = loss;
  save();
}

Json describe_additions(const ExportSource& source) {
  const std::vector<std::int64_t>& tokens = source.architecture.trained_tokens;
  std::string adapter = initial_adapter(source.config);
  return {{"adapter",
           adapter.empty() ? Json() : Json(checked(hash_of_file(fs::path(adapter) / kAdapterWeights)))},
          {"list of trained tokens", tokens.empty() ? Json() : Json(tokens)}};
}

ExportSource read_export_source(const std::string& directory, const std::string& model) {
  fs::path path = fs::absolute(directory);
  if (fs::exists(path / kNextState))
    throw_invalid(
        "{} is being replaced by a run that has not taken a step; if that run has ended, start the earlier "
        "one again",
        directory);
  const Json state = read_state(path);
  const Json& settings = state.at("history").back().at("settings");
  Config config = read_recorded_settings(settings, path / "run.json");
  config.output = path;
  config.model = model.empty() ? settings.at("model").get<std::string>() : model;
  config.revision = recorded_revision(state, config.model);
  config.data.chat_template = settings.at("data").value("chat_template", "");
  BaseModel base = locate_base_model(config);
  if (base.version != state.at("fixed").at("base model"))
    throw_invalid("the run in {} began with the base model {}, but {} is {}", directory,
                  state["fixed"]["base model"].dump(), config.model, base.version.dump());
  ExportSource source{config, base, base.architecture, {}, {{"version", 1}, {"base_model", base.lineage}}};
  if (state.contains("export")) {
    const Json& recorded = state["export"];
    if (!recorded.at("tokenizer").is_null())
      source.base.tokenizer = path / recorded["tokenizer"].get<std::string>();
    source.architecture.vocab_size = recorded.at("vocab_size");
    recorded.at("stop_tokens").get_to(source.stop_tokens);
    source.lineage = recorded.at("lineage");
  } else {
    train::announce(
        "warning: the export keeps the base model's stop tokens, because an earlier release began this run; "
        "start it once more to record those of its rows");
  }
  if (const Json tokens = state["fixed"].value("list of trained tokens", Json()); !tokens.is_null())
    tokens.get_to(source.architecture.trained_tokens);
  add_stages(state["history"], source.lineage);
  return source;
}

}  // namespace troupe::finetune
