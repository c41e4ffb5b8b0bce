#include "actors/serve/process/installed_engines.h"

#include <fmt/core.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>

#include "actors/support/directories/temporary.h"
#include "troupe/errors.h"

namespace troupe::serve {

std::optional<std::string> variable_in(const std::vector<std::string>& environment, std::string_view name) {
  const std::string prefix = std::string(name) + "=";
  for (auto variable = environment.rbegin(); variable != environment.rend(); ++variable)
    if (variable->starts_with(prefix)) return variable->substr(prefix.size());
  const char* inherited = std::getenv(std::string(name).c_str());
  return inherited == nullptr ? std::nullopt : std::optional<std::string>(inherited);
}

std::string program_in_path(const std::string& name, const std::vector<std::string>& environment) {
  std::istringstream path(variable_in(environment, "PATH").value_or(""));
  for (std::string directory; std::getline(path, directory, ':');) {
    std::filesystem::path program = std::filesystem::path(directory) / name;
    std::error_code ignored;
    if (std::filesystem::is_regular_file(program, ignored) && ::access(program.c_str(), X_OK) == 0)
      return std::filesystem::absolute(program);
  }
  return "";
}

InstalledEngines engines_in_path(const EngineOptions& options, const std::vector<std::string>& environment) {
  auto command_of = [](const std::string& preset, const std::string& program) {
    return preset == "llama-server" ? std::vector{program} : std::vector<std::string>{program, "serve"};
  };
  if (!options.executable.empty()) return {{options.name, command_of(options.name, options.executable)}};
  InstalledEngines out;
  for (std::string preset : {"llama-server", "vllm", "sglang", "transformers", "tensorrt-llm"}) {
    std::string program = program_in_path(preset == "tensorrt-llm" ? "trtllm-serve" : preset, environment);
    if (!program.empty()) out.emplace(preset, command_of(preset, program));
  }
  return out;
}

PythonEnvironment inspect_python(const ProcessOptions& script, const std::stop_token& unwanted) {
  directories::TemporaryDirectory directory;
  ProcessOptions options = script;
  options.command.push_back(directory.path() + "/engines.json");
  ReplicaProgram program(options);
  auto fail = [&](const std::string& why) {
    throw_failure(Error(ErrorKind::actor_died,
                        fmt::format("the model's Python interpreter {}:\n{}", why, program.last_output())));
  };
  for (auto end = std::chrono::steady_clock::now() + script.limits.load;
       program.runs(std::chrono::milliseconds(100));) {
    if (unwanted.stop_requested()) fail("is no longer needed");
    if (std::chrono::steady_clock::now() > end) fail("timed out (load_timeout)");
  }
  auto found = nlohmann::json::parse(std::ifstream(options.command.back()), nullptr, false);
  if (!found.is_object()) fail(program.ending());
  return {found.at("directory"), found.at("engines")};
}

}  // namespace troupe::serve
