#include "tools/troupe/slurm/commands.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "actors/jobs/errors.h"
#include "core/base/version.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "runtime/slurm/submitted_script.h"
#include "tools/troupe/cli/own_program.h"
#include "tools/troupe/slurm/command_line.h"
#include "tools/troupe/slurm/srun.h"
#include "tools/troupe/slurm/step_channel.h"
#include "tools/troupe/slurm/step_runner.h"

namespace troupe::tools {
namespace slurm_commands {
namespace {

bool is_in_slurm_job() { return !environment_value(slurm::kDirectoryVariable).empty(); }

int dispatch(const std::string& name, Words words) {
  if (name == "srun" && words.size() == 3 && words[0] == kRelayArgument)
    return relay_to_runner(words[1], words[2]);
  if (name == "srun" && words == Words{slurm::kRunnerArgument}) return run_step_tasks();
  if (std::optional<std::string> real = find_real_command(name)) {
    words.insert(words.begin(), *real);
    replace_process(std::move(words));
  }
  if (words == Words{"--version"} || words == Words{"-V"}) {
    fmt::print("slurm {} (Troupe {})\n", kSlurmVersion, version());
    return kOk;
  }
  if (name == "srun") return is_in_slurm_job() ? run_srun(words) : run_srun_outside_job(words);
  if (name == "sacct") return run_sacct(words);
  if (name == "sbatch") return run_sbatch(words);
  if (name == "scancel") return run_scancel(words);
  if (name == "scontrol") return run_scontrol(words);
  return name == "sinfo" ? run_sinfo(words) : run_squeue(words);
}

}  // namespace

std::optional<std::string> find_real_command(const std::string& name) {
  if (environment_value("TROUPE_SLURM", is_in_slurm_job() ? "1" : "0") == "1") return std::nullopt;
  if (name == "srun" && is_in_slurm_job()) return std::nullopt;  // Only this one can start steps in the job.
  for (const std::string& directory : text::split(environment_value("PATH"), ':')) {
    std::filesystem::path file = std::filesystem::path(directory.empty() ? "." : directory) / name;
    std::error_code error;
    // The link of any Troupe installation would pass the command back.
    bool is_troupe = std::filesystem::canonical(file, error).filename() == "troupe" ||
                     std::filesystem::equivalent(file, own_executable(), error);
    if (!is_troupe && std::filesystem::is_regular_file(file, error) && ::access(file.c_str(), X_OK) == 0)
      return file;
  }
  return std::nullopt;
}

}  // namespace slurm_commands

std::optional<int> run_slurm_command(const std::vector<std::string>& arguments) {
  std::string name = arguments.empty() ? "" : std::filesystem::path(arguments.front()).filename().string();
  if (std::ranges::count(slurm::kCommands, name) == 0) return std::nullopt;
  try {
    int status = slurm_commands::dispatch(name, {arguments.begin() + 1, arguments.end()});
    if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) throw Failed("cannot write the output");
    return status;
  } catch (const slurm_commands::HelpRequested& help) {
    fmt::print("This is Troupe's {}. It supports these options of Slurm:\n{}", name, help.what());
    return kOk;
  } catch (const Failure& failure) {
    std::fprintf(stderr, "%s: error: %s\n", name.c_str(), failure.error().message.c_str());
  } catch (const std::exception& failure) {
    std::fprintf(stderr, "%s: error: %s\n", name.c_str(), failure.what());
  }
  return kFailed;
}

}  // namespace troupe::tools
