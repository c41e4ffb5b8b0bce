// troupe train: checks the training file, and starts troupe-train, which is linked with libtorch.
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <filesystem>
#include <memory>

#include "actors/finetune/config.h"
#include "actors/finetune/run/rank_resources.h"
#include "actors/jobs/queries.h"
#include "core/os/process.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/own_program.h"
#include "troupe/errors.h"

namespace troupe::tools {
namespace {

struct TrainOptions {
  std::string file;
  std::optional<std::string> head;
  bool overwrite = false;
};

std::string find_trainer() {
  if (const char* given = std::getenv("TROUPE_TRAINER"); given != nullptr && *given != 0) return given;
  std::filesystem::path beside = std::filesystem::path(own_executable()).replace_filename("troupe-train");
  if (std::filesystem::exists(beside)) return beside;
  if (auto found = find_program("troupe-train")) return *found;
  throw Failed(
      "the program troupe-train is not installed; run `pip install --find-links DIRECTORY "
      "'troupe-cluster[train]'` with the directory of Troupe's wheels and use the troupe command of that "
      "environment, or run tools/install-trainer in Troupe's source directory, or set TROUPE_TRAINER to the "
      "program's path");
}

// Returns the resources of the trial or job in which the command runs, or nothing.
std::vector<finetune::NodeCapacity> reserved_capacity(const TrainOptions& options) {
  if (const char* cpus = std::getenv("TROUPE_TRIAL_CPUS")) {
    if (std::getenv("PET_NNODES") != nullptr)
      throw Failed("a trial of `troupe train` runs on one node; set troupe.nodes to 1");
    const char* gpus = std::getenv("TROUPE_TRIAL_GPUS");
    double amount = std::atof(cpus) > 0 ? std::atof(cpus) : 1;
    return {{amount, amount, gpus == nullptr ? 0 : std::atof(gpus)}};
  }
  const char* id = std::getenv("TROUPE_JOB");
  if (id == nullptr || options.head) return {};
  HeadClient client(options.head);
  std::uint64_t number = std::strtoull(id, nullptr, 10);
  if (!jobs::is_batch_job(client, number)) return {};
  std::shared_ptr<const JobSpec> spec = jobs::get_batch_job(client, number).spec;
  if (spec->launch != JobLaunch::once)
    throw Failed(
        "`troupe train` starts its ranks itself; submit the job without --launch, and set parallel.ranks");
  double cpus = spec->resources.amount("cpu");
  return std::vector<finetune::NodeCapacity>(spec->nodes, {cpus, cpus, spec->resources.amount("gpu")});
}

std::uint32_t ranks_per_reserved_node(const finetune::ParallelConfig& chosen,
                                      const finetune::NodeCapacity& node) {
  double ranks = node.cpus / chosen.cpus.value_or(1);
  if (double gpus = chosen.gpus.value_or(0); gpus > 0) ranks = std::min(ranks, node.gpus / gpus);
  return static_cast<std::uint32_t>(std::min(ranks + 1e-6, 65536.0));
}

finetune::ParallelConfig fit_ranks(finetune::ParallelConfig wanted,
                                   const std::vector<finetune::NodeCapacity>& reserved) {
  double gpus = reserved.front().gpus * static_cast<double>(reserved.size());
  if (!wanted.gpus && gpus > 0 && gpus < 1 && wanted.ranks == 1) wanted.gpus = gpus;
  finetune::ParallelConfig chosen = finetune::choose_rank_resources(wanted, reserved);
  if (double needed = chosen.gpus.value_or(0) * chosen.ranks; needed > gpus)
    throw Failed(fmt::format("parallel needs {} GPUs for its {} ranks, but the job or trial has reserved {}",
                             needed, chosen.ranks, gpus));
  if (double used = chosen.gpus.value_or(0) * std::max(chosen.ranks, chosen.max_ranks); used + 1 <= gpus)
    fmt::print(stderr,
               "warning: the ranks use {} of the {} reserved GPUs, and the others stay idle; check "
               "parallel.ranks, parallel.gpus and batch_size\n",
               used, gpus);
  if (!chosen.layout.divides_model()) return chosen;
  // Otherwise, the ranks would wait for other resources beside the reserved ones.
  std::size_t tensor = chosen.layout.tensor;
  std::uint32_t per_node = ranks_per_reserved_node(chosen, reserved.front());
  if (per_node / tensor * tensor * reserved.size() < chosen.ranks)
    throw Failed(
        fmt::format("parallel has {} ranks, of which {} must share a node, but the job or trial has reserved "
                    "{} nodes for {} ranks each",
                    chosen.ranks, tensor, reserved.size(), per_node));
  return chosen;
}

// Returns one rank for each reserved GPU, as far as the batch has rows for them.
std::uint32_t default_ranks(const finetune::Config& config,
                            const std::vector<finetune::NodeCapacity>& reserved) {
  auto devices = static_cast<std::uint32_t>(reserved.size()) *
                 static_cast<std::uint32_t>(std::max(reserved[0].gpus, 1.0));
  if (config.parallel.is_automatic) return devices;
  if (reserved[0].gpus < 1 || config.parallel.gpus == 0) return 1;
  return std::min(devices, config.batch_size / config.gradient_accumulation);
}

int start_training(const TrainOptions& options, std::vector<std::string> overrides) {
  for (const std::string& word : overrides) {
    if (word.find('=') != std::string::npos) continue;
    throw UsageError(word.starts_with('-')
                         ? "unknown option " + word
                         : fmt::format("KEY=VALUE: expected a setting such as steps=10, got \"{}\"", word));
  }
  finetune::Config config = finetune::read_config(options.file, overrides);
  std::string trainer = find_trainer();
  std::vector<std::string> arguments = {"run"};
  std::vector<finetune::NodeCapacity> reserved = reserved_capacity(options);
  if (!reserved.empty()) {
    if (config.parallel.has_default_ranks) {
      config.parallel.ranks = default_ranks(config, reserved);
      overrides.push_back(fmt::format("parallel.ranks={}", config.parallel.ranks));
    }
    finetune::ParallelConfig chosen = fit_ranks(config.parallel, reserved);
    if (chosen.is_automatic && chosen.ranks_per_node == 0)
      overrides.push_back(fmt::format("parallel.ranks_per_node={}",
                                      std::max(ranks_per_reserved_node(chosen, reserved.front()), 1U)));
    overrides.push_back(fmt::format("parallel.cpus={}", chosen.cpus.value_or(1)));
    overrides.push_back(fmt::format("parallel.gpus={}", chosen.gpus.value_or(0)));
  }
  arguments.emplace_back("--forget");  // A training must not keep the durable actors of other programs busy.
  // The trial already holds its resources, so its ranks run on a private cluster that has exactly those.
  if (std::getenv("TROUPE_TRIAL_CPUS") != nullptr) {
    arguments.insert(arguments.end(),
                     {"--local", "--cpus", fmt::format("{}", std::max(reserved[0].cpus, 1.0)), "--gpus",
                      fmt::format("{}", std::ceil(reserved[0].gpus))});
  } else if (options.head) {
    arguments.insert(arguments.end(), {"--head", *options.head});
  }
  arguments.insert(arguments.end(), {trainer, options.file});
  if (options.overwrite) arguments.emplace_back("--overwrite");
  arguments.insert(arguments.end(), overrides.begin(), overrides.end());
  restart_with(arguments);
}

}  // namespace

Run add_train(App& app) {
  auto options = std::make_shared<TrainOptions>();
  app.allow_extras();
  app.add_option("FILE", options->file, "training file (YAML)")->required();
  app.add_flag("--overwrite", options->overwrite,
               "replace an earlier run in the output directory instead of resuming it");
  add_head_option(app, options->head);
  set_help(app, {.arguments = "[KEY=VALUE...]",
                 .notes = {"Each KEY=VALUE overrides a setting of the file.",
                           "Running the same command again resumes from the latest checkpoint.",
                           "If no cluster is running, a temporary one is started."},
                 .examples = {"troupe train finetune.yaml",
                              "troupe train finetune.yaml optimizer.lr=1e-4 output=runs/slow"}});
  return [options, &app] {
    try {
      return start_training(*options, app.remaining());
    } catch (const Failure& failure) {
      throw Failed(failure.error());
    }
  };
}

}  // namespace troupe::tools
