#include "actors/serve/model/process/make_processes.h"

#include <fcntl.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "actors/serve/model/process/model_process.h"
#include "actors/serve/model/process/runner.h"
#include "actors/serve/registry/format.h"
#include "actors/serve/registry/registry.h"
#include "actors/support/folders/temporary.h"
#include "troupe/errors.h"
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

// Not fs::copy_file: a replica that starts meanwhile would keep that copy open, and nobody could run it.
void copy_blob(const std::string& from, const std::string& to) {
  int in = ::open(from.c_str(), O_RDONLY | O_CLOEXEC);
  int out = in < 0 ? -1 : ::open(to.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0700);
  ssize_t sent = out < 0 ? -1 : 1;
  while (sent > 0) sent = ::sendfile(out, in, nullptr, std::size_t{1} << 30);
  int error = errno;
  for (int one : {in, out})
    if (one >= 0) ::close(one);
  if (sent < 0) throw_failure(system_error(error, "cannot copy " + from + " to " + to));
}

// Copies, which the model may change, run and find its folder by. Large files stay where they are.
void lay_out(const ModelVersion& version, Blobs& blobs, const std::string& folder) {
  constexpr std::uint64_t kLargestCopy = std::uint64_t{64} << 20;
  for (const ModelFile& file : version.files) {
    fs::path at = place_in(folder, file);
    fs::create_directories(at.parent_path());
    if (file.size <= kLargestCopy)
      copy_blob(blobs.path(file.blob), at);
    else
      fs::create_symlink(blobs.path(file.blob), at);
  }
}

// The original directories come last, for the plugins that a library loads from its own directory.
std::string library_path_of(const ModelVersion& version, const std::string& folder) {
  std::string copies;
  std::string originals;
  for (const ModelFile& file : version.files) {
    if (!is_library(file)) continue;
    copies += fs::path(place_in(folder, file)).parent_path().string() + ":";
    originals += ":" + fs::path(file.path.substr(kLibraryPrefix.size())).parent_path().string();
  }
  const char* inherited = std::getenv("LD_LIBRARY_PATH");
  bool inherits = inherited != nullptr && *inherited != 0;
  return "LD_LIBRARY_PATH=" + copies + (inherits ? inherited + originals : originals.substr(1));
}

}  // namespace

WorkerPool::Make make_processes(const ModelVersion& version, Blobs& blobs, const ModelOptions& options) {
  auto place = std::make_shared<folders::TemporaryFolder>();
  const std::string& folder = place->path();
  ProcessOptions how{{}, folder, version.model, options.patience};
  lay_out(version, blobs, folder);
  std::error_code none;
  fs::path backend = fs::read_symlink("/proc/self/exe", none).parent_path() / ("troupe-" + version.format);
  if (version.format == "program") {
    // A copy, since blobs are no programs.
    std::string program = folder + "/.program";
    copy_blob(blobs.path(program_of(version.files).blob), program);
    how.command = {program};
    if (is_library(version.files.back()))
      how.command = {"/usr/bin/env", library_path_of(version, folder), program};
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
