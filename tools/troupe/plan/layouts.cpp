// troupe plan train, troupe plan calibrate
#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <memory>

#include "actors/finetune/config.h"
#include "actors/finetune/model/base_model.h"
#include "actors/finetune/planner/calibration.h"
#include "actors/finetune/planner/search.h"
#include "core/text/strings.h"
#include "tools/client/table.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/plan/commands.h"

namespace troupe::tools {
namespace {

using finetune::Candidate;
using finetune::Json;

struct LayoutOptions {
  std::string file, cluster;
  std::vector<std::string> overrides, runs;
  std::uint32_t top = 10;
  bool json = false;
};

finetune::Hardware read_hardware(const LayoutOptions& options) {
  std::string file = options.cluster;
  if (file.empty())
    file = finetune::read_config_for_planning(options.file, options.overrides, false).parallel.cluster_file;
  if (file.empty()) throw UsageError("--cluster is required, unless the training file sets parallel.cluster");
  return finetune::read_cluster_file(file);
}

finetune::Workload read_workload(const finetune::Config& config) {
  finetune::Workload workload =
      finetune::workload_of(config, finetune::locate_architecture(config), config.data.max_length);
  if (workload.row_tokens > workload.decoder.max_positions)
    throw Failed(
        fmt::format("data.max_length must be at most the model's max_position_embeddings ({}), got {}",
                    workload.decoder.max_positions, workload.row_tokens));
  return workload;
}

void warn_about_f32_speed(const finetune::Hardware& hardware) {
  if (hardware.is_cpu || hardware.f32_tflops) return;
  fmt::print(stderr,
             "warning: assuming {:.3g} TFLOP/s in f32; set f32_tflops in the cluster file, or train with "
             "\"precision: bf16\"\n",
             hardware.peak_tflops(finetune::Precision::f32));
}

std::string describe_range(const finetune::Estimate& estimate) {
  int decimals = estimate.step_seconds < 2 ? 2 : 1;
  return fmt::format("{0:.{2}f}-{1:.{2}f} s", estimate.low_step_seconds(), estimate.high_step_seconds(),
                     decimals);
}

class LayoutReport {
 public:
  explicit LayoutReport(const LayoutOptions& options)
      : hardware_(read_hardware(options)),
        config_(finetune::read_config_for_planning(options.file, options.overrides, !hardware_.is_cpu)),
        workload_(read_workload(config_)),
        ranks_(config_.parallel.is_automatic && config_.parallel.ranks > 0 ? config_.parallel.ranks
                                                                           : hardware_.gpus()),
        steps_(config_.steps > 0 ? config_.steps : 1000),
        candidates_(finetune::search_layouts(workload_, ranks_, hardware_)) {
    if (config_.precision == finetune::Precision::f32) warn_about_f32_speed(hardware_);
    if (config_.parallel.ranks > 1 && !config_.parallel.is_automatic)
      configured_ = finetune::assess(workload_, finetune::strategy_of(config_), hardware_);
  }

  bool fits() const { return configured_.value_or(candidates_.front()).problem.empty(); }

  Json to_json() const {
    Json out = {{"parameters", std::llround(finetune::count_parameters(workload_.decoder))},
                {"gpus", ranks_},
                {"tokens_per_step", tokens_per_step()},
                {"steps", steps_},
                {"steps_are_assumed", config_.steps == 0},
                {"layouts", Json::array()},
                {"rejected", Json::array()}};
    for (const Candidate& candidate : candidates_)
      out[candidate.problem.empty() ? "layouts" : "rejected"].push_back(describe(candidate));
    if (!config_.parallel.is_automatic)
      out["configured"] = describe(finetune::assess(workload_, finetune::strategy_of(config_), hardware_));
    return out;
  }

