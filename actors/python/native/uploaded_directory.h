// The working directory of a runtime_env, which the head keeps for the nodes while the program runs.
//
// Owner: the Connection. One thread at a time may use it, without the GIL. Errors: Failure.
#pragma once

#include <optional>
#include <string>

#include "actors/support/directories/tree.h"

namespace troupe::python {

class UploadedDirectory {
 public:
  // Stores the files on this machine, without those that Git ignores.
  explicit UploadedDirectory(const std::string& path);
  UploadedDirectory(const UploadedDirectory&) = delete;

  const std::string& tree() const { return tree_.blob; }
  const std::string& name() const { return name_; }  // See kUploadNameVariable.
  // Sends the files that the head lacks. `head` is as in find_cluster().
  void share(std::optional<std::string> head);
  // Lets the head drop the files. It only warns of a failure.
  void unshare();

 private:
  Blobs blobs_;
  directories::Tree tree_;
  std::optional<std::string> head_;
  std::string name_;
};

}  // namespace troupe::python
