// A folder that goes with this object. Those that a killed process
// has left behind go when the next one is made. Thread: any.
#pragma once

#include <string>

namespace troupe::folders {

class TemporaryFolder {
 public:
  TemporaryFolder();  // Failure: it cannot be made
  ~TemporaryFolder();
  TemporaryFolder(const TemporaryFolder&) = delete;
  TemporaryFolder& operator=(const TemporaryFolder&) = delete;
  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

}  // namespace troupe::folders
