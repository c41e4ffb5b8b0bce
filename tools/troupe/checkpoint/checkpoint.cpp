// troupe checkpoint list, export
#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "actors/finetune/run/reporter.h"
#include "actors/finetune/run/run_directory.h"
#include "actors/train/checkpoint/checkpoints.h"
#include "actors/train/checkpoint/safetensors.h"
#include "core/text/strings.h"
#include "tools/client/table.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

struct CheckpointOptions {
  std::string directory, output, dtype, kind, model;
  std::optional<std::int64_t> step;
  bool best = false, json = false;
};

struct ListedCheckpoint {
  std::uint64_t step = 0;
  bool is_best = false;
  std::optional<train::Manifest> manifest = std::nullopt;
  std::string error = {};  // Why there is no manifest.
};

// Returns the output directory of `troupe train` that is or contains the directory, or an empty string.
std::string find_run(const std::string& directory) {
  std::filesystem::path path = std::filesystem::absolute(directory + "/").lexically_normal().parent_path();
  if (path.filename() == "checkpoints" && !std::filesystem::exists(path / "run.json"))
    path = path.parent_path();
  return std::filesystem::exists(path / "run.json") &&
                 (std::filesystem::exists(path / "checkpoints") ||
                  finetune::checkpoints_of(path) != path / "checkpoints")
             ? path.string()
             : "";
}

// Opening a blob store would create it.
train::Checkpoints open_checkpoints(const std::string& given) {
  std::string directory = find_run(given).empty() ? given : finetune::checkpoints_of(find_run(given));
  if (!directory.starts_with("s3://") && !std::filesystem::exists(directory + "/format"))
    throw Failed(directory +
                 " is not a checkpoint directory; pass the path that was given to checkpoint_dir()");
  return train::Checkpoints(directory);
}

std::vector<ListedCheckpoint> read_checkpoints(train::Checkpoints& checkpoints) {
  std::vector<ListedCheckpoint> all;
  for (const auto& entry : checkpoints.list()) {
    ListedCheckpoint& listed = all.emplace_back(ListedCheckpoint{entry.step});
    try {
      listed.manifest = train::Manifest::parse(checkpoints.blobs().read(entry.blob));
    } catch (const Failure& failure) {
      listed.error = failure.what();
    }
  }
  if (auto best = checkpoints.best()) {
    // After a rollback, the same step can have other weights than the best checkpoint.
    std::erase_if(all, [&](const ListedCheckpoint& listed) {
      return listed.step == best->step && listed.manifest && listed.manifest->tensors == best->tensors;
    });
    all.insert(all.begin(), {best->step, true, best});
    std::ranges::stable_sort(all, {}, &ListedCheckpoint::step);
  }
  return all;
}

std::int64_t count_parameters(const train::Manifest& manifest) {
  using train::detail::TensorRole;
  std::int64_t count = 0;
  for (const train::StoredTensor& tensor : manifest.tensors) {
    if (tensor.role == TensorRole::parameter || tensor.role == TensorRole::frozen)
      count += train::detail::element_count(tensor.shape);
  }
  return count;
}

void print_json(const ListedCheckpoint& listed) {
  nlohmann::ordered_json line = {{"step", listed.step}, {"best", listed.is_best}};
  if (const auto& manifest = listed.manifest) {
    line.update({{"samples", manifest->position},
                 {"loss", manifest->loss},
                 {"parameters", count_parameters(*manifest)},
                 {"skipped_batches", manifest->skipped_batches},
                 {"evaluation", nlohmann::ordered_json::object()},
                 {"settings", nlohmann::ordered_json::object()}});
    for (const auto& [name, value] : manifest->evaluation) line["evaluation"][name] = value;
    for (const auto& [name, value] : manifest->settings) line["settings"][name] = value;
  } else {
    line["error"] = listed.error;
  }
  std::puts(text::dump_json(line).c_str());
}

