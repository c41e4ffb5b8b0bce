// A folder that goes with this object. Those that a killed process
// has left behind go when the next one is made. Thread: any.
#pragma once

#include <string>

namespace troupe::directories {

class TemporaryDirectory {
 public:
  TemporaryDirectory();  // Failure: it cannot be made
  ~TemporaryDirectory();
  TemporaryDirectory(const TemporaryDirectory&) = delete;
  TemporaryDirectory& operator=(const TemporaryDirectory&) = delete;
  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

}  // namespace troupe::directories
