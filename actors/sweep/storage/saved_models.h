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

// Returns the trial that has last written the absolute path, or 0 if several have changed it.
std::optional<std::uint32_t> last_writer_of(const std::string& directory, const std::string& path);

// Copies the models among the trial's own versions and its other `written` files to its files/. Returns what
// the user should know, or an empty string.
std::string keep_saved_models(const std::string& trial_directory, const std::string& project,
                              const std::vector<std::string>& written);

}  // namespace troupe::sweep