std::vector<std::string> checkpoint_row(const ListedCheckpoint& listed) {
  std::string step = fmt::format("{}{}", listed.step, listed.is_best ? " (best)" : "");
  if (!listed.manifest) return {step, "-", "-", "-", "unreadable: " + listed.error};
  const train::Manifest& manifest = *listed.manifest;
  std::string evaluation;
  for (const auto& [name, value] : manifest.evaluation)
    evaluation += fmt::format("{}{} {:.5g}", evaluation.empty() ? "" : ", ", name, value);
  return {step, std::to_string(manifest.position),
          manifest.step > 0 ? fmt::format("{:.5g}", manifest.loss) : "-",
          std::to_string(count_parameters(manifest)), evaluation};
}

int list_checkpoints(const CheckpointOptions& options) {
  train::Checkpoints checkpoints = open_checkpoints(options.directory);
  std::vector<ListedCheckpoint> all = read_checkpoints(checkpoints);
  // In S3, a mistyped prefix looks like an empty one.
  if (all.empty() && options.directory.starts_with("s3://"))
    throw Failed(options.directory +
                 " contains no checkpoint; pass the path that was given to checkpoint_dir()");
  Table table({"STEP", "SAMPLES", "LOSS", "PARAMETERS", "EVALUATION"});
  for (const ListedCheckpoint& listed : all) {
    if (options.json) print_json(listed);
    table.add(checkpoint_row(listed));
  }
  if (!options.json) std::fputs(table.text().c_str(), stdout);
  return kOk;
}

int export_from_run(const CheckpointOptions& options, const train::Manifest& manifest) {
  std::string run = find_run(options.directory);
  if (run.empty())
    throw Failed("--as requires the output directory of `troupe train`, got " + options.directory);
  std::filesystem::path output =
      std::filesystem::absolute(options.output + "/").lexically_normal().parent_path();
  if (std::filesystem::exists(output) &&
      !(std::filesystem::is_directory(output) && std::filesystem::is_empty(output)))
    throw Failed(options.output + " exists; name a new or empty directory");
  finetune::ExportSource source = finetune::read_export_source(run, options.model);
  if (!options.dtype.empty())
    source.config.precision = options.dtype == "bf16" ? finetune::Precision::bf16 : finetune::Precision::f32;
  finetune::Json results = {{"step", manifest.step}, {"loss", manifest.loss}};
  if (!manifest.evaluation.empty())
    results.update(finetune::describe_validation(manifest.evaluation.front().second, std::nullopt));
  finetune::export_checkpoint(
      source, manifest, options.kind == "model" ? finetune::ExportKind::model : finetune::ExportKind::adapter,
      output, results);
  fmt::print("exported the {} of step {} to {}\n", options.kind, manifest.step, options.output);
  return kOk;
}

