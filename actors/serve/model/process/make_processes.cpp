#include "actors/serve/model/process/make_processes.h"

#include <chrono>
#include <filesystem>
#include <fstream>

#include "actors/folders/temporary.h"
#include "actors/serve/model/process/model_process.h"
#include "actors/serve/model/process/runner.h"
#include "actors/serve/registry/format.h"
#include "actors/serve/registry/registry.h"
#include "troupe/program.h"

namespace troupe::serve {

namespace fs = std::filesystem;

namespace {

// Packages bring the backends without their large libraries. Asked so, the loader lists them and runs
// nothing.
bool has_its_libraries(const std::string& backend) {
  ChildProgram loader({.command = {"/usr/bin/env", "LD_TRACE_LOADED_OBJECTS=1", backend}});
  std::string list;
  while (loader.runs(std::chrono::seconds(1), [&](std::string_view text) { list += text; })) {
  }
  return list.find("not found") == list.npos;
}

}  // namespace

WorkerPool::Make make_processes(const ModelVersion& version, Blobs& blobs, const ModelOptions& options) {
  // The files stay where they are; the folder names them.
  auto place = std::make_shared<folders::TemporaryFolder>();
  const std::string& folder = place->path();
  ProcessOptions how{{}, folder, version.model, options.patience};
  for (const ModelFile& file : version.files) {
    fs::path at = place_in(folder, file);
    fs::create_directories(at.parent_path());
    fs::create_symlink(blobs.path(file.blob), at);
  }
  std::error_code none;
  fs::path backend = fs::read_symlink("/proc/self/exe", none).parent_path() / ("troupe-" + version.format);
  if (version.format == "program") {
    // A copy, since blobs are no programs.
    std::string program = folder + "/.program";
    fs::copy_file(blobs.path(program_of(version.files).blob), program);
    fs::permissions(program, fs::perms::owner_all);
    how.command = {program};
  } else if (options.python.empty() && fs::exists(backend, none) && has_its_libraries(backend)) {
    how.command = {backend};
  } else {
    std::ofstream(folder + "/.runner.py") << kPythonRunner;
    how.command = {options.python.empty() ? "python3" : options.python, "-u", folder + "/.runner.py"};
  }
  return
      [place, how](const std::stop_token& unwanted) { return std::make_unique<ModelProcess>(how, unwanted); };
}

}  // namespace troupe::serve
