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
  std::string aside = path + ".XXXXXX";
  if (::mkdtemp(aside.data()) == nullptr) throw_failure(system_error(errno, "cannot create " + aside));
  fs::permissions(aside, fs::status(sweep_directory).permissions());
  for (const EmbeddedFile& file : python_hook_files()) {
    fs::path target = fs::path(aside) / file.path;
    fs::create_directories(target.parent_path());
    write_file(target.string(), file.text);
  }
  std::error_code lost_race;
  fs::rename(aside, path, lost_race);
  if (lost_race) fs::remove_all(aside);
  return path;
}

}  // namespace troupe::sweep
