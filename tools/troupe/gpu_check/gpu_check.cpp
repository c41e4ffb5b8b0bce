// troupe gpu-check. Each step is a process of its own, because CUDA cannot recover from many failures.
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <thread>

#include "actors/support/checked.h"
#include "core/base/version.h"
#include "core/os/files.h"
#include "core/os/process.h"
#include "core/programs/python_interpreters.h"
#include "core/text/strings.h"
#include "runtime/agent/visible_gpus.h"
#include "runtime/device/device_driver.h"
#include "runtime/device/torch_installation.h"
#include "runtime/group/gpu_inventory.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/gpu_check/actor_checks.h"
#include "tools/troupe/gpu_check/python_files.h"
#include "tools/troupe/gpu_check/report.h"

namespace troupe::gpu_check {
namespace {

namespace fs = std::filesystem;
using std::chrono::minutes;
using tools::kFailed;
using tools::kOk;

struct GpuCheckOptions {
  ActorCheckOptions actors;
  std::optional<std::string> head;
  std::string report = "gpu-check.txt";
  int emulated_gpus = 0;
  bool cluster = false;
  bool only_actors = false;
};

class ScratchDirectory {
 public:
  ScratchDirectory() : path_(fs::temp_directory_path() / "troupe-gpu-check-XXXXXX") {
    if (::mkdtemp(path_.data()) == nullptr)
      throw tools::Failed(system_error(errno, "cannot create " + path_));
  }
  ScratchDirectory(const ScratchDirectory&) = delete;
  ScratchDirectory& operator=(const ScratchDirectory&) = delete;
  ~ScratchDirectory() {
    std::error_code ignored;
    fs::remove_all(path_, ignored);
  }
  fs::path path() const { return path_; }

 private:
  std::string path_;
};

fs::path find_emulator() {
  fs::path programs = fs::path(own_executable()).parent_path();
  for (const fs::path& directory :
       {programs / "gpu_emulator", programs.parent_path() / "lib/troupe/gpu_emulator"}) {
    if (fs::exists(directory / "libcuda.so.1")) return directory;
  }
  throw tools::Failed("this installation has no GPU emulator in " + (programs / "gpu_emulator").string() +
                      "; install the wheel troupe-cluster, or build the target gpu_emulator");
}

class GpuCheck {
 public:
  explicit GpuCheck(const GpuCheckOptions& options) : options_(options), report_(options.report) {}

  int run() {
    try {
      return run_steps();
    } catch (const Interrupted&) {
      report_.print("gpu-check: interrupted");
      return 128 + SIGINT;
    }
  }

 private:
  int run_steps() {
    if (!is_built_with_gpu_support()) {
      problems_.push_back(why_no_device_driver());
      return finish(kFailed);
    }
    if (options_.emulated_gpus > 0) use_emulator();
    describe_machine();
    if (!run_doctor()) return finish(kFailed);
    int actors = run_actors();
    if (actors == kNoGpu) {
      report_.print("gpu-check: no GPU was found that Troupe can use, so nothing was verified");
      return kNoGpu;
    }
    bool has_passed = actors == kOk || actors == kPartlySkipped;
    int workloads = has_passed && !options_.cluster ? run_workloads() : kOk;
    if (auto violations = read_file(scratch_.path() / "violations"))
      problems_.emplace_back(text::trim(*violations));
    if (!has_passed || (workloads != kOk && workloads != kPartlySkipped) || !problems_.empty())
      return finish(kFailed);
    return finish(std::max(actors, workloads));
  }

  int finish(int outcome) {
    report_.print("\nThis report is in " + report_.path());
    for (const std::string& problem : problems_) report_.print("error: " + problem);
    if (outcome == kFailed) {
      report_.print("gpu-check: failed");
      return kFailed;
    }
    report_.print(fmt::format("gpu-check: ok{}{}", options_.emulated_gpus > 0 ? " on the emulator" : "",
                              outcome == kPartlySkipped ? ", but some checks were skipped" : ""));
    return kOk;
  }

  // The steps and their workers inherit the variables.
  void use_emulator() {
    std::string libraries = environment_value("LD_LIBRARY_PATH");
    libraries = find_emulator().string() + (libraries.empty() ? "" : ":") + libraries;
    ::setenv("LD_LIBRARY_PATH", libraries.c_str(), 1);
    ::setenv("TROUPE_EMULATOR_GPUS", std::to_string(options_.emulated_gpus).c_str(), 1);
    if (!options_.cluster) ::setenv("TROUPE_EMULATOR_DIRECTORY", scratch_.path().c_str(), 1);
    ::unsetenv("CUDA_VISIBLE_DEVICES");
    report_.print(
        fmt::format("{} emulated GPUs: the times below say nothing about hardware", options_.emulated_gpus));
  }

  void describe_machine() {
    utsname system{};
    ::uname(&system);
    report_.print(fmt::format("troupe {}, {} {} {}, {} CPUs, {:%FT%TZ}", version(), system.sysname,
                              system.release, system.machine, std::thread::hardware_concurrency(),
                              fmt::gmtime(std::time(nullptr))));
    for (const std::string& variable : overlay_environment({}, {})) {
      if (variable.starts_with("NCCL_") || variable.starts_with("CUDA_")) report_.print(variable);
    }
    auto smi = find_program("nvidia-smi");
    if (!smi || options_.emulated_gpus > 0) return;
    report_.run({*smi}, minutes(1));
    report_.run({*smi, "topo", "-m"}, minutes(1));
  }

