#include "actors/sweep/storage/saved_models.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>
#include <map>

#include "actors/support/observation/observation.h"
#include "actors/support/observation/path_rules.h"
#include "core/os/files.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::sweep {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kMaxSavedFiles = 200;  // A script may also save every sample of a dataset.

constexpr const char* kOwnVersionsPrefix = ".troupe-written-";

using Sources = std::map<fs::path, fs::path>;  // The files to copy, by their path inside files/.

// Logs and plots are not part of a model. The state for resuming a Trainer is several times as large as one.
bool is_part_of_model(const fs::path& name, const Sources& all) {
  std::string file = name.filename();
  bool is_training_state =
      name.parent_path().filename().native().starts_with("checkpoint-") &&
      std::ranges::any_of(std::array{"optimizer", "rng_state", "scaler", "scheduler", "trainer_state"},
                          [&](const char* start) { return file.starts_with(start); });
  if (is_training_state || file.starts_with("events.out.") ||
      text::is_one_of(text::lowercase(name.extension().native()),
                      {".png", ".jpg", ".jpeg", ".gif", ".pdf", ".mp4", ".wav", ".log", ".db"}))
    return false;
  if (all.contains(name.parent_path() / "config.json") ||
      all.contains(name.parent_path() / "adapter_config.json") ||
      all.contains(name.parent_path() / "tokenizer_config.json"))
    return true;
  auto start = read_file_part(all.at(name), 0, 1024);
  return start &&
         (start->find('\0') != std::string::npos || start->starts_with('\x80'));  // That is a pickle.
}

std::vector<fs::path> regular_files_in(const fs::path& directory) {
  std::vector<fs::path> files;
  std::error_code missing;
  for (const auto& entry : fs::recursive_directory_iterator(directory, missing)) {
    if (fs::is_regular_file(entry.symlink_status())) files.push_back(entry.path());
  }
  return files;
}

Sources find_saved_files(const std::string& trial_directory, const std::string& project,
                         const std::vector<std::string>& written) {
  Sources sources;
  auto add = [&](const fs::path& path, const fs::path& source) {
    fs::path name = path.lexically_relative(project);
    while (!name.empty() && *name.begin() == "..") name = name.lexically_relative("..");
    sources[name] = source;
  };
  for (const std::string& path : written) {
    if (fs::is_regular_file(fs::symlink_status(path))) add(path, path);
  }
  fs::path own = own_versions_of(trial_directory);
  for (const fs::path& file : regular_files_in(own)) add("/" / file.lexically_relative(own), file);
  for (const fs::path& file : regular_files_in(trial_directory + "/hydra"))
    sources[file.lexically_relative(trial_directory + "/hydra")] = file;
  return sources;
}

}  // namespace

std::string create_own_versions(const std::string& trial_directory, const std::string& project) {
  std::string own = own_versions_of(trial_directory);
  auto device_of = [](const std::string& path) {
    struct stat status{};
    return ::stat(path.c_str(), &status) == 0 ? status.st_dev : 0;
  };
  std::error_code error;
  if (device_of(trial_directory) != device_of(project)) {
    std::string near =
        fmt::format("{}/{}{:x}", project, kOwnVersionsPrefix, observation::hash_of(own.c_str()));
    if (fs::create_directory(near, error)) fs::create_directory_symlink(near, own, error);
  }
  fs::create_directories(own, error);
  return fs::weakly_canonical(own, error);
}

void remove_own_versions(const std::string& trial_directory) {
  std::error_code ignored;
  fs::path near = fs::read_symlink(own_versions_of(trial_directory), ignored);
  if (near.filename().native().starts_with(kOwnVersionsPrefix)) fs::remove_all(near, ignored);
  fs::remove_all(own_versions_of(trial_directory), ignored);
}

bool may_be_model(const std::string& path) { return is_part_of_model(path, {{path, path}}); }

std::optional<std::uint32_t> last_writer_of(const std::string& directory, const std::string& path) {
  std::error_code missing;
  fs::path text = fs::read_symlink(
      fmt::format("{}/{}", writers_of(directory), observation::hash_of(path.c_str())), missing);
  auto writer = observation::Writers(text.c_str()).of_version(observation::version_of(path).value_or(0));
  return writer == observation::Writers::kNone ? std::nullopt : std::optional<std::uint32_t>(writer);
}

// A file that is also in the working directory is copied, because the user may overwrite it there.
std::string keep_saved_models(const std::string& trial_directory, const std::string& project,
                              const std::vector<std::string>& written) try {
  Sources sources = find_saved_files(trial_directory, project, written);
  std::multimap<fs::file_time_type, fs::path, std::greater<>> models;
  for (const auto& [name, source] : sources) {
    if (is_part_of_model(name, sources)) models.emplace(fs::last_write_time(source), name);
  }
  std::size_t count = 0;
  for (const auto& [time, name] : models) {
    if (++count > kMaxSavedFiles)
      return fmt::format(
          "a trial keeps only the newest {} files that it saves; to keep all, save them in $TROUPE_TRIAL_DIR",
          kMaxSavedFiles);
    fs::path target = fs::path(trial_directory) / "files" / name;
    std::error_code error;
    if (fs::last_write_time(target, error) >= time && !error) continue;
    fs::create_directories(target.parent_path());
    fs::remove(target);
    const fs::path& source = sources.at(name);
    bool is_private = source.native().starts_with(trial_directory) && fs::hard_link_count(source) == 1;
    if (is_private) fs::create_hard_link(source, target, error);
    if (!is_private || error) fs::copy_file(source, target);
  }
  return "";
} catch (const fs::filesystem_error& error) {
  return fmt::format("cannot keep a copy of a saved model in the trial's directory: {}", error.what());
}

}  // namespace troupe::sweep