  void print(std::size_t top) const {
    constexpr std::uint32_t kMaxGroupSize = 1024;
    fmt::print(
        "Estimates for {:.3g} B parameters in {}, {} rows of {} tokens per step, and {} x {:.3g} GB\n\n",
        finetune::count_parameters(workload_.decoder) / 1e9, finetune::name_of(config_.precision),
        workload_.batch_size, workload_.row_tokens, ranks_, hardware_.gpu_memory / 1e9);
    auto first_rejected =
        std::ranges::find_if(candidates_, [](const Candidate& one) { return !one.problem.empty(); });
    auto first_impossible =
        std::ranges::find_if(candidates_, [](const Candidate& one) { return !one.estimate; });
    print_fitting({candidates_.begin(), first_rejected}, top);
    print_rejected("Not enough memory", {first_rejected, first_impossible}, (top + 2) / 3);
    print_rejected("Impossible", {first_impossible, candidates_.end()}, (top + 2) / 3);
    if (configured_)
      fmt::print("\nThe file's layout ({}): {}\n", finetune::describe_strategy(configured_->strategy),
                 configured_->problem.empty() ? fmt::format("{:.3g} GB and {:.3g} s per step ({})",
                                                            configured_->estimate.value().memory() / 1e9,
                                                            configured_->estimate.value().step_seconds,
                                                            describe_range(configured_->estimate.value()))
                                              : configured_->problem);
    if (config_.steps == 0)
      fmt::print(
          "\nThe {} steps are assumed, because the file sets no steps, and epochs depend on the data.\n",
          steps_);
    if (ranks_ > kMaxGroupSize) fmt::print("\n`troupe train` starts at most {} ranks.\n", kMaxGroupSize);
  }

 private:
  std::int64_t tokens_per_step() const { return workload_.batch_size * workload_.row_tokens; }

  Json describe(const Candidate& candidate) const {
    const finetune::Strategy& strategy = candidate.strategy;
    Json out = {{"parallel", finetune::describe_parallel(strategy.parallel)},
                {"gradient_accumulation", strategy.gradient_accumulation},
                {"activation_checkpointing", strategy.activation_checkpointing}};
    if (!candidate.problem.empty()) out["reason"] = candidate.problem;
    if (!candidate.estimate) return out;
    const finetune::Estimate& estimate = *candidate.estimate;
    double gpu_seconds = estimate.step_seconds * strategy.parallel.ranks;
    double flops = finetune::conventional_flops_per_token(workload_.decoder, workload_.row_tokens) *
                   static_cast<double>(tokens_per_step());
    double gpu_hours = gpu_seconds * static_cast<double>(steps_) / 3600;
    out.update(
        {{"bytes_per_gpu", std::llround(estimate.memory())},
         {"state_bytes", std::llround(estimate.state_memory)},
         {"activation_bytes", std::llround(estimate.activation_memory)},
         {"step_seconds", estimate.step_seconds},
         {"step_seconds_low", estimate.low_step_seconds()},
         {"step_seconds_high", estimate.high_step_seconds()},
         {"communication_share", estimate.communication_seconds / estimate.step_seconds},
         {"bubble_share", estimate.bubble_seconds / estimate.step_seconds},
         {"mfu", config_.lora
                     ? Json()
                     : Json(flops / gpu_seconds / (hardware_.peak_tflops(config_.precision) * 1e12))},
         {"gpu_hours", gpu_hours},
         {"cost", hardware_.price_per_gpu_hour ? Json(gpu_hours * *hardware_.price_per_gpu_hour) : Json()}});
    return out;
  }

