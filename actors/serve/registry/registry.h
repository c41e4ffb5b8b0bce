// Versions of models: files as blobs, with what is known of them, and labels that move from one to the next.
//
// Thread: one at a time; several processes may use it. Errors: NotFound, InvalidArgument.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "actors/serve/registry/model_version.h"
#include "troupe/blob.h"

namespace troupe::serve {

// InvalidArgument: `what` cannot have that name.
void check_name(const std::string& name, const char* what);

class Registry {
 public:
  explicit Registry(Blobs& blobs) : blobs_(blobs) {}

  // Adds a directory, or a file with its external ONNX data. Pushing the same files again returns the version
  // that has them. The number of a deleted version is never used again.
  ModelVersion push(const std::string& model, const std::string& path,
                    const std::vector<std::pair<std::string, std::string>>& facts);
  // Takes "digits" (the version pushed last), "digits@3", "digits@stable" or "digits@1f3a5c" (an id).
  ModelVersion find(const std::string& which) const;
  ModelVersion read(const std::string& record) const;
  std::vector<std::string> models() const;
  std::vector<ModelVersion> versions(const std::string& model) const;  // the oldest first
  void label(const ModelVersion& version, const std::string& label);
  // Its files go too, but what others have or what is being served. The bytes that are free now.
  std::uint64_t remove(const ModelVersion& version);
  // Makes the folder, and writes its files there.
  void pull(const ModelVersion& version, const std::string& directory) const;

 private:
  ModelVersion add_version(const std::string& model, std::vector<ModelFile> files,
                           const std::vector<std::pair<std::string, std::string>>& facts);

  Blobs& blobs_;
};

// Its path there. InvalidArgument: its name leads elsewhere.
std::string place_in(const std::string& directory, const ModelFile& file);

}  // namespace troupe::serve
