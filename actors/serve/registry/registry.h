// The model registry. It stores the files of each version as blobs, with metadata and movable labels.
//
// Thread: one at a time; several processes may use it. Errors: NotFound, InvalidArgument.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/serve/registry/model_version.h"
#include "troupe/blob.h"

namespace troupe::serve {

inline constexpr std::size_t kMaxNameBytes = 100;

// Throws InvalidArgument if the name is not valid for `what`, which is a model, a deployment or an adapter.
void check_name(const std::string& name, const char* what);
// Returns whether the word ends a model's name in a path of the Open Inference Protocol.
bool is_route_word(std::string_view word);
// Returns the name as one component of a blob's name.
std::string stored_name(std::string name);

// An empty file with this name stands for a directory of an application that has no other file.
inline constexpr std::string_view kDirectoryMarker = ".troupe-directory";

class Registry {
 public:
  explicit Registry(Blobs& blobs) : blobs_(blobs) {}

  // Adds a directory, or a file with its external ONNX data. Pushing the same files again returns the version
  // that has them. The number of a deleted version is never used again. An application also keeps its
  // empty directories and those named .well-known.
  ModelVersion push(const std::string& model, const std::string& path,
                    const std::vector<std::pair<std::string, std::string>>& facts,
                    bool is_application = false);
  // Takes "digits" (the version pushed last), "digits@3", "digits@stable" or "digits@1f3a5c" (an id).
  ModelVersion find(const std::string& which) const;
  ModelVersion read(const std::string& record) const;
  std::vector<std::string> models() const;
  std::vector<ModelVersion> versions(const std::string& model) const;  // The oldest comes first.
  void label(const ModelVersion& version, const std::string& label);
  // Also deletes its files, unless other versions or gateways use them. Returns the number of bytes freed.
  std::uint64_t remove(const ModelVersion& version);
  // Stores the record of an evaluation, and keeps the blob of its samples, until the version is deleted.
  void add_evaluation(const ModelVersion& version, std::string_view record, const std::string& samples);
  std::vector<std::string> evaluations(const ModelVersion& version) const;  // The blobs of those records.
  // Creates the directory, and writes the version's files into it.
  void pull(const ModelVersion& version, const std::string& directory) const;

 private:
  ModelVersion add_version(const std::string& model, std::vector<ModelFile> files,
                           const std::vector<std::pair<std::string, std::string>>& facts);

  Blobs& blobs_;
};

// Returns the file's path in the directory. Throws InvalidArgument if the path would be outside of it.
std::string model_file_path(const std::string& directory, const ModelFile& file);

}  // namespace troupe::serve
