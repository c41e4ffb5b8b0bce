// The temporary directory in which the replicas of one version run on this machine.
//
// Owner: the function that starts them. Thread: any. Errors: Failure.
#pragma once

#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "actors/serve/registry/model_version.h"
#include "actors/support/directories/temporary.h"
#include "troupe/blob.h"

namespace troupe::serve {

class ModelDirectory {
 public:
  // Paths in the directory, in addition to the model's own files.
  static constexpr std::string_view kProgram = ".program";
  static constexpr std::string_view kPythonScript = ".troupe/serve_model.py";
  static constexpr std::string_view kFindEnginesScript = ".troupe/find_engines.py";
  static constexpr std::string_view kTritonModels = ".troupe/triton.json";

  // `program` is the file to copy to kProgram. If it is empty, the directory gets the Python runner.
  ModelDirectory(ModelVersion version, Blobs blobs, std::string program);
  ~ModelDirectory();  // Keeps the files that the replicas have written; see keep_written_files().
  ModelDirectory(const ModelDirectory&) = delete;
  ModelDirectory& operator=(const ModelDirectory&) = delete;

  const std::string& path() const { return path_; }
  std::vector<std::string> written_files() const;  // Returns their relative paths.
  // Creates the files that are missing. Call it before each start, because cleaners remove old files.
  void restore();
  // Makes restore() write this file too. Call it before the directory is shared.
  void add_file(std::string_view path, std::string text);
  // Returns a directory of links to the model's files, whose path depends only on those files. It returns
  // path() if that directory cannot be created.
  std::string stable_path();

 private:
  void lock_against_cleaners();
  // These add the paths of the files that they create.
  void restore_model(std::vector<std::string>& created);
  void restore_runner(std::vector<std::string>& created);

  ModelVersion version_;
  Blobs blobs_;
  std::string program_;
  std::map<std::string, std::string> added_;
  directories::TemporaryDirectory scratch_;
  std::string path_;
  std::mutex mutex_;
  int lock_ = -1;
};

}  // namespace troupe::serve
