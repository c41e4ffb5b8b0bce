#include "actors/serve/process/make_processes.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>

#include "actors/serve/process/model_directory.h"
#include "actors/serve/process/model_process.h"
#include "actors/serve/registry/registry.h"
#include "actors/serve/registry/triton.h"
#include "core/os/process.h"
#include "troupe/errors.h"
#include "troupe/program.h"

namespace troupe::serve {

namespace fs = std::filesystem;

namespace {

// Packages install the backends without their large libraries. In this mode, the dynamic loader only lists
// the libraries, and does not run the program.
bool has_its_libraries(const std::string& backend) {
  ChildProgram loader({.command = {"/usr/bin/env", "LD_TRACE_LOADED_OBJECTS=1", backend}});
  std::string list;
  while (loader.runs(std::chrono::seconds(1), [&](std::string_view text) { list += text; })) {
  }
  return list.find("not found") == list.npos;
}

// Returns the program with this name beside the running one, or an empty string.
std::string sibling_program(const std::string& name) {
  std::error_code none;
  fs::path program = fs::path(own_executable()).parent_path() / name;
  return fs::exists(program, none) ? program.string() : "";
}

// The original directories come last, for the plugins that a library loads from its own directory.
std::string library_path_of(const ModelVersion& version, const std::string& directory,
                            const std::vector<std::string>& environment) {
  constexpr std::string_view kName = "LD_LIBRARY_PATH=";
  std::string copies;
  std::string originals;
  for (const ModelFile& file : version.files) {
    if (!is_library(file)) continue;
    copies += fs::path(model_file_path(directory, file)).parent_path().string() + ":";
    originals += ":" + fs::path(file.path.substr(kLibraryPrefix.size())).parent_path().string();
  }
  const char* inherited = std::getenv("LD_LIBRARY_PATH");
  for (const std::string& variable : environment)
    if (variable.starts_with(kName)) inherited = variable.c_str() + kName.size();
  bool inherits = inherited != nullptr && *inherited != 0;
  return std::string(kName) + copies + (inherits ? inherited + originals : originals.substr(1));
}

// Returns the commands to try, in order. A native backend may be too old for a file that Python can load.
std::vector<std::vector<std::string>> commands_for(const ModelOptions& options, const fs::path& directory) {
  if (options.choice.format == "program") return {{directory / ModelDirectory::kProgram}};
  std::vector<std::vector<std::string>> out;
  std::string backend = sibling_program("troupe-" + options.choice.format);
  if (options.python.empty() && options.requirements.empty() && !backend.empty() &&
      has_its_libraries(backend))
    out.push_back({backend});
  out.push_back(
      {options.python.empty() ? "python3" : options.python, "-u", directory / ModelDirectory::kPythonScript});
  return out;
}

}  // namespace

ProcessOptions process_options(const std::vector<std::string>& command, const ModelVersion& version,
                               const std::string& directory, const ModelOptions& options) {
  ProcessOptions out{{}, {}, directory, version.model, options.limits, options.warmup.requests.size()};
  if (std::string supervisor = sibling_program("troupe"); !supervisor.empty())
    out.command = {supervisor, std::string(kReplicaSupervisorArgument), std::to_string(::getpid())};
  // The variables of the dynamic loader must not apply to the supervisor.
  std::vector<std::string> for_loader;
  for (const std::string& variable : options.environment)
    (variable.starts_with("LD_") ? for_loader : out.environment).push_back(variable);
  if (is_library(version.files.back())) for_loader.push_back(library_path_of(version, directory, for_loader));
  if (!for_loader.empty()) out.command.emplace_back("/usr/bin/env");
  out.command.insert(out.command.end(), for_loader.begin(), for_loader.end());
  out.command.insert(out.command.end(), command.begin(), command.end());
  out.environment.push_back("TROUPE_MODEL_FORMAT=" + options.choice.format);
  out.environment.push_back("TROUPE_MODEL_FILE=" + options.choice.file);
  out.environment.push_back("TROUPE_MODEL_REQUIREMENTS=" + options.requirements);
  return out;
}

WorkerPool::Make make_processes(const ModelVersion& version, Blobs& blobs, const ModelOptions& options) {
  auto directory = std::make_shared<ModelDirectory>(
      version, blobs, options.choice.format == "program" ? options.choice.file : "");
  if (options.choice.format == kTritonFormat) {
    auto repository = TritonRepository::read(version.files, version.model, blobs);
    directory->add_file(ModelDirectory::kTritonModels, repository.to_json());
  }
  std::vector<ProcessOptions> attempts;
  for (const auto& command : commands_for(options, directory->path()))
    attempts.push_back(process_options(command, version, directory->path(), options));
  return [directory, attempts](const std::stop_token& unwanted) -> std::unique_ptr<Worker> {
    directory->restore();
    std::string earlier;
    for (auto attempt = attempts.begin();; ++attempt) {
      try {
        return std::make_unique<ModelProcess>(*attempt, unwanted,
                                              [directory] { return directory->written_files(); });
      } catch (const ActorDied& failure) {
        if (attempt + 1 == attempts.end())
          throw_failure(Error(ErrorKind::actor_died, earlier + failure.error().message));
        earlier = failure.error().message + "\nThen with Python, ";
      }
    }
  };
}

}  // namespace troupe::serve
