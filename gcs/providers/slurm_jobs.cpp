#include "gcs/providers/slurm_jobs.h"

#include <fmt/core.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "gcs/providers/node_command.h"

namespace troupe::gcs {
namespace {

using nlohmann::json;

// The first state is the one that counts; others are flags such as COMPLETING.
std::string state_of(const json& job) {
  const json& state = job.at("job_state");
  if (state.is_string()) return state.get<std::string>();
  return state.empty() ? "" : state.front().get<std::string>();
}

bool has_flag(const json& job, const char* flag) {
  const json& state = job.at("job_state");
  return state.is_array() && std::find(state.begin(), state.end(), flag) != state.end();
}

Machine::State phase_of(const json& job, const std::string& state) {
  static const std::set<std::string> kWait = {"PENDING", "CONFIGURING", "REQUEUED", "REQUEUE_HOLD",
                                              "SPECIAL_EXIT"};
  static const std::set<std::string> kRun = {"RUNNING",   "COMPLETING", "SUSPENDED", "STOPPED",
                                             "SIGNALING", "STAGE_OUT",  "RESIZING"};
  if (kWait.count(state) != 0) return Machine::State::queued;
  if (kRun.count(state) != 0 || has_flag(job, "COMPLETING")) return Machine::State::running;
  return Machine::State::ended;
}

std::string quoted(const std::string& text) {
  std::string out = "'";
  for (char c : text) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return out + "'";
}

}  // namespace

Result<std::vector<SlurmJob>> read_jobs(const std::string& text, const std::string& prefix) {
  std::vector<SlurmJob> all;
  try {
    json answer = json::parse(text);
    for (const json& job : answer.at("jobs")) {
      std::string name = job.at("name").is_string() ? job.at("name").get<std::string>() : "";
      if (name.rfind(prefix, 0) != 0) continue;
      std::string id = std::to_string(job.at("job_id").get<std::uint64_t>()), state = state_of(job);
      Machine machine{name.substr(prefix.size()), phase_of(job, state), "Slurm job "};
      machine.note.append(id).append(" is ").append(state);
      std::string reason = job.value("state_reason", "");
      if (machine.state != Machine::State::running && !reason.empty() && reason != "None")
        machine.note += " (" + reason + ")";
      all.push_back({std::move(id), std::move(machine)});
    }
  } catch (const json::exception& wrong) {
    return Error(ErrorKind::internal,
                 fmt::format("cannot parse the output of `squeue --json`: {}", wrong.what()));
  }
  return all;
}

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

// The agent takes the shell's place, so that the notice before the time limit reaches it.
std::string batch_script(const SlurmNode& node, const NodeType& type) {
  std::string script =
      "#!/bin/sh\nexport TROUPE_HOME=" + quoted(node.home) + "\nexec " + quoted(node.executable);
  for (const std::string& word : node_arguments(node.name, type)) script += " " + quoted(word);
  return script + " --host " + quoted(node.host) + " --notice " + agents_notice(type) + "\n";
}

}  // namespace troupe::gcs
