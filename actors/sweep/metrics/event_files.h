// Follows the TensorBoard event files that a trial writes, and reads their scalars.
//
// The runner of the trial owns it, and one thread at a time may use it. Unreadable files are treated as
// empty.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

namespace troupe::sweep {

class EventFiles {
 public:
  // `run` is the name of the directory that contains the event file.
  using OnScalar =
      std::function<void(const std::string& run, const std::string& tag, double value, std::int64_t step)>;

  // Follows a file, or the event files anywhere in a directory. The directory's present contents are skipped
  // if `only_new` is set.
  void watch(const std::string& path, bool only_new);
  void find_new_files();  // Searches the directories.
  // Reads the complete records that were appended since the last call.
  void read(const OnScalar& on_scalar);

 private:
  void search(const std::string& directory, bool only_new);

  std::set<std::string> directories_;
  std::map<std::string, std::uint64_t> offsets_;
};

}  // namespace troupe::sweep