  // Returns whether the doctor could examine the machine or the cluster.
  bool run_doctor() {
    std::vector<std::string> command = {own_executable(), "doctor", "--json"};
    if (options_.cluster) command.emplace_back("--cluster");
    std::string json;
    report_.run(command, minutes(10), [&](const std::string& line) {
      // Warnings may come before the list.
      if (!json.empty() || line == "[")
        json += line;
      else
        report_.print(line);
    });
    auto rows = nlohmann::json::parse(json.substr(0, json.rfind(']') + 1), nullptr, false);
    if (!rows.is_array()) return false;
    report_.print("\nSetup:");
    for (const nlohmann::json& row : rows) {
      auto field = [&](const char* key) {
        return row.at(key).is_null() ? "" : row.at(key).get<std::string>();
      };
      std::string check = field("check") + (field("node").empty() ? "" : " of " + field("node"));
      std::string detail = field("detail") + (field("fix").empty() ? "" : "; fix: " + field("fix"));
      report_.print(fmt::format("  {:<38} {}: {}", check, field("status"), detail));
      if (field("status") == "error") problems_.push_back(fmt::format("{}: {}", check, detail));
    }
    return true;
  }

  int run_actors() {
    constexpr std::size_t kShownLines = 40;
    report_.print("\nWith one actor for each GPU:");
    std::vector<std::string> command = {own_executable(), "gpu-check", "--actors",
                                        fmt::format("--kills={}", options_.actors.kills),
                                        fmt::format("--seed={}", options_.actors.first_seed)};
    if (!options_.cluster) command.insert(command.begin(), {own_executable(), "run", "--local", "--forget"});
    std::vector<std::string> others;
    int status = report_.run(command, minutes(15 + options_.actors.kills), [&](const std::string& line) {
      if (line.starts_with(kRowPrefix))
        report_.print("  " + line.substr(kRowPrefix.size()));
      else
        others.push_back(line);
    });
    if (status == kOk || status == kPartlySkipped) return status;
    for (std::size_t i = others.size() - std::min(others.size(), kShownLines); i < others.size(); ++i)
      report_.print(others[i]);
    return status;
  }

  std::vector<std::string> gpu_names() const {
    std::vector<std::string> names;
    names.reserve(static_cast<std::size_t>(options_.emulated_gpus));
    for (int gpu = 0; gpu < options_.emulated_gpus; ++gpu) names.push_back(std::to_string(gpu));
    if (!names.empty()) return names;
    const char* listed = std::getenv("CUDA_VISIBLE_DEVICES");
    return visible_gpus(listed == nullptr ? std::nullopt : std::optional(text::split(listed, ',')));
  }

  int run_workloads() {
    report_.print("\nWith a cluster of up to two nodes on this machine:");
    std::vector<std::string> interpreters = python_interpreters();
    if (interpreters.empty()) {
      report_.print("  skipped: it needs python3");
      return kPartlySkipped;
    }
    TorchInstallation torch = find_torch();
    for (const auto& [name, content] : python_files())
      checked(replace_file(scratch_.path() / name, content, {.syncs = false}));
    return report_.run(
        {torch.problem.empty() ? torch.python : interpreters.front(), "-u", scratch_.path() / "workloads.py",
         own_executable(), fmt::format("{}", fmt::join(gpu_names(), ","))},
        minutes(60));
  }

  const GpuCheckOptions& options_;
  Report report_;
  ScratchDirectory scratch_;
  std::vector<std::string> problems_;
};

}  // namespace
}  // namespace troupe::gpu_check

namespace troupe::tools {

Run add_gpu_check(App& app) {
  auto options = std::make_shared<gpu_check::GpuCheckOptions>();
  app.add_flag("--cluster", options->cluster,
               "check the free GPUs of all nodes together, instead of this machine; --head implies it");
  add_integer(
      app, options->emulated_gpus,
      {"--emulate", "GPUS", "number of emulated GPUs, or 4 without a value (default: real GPUs)", "4"}, 1, 15)
      ->expected(0, 1);
  add_integer(app, options->actors.kills,
              {"--kills", "N", "number of times that a rank is killed and its group re-forms"}, 0, 999'999);
  add_integer(app, options->actors.first_seed,
              {"--seed", "N", "seed of the operations during which the first rank is killed"}, 0,
              1'000'000'000);
  add_value(app, options->report, {"--report", "FILE", "output file for a copy of the results"});
  add_head_option(app, options->head);
  app.add_flag("--actors", options->only_actors, "run only the actors' checks, on the current cluster")
      ->hide();
  app.add_flag("--job", options->actors.is_job, "with --actors, run the collectives on the GPUs of this job")
      ->hide();
  set_help(app,
           {.notes = {"The GPUs must be idle. With the trainer installed, the check of a machine also trains "
                      "and serves a model.",
                      "The exit status is 0 if the checks pass, 1 if one fails, and 3 if there is no GPU."},
            .examples = {"troupe gpu-check", "troupe gpu-check --cluster", "troupe gpu-check --emulate 2"}});
  return [options] {
    if (options->only_actors) return gpu_check::run_actor_checks(options->actors);
    if (options->head) ::setenv("TROUPE_HEAD", options->head->c_str(), 1);
    options->cluster = options->cluster || options->head.has_value();
    return gpu_check::GpuCheck(*options).run();
  };
}

}  // namespace troupe::tools
