// The files that trials write outside of $TROUPE_TRIAL_DIR; see docs/design/observation.md.
//
// Any thread and process. The functions throw nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace troupe::sweep {

inline std::string writers_of(const std::string& directory) { return directory + "/.writers"; }
inline std::string own_versions_of(const std::string& trial_directory) {
  return trial_directory + "/.written";
}

// Creates the directory of the trial's own versions, and returns its path without links. Hard links do not
// cross file systems, so it may be in the project.
std::string create_own_versions(const std::string& trial_directory, const std::string& project);
void remove_own_versions(const std::string& trial_directory);

// Returns the trial that has last written the absolute path, or 0 if several have changed it.
std::optional<std::uint32_t> last_writer_of(const std::string& directory, const std::string& path);

bool may_be_model(const std::string& path);  // It examines the name and the start of the file.

// Copies the models among the trial's own versions and its other `written` files to its files/. Returns what
// the user should know, or an empty string.
std::string keep_saved_models(const std::string& trial_directory, const std::string& project,
                              const std::vector<std::string>& written);

}  // namespace troupe::sweep
