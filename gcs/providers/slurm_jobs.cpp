#include "gcs/providers/slurm_jobs.h"

#include <fmt/core.h>

#include "gcs/providers/node_command.h"

namespace troupe::gcs {
namespace {

// Sets $left to the seconds until the Slurm job's time limit, or leaves it empty. Unlike the configured
// limit, this covers a partition's default and --time-min. Slurm sets SLURM_JOB_END_TIME from 23.02 on.
constexpr const char* kFindTimeLeft = R"script(if [ "${SLURM_JOB_END_TIME:-0}" -gt 0 ]; then
  left=$((SLURM_JOB_END_TIME - $(date +%s)))
else
  left=$(timeout 10 squeue --noheader --jobs="$SLURM_JOB_ID" --format=%L | awk -F '[-:]' '
    /^([0-9]+-)?([0-9]+:)+[0-9]+$/ {
      printf "%d", $NF + 60 * $(NF - 1) + (NF > 2 ? 3600 * $(NF - 2) : 0) + (NF > 3 ? 86400 * $1 : 0)
      exit
    }')
fi
)script";

std::string quoted(const std::string& text) {
  std::string out = "'";
  for (char c : text) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return out + "'";
}

}  // namespace

std::vector<std::string> sbatch_command(const SlurmNode& node, const NodeType& type) {
  auto whole = [&](const char* resource) {
    return std::to_string((type.resources.units(resource) + Resources::kOne - 1) / Resources::kOne);
  };
  constexpr std::int64_t kMebi = Resources::kOne << 20;
  std::vector<std::string> command = {"sbatch",
                                      "--parsable",
                                      "--no-requeue",
                                      "--nodes=1",
                                      "--ntasks=1",
                                      "--job-name=" + node.prefix + node.name,
                                      "--cpus-per-task=" + whole("cpu"),
                                      "--output=" + node.home + "/" + node.name + ".log",
                                      "--signal=B:TERM@" + std::to_string(notice_of(type))};
  if (std::int64_t memory = type.resources.units("memory"); memory > 0)
    command.push_back("--mem=" + std::to_string((memory + kMebi - 1) / kMebi) + "M");
  if (type.resources.units("gpu") > 0) command.push_back("--gres=gpu:" + whole("gpu"));
  for (const auto& [setting, value] : type.settings)
    if (setting != "notice" && setting != "price")
      command.push_back(std::string("--").append(setting).append("=").append(value));
  command.insert(command.end(), type.options.begin(), type.options.end());
  return command;
}

// The script execs the agent, so that the agent receives the signal before the time limit.
std::string batch_script(const SlurmNode& node, const NodeType& type) {
  std::string script = "#!/bin/sh\nexport TROUPE_HOME=" + quoted(node.home) + "\n" + kFindTimeLeft;
  script +=
      fmt::format("lifetime={}\n", type.lifetime > 0 ? std::to_string(type.lifetime / 1000) : std::string());
  script += fmt::format("[ -z \"$left\" ] || lifetime=$((left > {0} ? left - {0} : 1))\n", notice_of(type));
  script += "exec " + quoted(node.executable);
  for (const std::string& word : node_arguments(node.name, type)) script += " " + quoted(word);
  script += " --host " + quoted(node.host) + " --grace-period " + agent_grace_period(type);
  return script + " ${lifetime:+--lifetime ${lifetime}s}\n";
}

}  // namespace troupe::gcs
