#include "tools/troupe/slurm/commands.h"

#include <fmt/core.h>

#include <filesystem>

#include "actors/jobs/errors.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "runtime/slurm/hostlist.h"
#include "tools/troupe/slurm/srun.h"
#include "tools/troupe/slurm/step_channel.h"
#include "tools/troupe/slurm/step_runner.h"

namespace troupe::tools {
namespace {

int run_scontrol(const std::vector<std::string>& words) {
  bool shows = (words.size() == 2 || words.size() == 3) && words[0] == "show";
  std::string what = shows ? text::lowercase(words[1]) : "";
  if (!text::is_one_of(what, {"hostname", "hostnames", "hostlist"}))
    throw_invalid(
        "Troupe supports only `scontrol show hostnames` and `scontrol show hostlist`, got `{}`; see `troupe "
        "job --help`",
        text::one_line(text::quoted_command(words)));
  std::vector<std::string> names =
      checked(slurm::expand_hostlist(words.size() == 3 ? words[2] : environment_value("SLURM_JOB_NODELIST")));
  if (what == "hostlist") names = {slurm::compress_hostlist(names)};
  for (const std::string& name : names) fmt::print("{}\n", name);
  return std::fflush(stdout) == 0 ? 0 : 1;
}

}  // namespace

std::optional<int> run_slurm_command(const std::vector<std::string>& arguments) {
  std::string name = arguments.empty() ? "" : std::filesystem::path(arguments.front()).filename().string();
  if (name != "srun" && name != "scontrol") return std::nullopt;
  std::vector<std::string> words(arguments.begin() + 1, arguments.end());
  try {
    if (name == "scontrol") return run_scontrol(words);
    if (words.size() == 3 && words[0] == kRelayArgument) return relay_to_runner(words[1], words[2]);
    return words == std::vector<std::string>{slurm::kRunnerArgument} ? run_step_tasks() : run_srun(words);
  } catch (const Failure& failure) {
    std::fprintf(stderr, "%s: error: %s\n", name.c_str(), failure.error().message.c_str());
  } catch (const std::exception& failure) {
    std::fprintf(stderr, "%s: error: %s\n", name.c_str(), failure.what());
  }
  return 1;
}

}  // namespace troupe::tools
