#include "actors/finetune/run/results.h"

#include <fmt/core.h>

#include <cmath>
#include <fstream>

#include "actors/finetune/config.h"
#include "actors/finetune/run/reporter.h"
#include "actors/support/checked.h"
#include "actors/train/checkpoint/checkpoints.h"
#include "actors/train/report/announce.h"

namespace troupe::finetune {
namespace {

namespace fs = std::filesystem;

train::Manifest choose_checkpoint(const Config& config, std::uint64_t last_step) {
  train::Checkpoints checkpoints(checkpoints_of(config.output));
  if (config.exports_best) {
    if (std::optional<train::Manifest> best = checkpoints.best()) return *best;
    throw_invalid("{} has no best checkpoint, because no validation loss was finite", config.output);
  }
  for (const train::Checkpoints::Entry& entry : checkpoints.list())
    if (entry.step == last_step) return train::Manifest::parse(checkpoints.blobs().read(entry.blob));
  throw_invalid("{} has no checkpoint of step {}", config.output, last_step);
}

// The run may have begun without keeping its best checkpoint.
void warn_unless_best(const fs::path& output, std::uint64_t step, double loss) {
  if (step == 0)
    train::announce(
        "warning: no evaluation was better than that before the first step, so the result is untrained");
  std::ifstream metrics(output / "metrics.jsonl");
  Json lowest = {{"step", step}, {"val_loss", loss}};
  for (std::string line; std::getline(metrics, line);) {
    Json values = Json::parse(line, nullptr, false);
    if (values.is_object() && values["val_loss"].is_number() && values["val_loss"] < lowest["val_loss"])
      lowest = values;
  }
  if (lowest["step"] != step)
    train::announce(fmt::format(
        "warning: step {} had the lowest validation loss, but was not kept as the best checkpoint",
        lowest["step"].dump()));
}

}  // namespace

Json write_results(const ExportSource& source, const train::Result& trained,
                   std::optional<double> base_loss) {
  const Config& config = source.config;
  fs::path output = config.output;
  train::Manifest manifest = choose_checkpoint(config, trained.step);
  Json results = {
      {"step", trained.step}, {"loss", trained.loss}, {"skipped_batches", trained.skipped_batches}};
  const train::Metrics& evaluation = config.exports_best ? manifest.evaluation : trained.evaluation;
  results.update(describe_validation(
      evaluation.empty() ? std::nullopt : std::optional(evaluation.front().second), base_loss));
  if (config.exports_best) {
    results["best_step"] = manifest.step;
    warn_unless_best(output, manifest.step, evaluation.at(0).second);
  }
  fs::remove(output / "result.json");
  if (config.lora) export_checkpoint(source, manifest, ExportKind::adapter, output / "adapter", results);
  if (writes_whole_model(config)) {
    export_checkpoint(source, manifest, ExportKind::model, output / "model", results);
  } else {
    results["merged"] = false;
    if (fs::exists(output / "model"))
      train::announce(fmt::format("warning: {} keeps its earlier weights, because lora.merge is false",
                                  (output / "model").string()));
  }
  results.update({{"restarts", trained.restarts}, {"version", 1}});
  write_json_file(output / "result.json", results);
  return results;
}

void warn_unless_export_stops(const ExportSource& source) {
  fs::path file =
      fs::path(source.config.output) / (source.config.lora ? "adapter" : "model") / "generation_config.json";
  Json listed = fs::exists(file) ? read_json_object(file)["eos_token_id"] : Json();
  if (!listed.is_array()) listed = Json::array({listed});
  for (std::int64_t token : source.stop_tokens) {
    if (std::find(listed.begin(), listed.end(), token) != listed.end()) continue;
    return train::announce(
        fmt::format("warning: {} lacks the token {}, which ends the training rows; `troupe checkpoint export "
                    "{} DIR --as model` writes a model that stops",
                    file.string(), token, source.config.output));
  }
}

Result to_result(const Config& config, const Json& results) {
  auto number = [&](const char* key) -> std::optional<double> {
    if (!results.contains(key)) return std::nullopt;
    return results[key].is_number() ? results[key].get<double>() : std::nan("");
  };
  fs::path output = config.output;
  return {results.at("step"),
          results.at("loss"),
          number("val_loss"),
          number("base_val_loss"),
          results.at("restarts"),
          writes_whole_model(config) ? output / "model" : "",
          config.lora ? output / "adapter" : ""};
}

std::string describe_results(const Result& result, const Json& results) {
  std::string text = result.model_directory.empty() ? "" : "the model is in " + result.model_directory;
  if (!result.adapter_directory.empty())
    text += (text.empty() ? "the adapter is in " : ", and the adapter in ") + result.adapter_directory;
  if (results.contains("best_step"))
    text += fmt::format("; the weights are those of step {}, with the validation loss {:.4f}",
                        results["best_step"].dump(), result.val_loss.value_or(0));
  return text;
}

}  // namespace troupe::finetune
