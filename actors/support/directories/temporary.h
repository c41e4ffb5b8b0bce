// A temporary directory that the destructor removes, unless it is a scratch directory that still has written
// files (core/config/written_files.h). The constructor retires those of killed processes. Thread: any.
#pragma once

#include <string>

namespace troupe::directories {

class TemporaryDirectory {
 public:
  TemporaryDirectory();  // Throws Failure if the directory cannot be created.
  ~TemporaryDirectory();
  TemporaryDirectory(const TemporaryDirectory&) = delete;
  TemporaryDirectory& operator=(const TemporaryDirectory&) = delete;
  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

}  // namespace troupe::directories
