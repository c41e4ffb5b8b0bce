#include "core/programs/python_interpreters.h"

#include <algorithm>

#include "core/os/process.h"

namespace troupe {
namespace {

// Packages are in PREFIX/lib/python3.X/site-packages. The prefix of `pip install --user` has no interpreter.
std::string interpreter_of_own_package() {
  std::filesystem::path versioned = package_directory_of(own_executable()).parent_path();
  if (!versioned.filename().string().starts_with("python3")) return "";
  auto in_prefix = find_program(versioned.parent_path().parent_path() / "bin" / versioned.filename());
  return in_prefix ? *in_prefix : versioned.filename().string();
}

}  // namespace

std::filesystem::path package_directory_of(const std::filesystem::path& file) {
  for (auto directory = file; directory.has_relative_path(); directory = directory.parent_path()) {
    if (directory.filename() == "site-packages" || directory.filename() == "dist-packages") return directory;
  }
  return {};
}

std::vector<std::string> python_interpreters() {
  std::vector<std::string> interpreters;
  for (const std::string& name : {environment_value("TROUPE_PYTHON"), environment_value(kNodePythonVariable),
                                  interpreter_of_own_package(), std::string("python3")}) {
    if (name.empty()) continue;
    auto found = find_program(name);
    if (!found) continue;
    std::error_code error;
    // Links are not resolved, because they are what distinguishes a virtual environment.
    std::string path = std::filesystem::absolute(*found, error);
    if (!error && std::ranges::count(interpreters, path) == 0) interpreters.push_back(path);
  }
  return interpreters;
}

}  // namespace troupe