  void print_fitting(std::span<const Candidate> fitting, std::size_t top) const {
    if (fitting.empty())
      return fmt::print("No layout fits. Add devices, or try {}shorter rows.{}\n",
                        config_.lora ? "" : "LoRA or ",
                        config_.lora ? " For a base model in 4 bits, see examples/finetune/qlora.py." : "");
    Table table({"DATA", "TENSOR", "PIPELINE", "CONTEXT", "EXPERT", "ZERO", "ACCUM", "RECOMPUTE", "MEMORY",
                 "STEP", "RANGE", "COMM", "BUBBLE", "GPU HOURS", "COST"});
    for (const Candidate& candidate : fitting.first(std::min(top, fitting.size()))) {
      const finetune::ParallelConfig& parallel = candidate.strategy.parallel;
      const train::ParallelLayout& layout = parallel.layout;
      Json values = describe(candidate);
      auto number = [&](const char* key) { return values[key].get<double>(); };
      table.add({std::to_string(layout.data_size(parallel.ranks)), std::to_string(layout.tensor),
                 std::to_string(layout.pipeline) +
                     (layout.stages_per_rank > 1 ? fmt::format("x{}", layout.stages_per_rank) : ""),
                 std::to_string(layout.context) +
                     (parallel.attention == finetune::ContextAttention::ring ? " ring" : ""),
                 std::to_string(layout.expert), std::to_string(parallel.zero),
                 std::to_string(candidate.strategy.gradient_accumulation),
                 candidate.strategy.activation_checkpointing ? "yes" : "no",
                 fmt::format("{:.3g} GB", number("bytes_per_gpu") / 1e9),
                 fmt::format("{:.2f} s", number("step_seconds")), describe_range(candidate.estimate.value()),
                 fmt::format("{:.0f}%", 100 * number("communication_share")),
                 fmt::format("{:.0f}%", 100 * number("bubble_share")),
                 fmt::format("{:.1f}", number("gpu_hours")),
                 values["cost"].is_null() ? "-" : fmt::format("{:.2f}", number("cost"))});
    }
    const finetune::Strategy& best = fitting.front().strategy;
    std::string parallel;
    Json keys = finetune::describe_parallel(best.parallel);
    for (const auto& [key, value] : keys.items())
      parallel += fmt::format("{}{}: {}", parallel.empty() ? "" : ", ", key,
                              value.is_string() ? value.get<std::string>() : value.dump());
    fmt::print(
        "{}\n{} of {} fit. GPU hours and cost are for {} steps. The settings of the first row:\n"
        "  parallel: {{{}}}\n  gradient_accumulation: {}\n  activation_checkpointing: {}\n",
        table.text(), fitting.size(), count_of(candidates_.size(), "layout", "layouts"), steps_, parallel,
        best.gradient_accumulation, best.activation_checkpointing);
  }

  static void print_rejected(const char* title, std::span<const Candidate> rejected, std::size_t top) {
    if (rejected.empty()) return;
    fmt::print("\n{} ({}):\n", title, rejected.size());
    for (const Candidate& candidate : rejected.first(std::min(top, rejected.size()))) {
      const finetune::ParallelConfig& parallel = candidate.strategy.parallel;
      fmt::print("  {}\n    {}\n",
                 candidate.estimate ? finetune::describe_strategy(candidate.strategy)
                                    : train::describe_layout(parallel.layout, parallel.ranks),
                 candidate.problem);
    }
    if (rejected.size() > top) fmt::print("  and {} more, which --json lists\n", rejected.size() - top);
  }

