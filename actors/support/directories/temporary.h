// A temporary directory that the destructor removes. The constructor also removes the directories that killed
// processes have left behind. Thread: any.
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
