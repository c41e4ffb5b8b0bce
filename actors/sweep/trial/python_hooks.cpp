#include "actors/sweep/trial/python_hooks.h"

#include <cstdlib>
#include <filesystem>

#include "actors/sweep/storage/directory.h"
#include "troupe/errors.h"

namespace troupe::sweep {

std::string install_python_hooks(const std::string& sweep_directory) {
  namespace fs = std::filesystem;
  // The digest keeps a sweep that is resumed by a later release from using outdated modules.
  std::string path = sweep_directory + "/python-" + kPythonHooksDigest;
  if (fs::exists(path)) return path;
  std::string staging = path + ".XXXXXX";
  if (::mkdtemp(staging.data()) == nullptr) throw_failure(system_error(errno, "cannot create " + staging));
  fs::permissions(staging, fs::status(sweep_directory).permissions());
  for (const EmbeddedFile& file : python_hook_files()) {
    fs::path target = fs::path(staging) / file.path;
    fs::create_directories(target.parent_path());
    write_file(target.string(), file.text);
  }
  std::error_code lost_race;
  fs::rename(staging, path, lost_race);
  if (lost_race) fs::remove_all(staging);
  return path;
}

}  // namespace troupe::sweep