  finetune::Hardware hardware_;
  finetune::Config config_;
  finetune::Workload workload_;
  std::uint32_t ranks_;
  std::uint64_t steps_;
  std::vector<Candidate> candidates_;
  std::optional<Candidate> configured_;
};

void warn_about_large_changes(const finetune::Hardware& given, const finetune::Hardware& fitted) {
  using finetune::Hardware;
  for (auto [name, constant] : {std::pair("efficiency", &Hardware::efficiency),
                                {"memory_bandwidth", &Hardware::memory_bandwidth},
                                {"intra_node_bandwidth", &Hardware::intra_node_bandwidth},
                                {"inter_node_bandwidth", &Hardware::inter_node_bandwidth}}) {
    if (double factor = fitted.*constant / given.*constant; factor < 0.1 || factor > 10)
      fmt::print(
          stderr,
          "warning: the fit multiplies {} by {:.2g}; check that the runs had this hardware to themselves\n",
          name, factor);
  }
}

int print_calibration(const LayoutOptions& options) {
  std::vector<finetune::MeasuredRun> runs;
  runs.reserve(options.runs.size());
  for (const std::string& directory : options.runs) runs.push_back(finetune::read_measured_run(directory));
  finetune::Hardware given = finetune::read_cluster_file(options.cluster);
  for (std::size_t i = 0; i < runs.size(); ++i) {
    if (runs[i].is_cpu != given.is_cpu)
      throw Failed(fmt::format("{} ran on {}s, but {} has \"device: {}\"", options.runs[i],
                               runs[i].is_cpu ? "CPU" : "GPU", options.cluster,
                               given.is_cpu ? "cpu" : "gpu"));
    if (Candidate check = finetune::assess(runs[i].workload, runs[i].strategy, given); !check.estimate)
      throw Failed(
          fmt::format("{} cannot have run on {}: {}", options.runs[i], options.cluster, check.problem));
  }
  if (std::ranges::any_of(runs,
                          [](const auto& run) { return run.workload.precision == finetune::Precision::f32; }))
    warn_about_f32_speed(given);
  finetune::Hardware hardware = finetune::calibrate(given, runs);
  warn_about_large_changes(given, hardware);
  Json out = {{"cluster", finetune::to_cluster_file(hardware)}, {"runs", Json::array()}};
  std::string comments =
      hardware.is_cpu ? "" : "# The memory is not fitted, because runs do not record the memory of GPUs.\n";
  for (std::size_t i = 0; i < runs.size(); ++i) {
    finetune::Estimate estimate = finetune::estimate(runs[i].workload, runs[i].strategy, hardware);
    out["runs"].push_back({{"directory", options.runs[i]},
                           {"step_seconds", runs[i].step_seconds},
                           {"estimated_step_seconds", estimate.step_seconds},
                           {"peak_host_memory", runs[i].peak_host_memory},
                           {"estimated_bytes_per_gpu", estimate.memory()}});
    comments += fmt::format("# {}: measured {:.3g} s per step, estimated {:.3g} s\n",
                            one_line(options.runs[i]), runs[i].step_seconds, estimate.step_seconds);
  }
  fmt::print("{}",
             options.json ? text::dump_json(out) + "\n" : comments + finetune::to_cluster_file(hardware));
  return kOk;
}

}  // namespace

Run add_plan_train(App& app) {
  auto options = std::make_shared<LayoutOptions>();
  app.add_option("FILE", options->file, "training file (YAML)")->required();
  app.add_option("SETTING", options->overrides, "settings that override those of the file")
      ->option_text("KEY=VALUE");
  add_value(app, options->cluster,
            {"--cluster", "FILE", "cluster file (YAML)", "parallel.cluster of the training file"});
  add_integer(app, options->top, {"--top", "N", "number of layouts in the table"}, 1, 1 << 20);
  app.add_flag("--json", options->json, "print one JSON object with all layouts");
  set_help(app,
           {.notes = {"All figures are estimates for rows of data.max_length tokens. The data is not read.",
                      "The exit status is 1 if no layout fits, or if the file has a layout of several ranks "
                      "that does not."},
            .examples = {"troupe plan train finetune.yaml --cluster cluster.yaml",
                         "troupe plan train finetune.yaml data.max_length=32768 --cluster cluster.yaml"}});
  return [options] {
    LayoutReport report(*options);
    if (options->json)
      fmt::print("{}\n", report.to_json().dump());
    else
      report.print(options->top);
    return report.fits() ? kOk : kFailed;
  };
}

Run add_plan_calibrate(App& app) {
  auto options = std::make_shared<LayoutOptions>();
  app.add_option("DIR", options->runs, "output directories of finished trainings")->required();
  add_value(app, options->cluster,
            {"--cluster", "FILE", "cluster file (YAML) of the hardware that they ran on"})
      ->required();
  app.add_flag("--json", options->json, "print one JSON object");
  set_help(app,
           {.notes = {"Prints a new cluster file. Use short runs with different layouts and batch sizes."},
            .examples = {"troupe plan calibrate runs/a runs/b --cluster cluster.yaml > calibrated.yaml"}});
  return [options] { return print_calibration(*options); };
}

}  // namespace troupe::tools