int export_checkpoint(const CheckpointOptions& options) {
  if (options.kind.empty() && !options.model.empty()) throw UsageError("--model requires --as");
  if (!options.dtype.empty() &&
      (options.kind == "adapter" ? options.dtype != "f32"
                                 : options.kind == "model" && options.dtype == "f16"))
    throw UsageError(fmt::format("--dtype must be f32{} with --as {}, got {}",
                                 options.kind == "model" ? " or bf16" : "", options.kind, options.dtype));
  if (options.best && options.step) throw UsageError("use either --step or --best, got both");
  if (options.output.starts_with("s3://"))
    throw UsageError("FILE must be a local path, got " + options.output);
  train::Checkpoints checkpoints = open_checkpoints(options.directory);
  std::vector<ListedCheckpoint> all = read_checkpoints(checkpoints);
  if (all.empty()) throw Failed(options.directory + " contains no checkpoint");
  auto chosen = std::find_if(all.rbegin(), all.rend(), [&](const ListedCheckpoint& listed) {
    return options.best ? listed.is_best : !options.step || std::cmp_equal(listed.step, *options.step);
  });
  if (chosen == all.rend() && options.best)
    throw Failed(options.directory +
                 " has no best checkpoint; train with keep_best_checkpoint(), or with \"result: best\"");
  if (chosen == all.rend()) {
    std::vector<std::string> steps;
    steps.reserve(all.size());
    for (const ListedCheckpoint& listed : all) steps.push_back(std::to_string(listed.step));
    throw Failed(fmt::format("--step must be {}, got {}", list_choices(steps), *options.step));
  }
  if (!chosen->manifest)
    throw Failed(fmt::format("cannot read the checkpoint of step {}: {}", chosen->step, chosen->error));
  auto best = std::ranges::find_if(all, &ListedCheckpoint::is_best);
  if (!options.kind.empty() && !options.step && best != all.end() && best->step != chosen->step)
    fmt::print(stderr, "exporting the latest checkpoint; --best selects that of step {}\n", best->step);
  if (!options.kind.empty()) return export_from_run(options, *chosen->manifest);
  std::optional<DType> dtype;
  for (DType candidate : {DType::f32, DType::bf16, DType::f16}) {
    if (options.dtype == to_string(candidate)) dtype = candidate;
  }
  std::size_t count =
      train::export_safetensors(*chosen->manifest, checkpoints.blobs(), options.output, dtype);
  fmt::print("exported {} of step {} to {}\n", count_of(count, "tensor", "tensors"), chosen->step,
             options.output);
  if (!find_run(options.directory).empty())
    std::fputs(
        "the file has only the tensors of the checkpoint; --as writes a model or an adapter that "
        "transformers can load\n",
        stderr);
  if (!chosen->manifest->is_sharded)
    std::fputs(
        "the file has no frozen parameters, and only the first name of a tied weight, because this "
        "checkpoint format does not store more\n",
        stderr);
  return kOk;
}

std::shared_ptr<CheckpointOptions> add_directory_argument(App& app) {
  auto options = std::make_shared<CheckpointOptions>();
  app.add_option("DIR", options->directory, "checkpoint directory, or s3://BUCKET/PREFIX")->required();
  return options;
}

Run add_checkpoint_list(App& app) {
  auto options = add_directory_argument(app);
  app.add_flag("--json", options->json, "print one JSON object per checkpoint");
  set_help(app, {.examples = {"troupe checkpoint list runs/baseline"}});
  return [options] { return list_checkpoints(*options); };
}

Run add_checkpoint_export(App& app) {
  auto options = add_directory_argument(app);
  app.add_option("FILE", options->output, "safetensors file to write, or directory with --as")->required();
  add_integer(app, options->step, {"--step", "N", "step of the checkpoint", "the latest"}, 0);
  app.add_flag("--best", options->best, "export the checkpoint that keep_best_checkpoint() has kept");
  limit_to(
      add_value(app, options->dtype, {"--dtype", "TYPE", "type of the floating-point tensors", "as stored"}),
      {"f32", "bf16", "f16"});
  limit_to(add_value(app, options->kind,
                     {"--as", "KIND",
                      "write a directory for transformers or peft from a run of `troupe train`", "one file"}),
           {"model", "adapter"});
  add_value(app, options->model, {"--model", "DIR", "location of the run's base model", "as recorded"});
  set_help(app, {.examples = {"troupe checkpoint export runs/baseline model.safetensors",
                              "troupe checkpoint export runs/baseline model.safetensors --best --dtype bf16",
                              "troupe checkpoint export runs/assistant step-200 --step 200 --as model"}});
  return [options] { return export_checkpoint(*options); };
}

}  // namespace

Run add_checkpoint(App& app) {
  constexpr Command kCommands[] = {
      {"list", "list the checkpoints of a training", add_checkpoint_list},
      {"export", "write the model of a checkpoint to a safetensors file", add_checkpoint_export},
  };
  set_help(app, {.examples = {"troupe checkpoint list runs/baseline",
                              "troupe checkpoint export runs/baseline model.safetensors"}});
  return add_command_group(app, kCommands);
}

}  // namespace troupe::tools
