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

  // A file, or a folder with all that is in it. The same files again are the version that has them.
  ModelVersion push(const std::string& model, const std::string& path,
                    const std::vector<std::pair<std::string, std::string>>& facts);
  // "digits": the newest; "digits@3"; "digits@stable"; "digits@1f3a5c": by its id.
  ModelVersion find(const std::string& which) const;
  ModelVersion read(const std::string& record) const;
  std::vector<std::string> models() const;
  std::vector<ModelVersion> versions(const std::string& model) const;  // the oldest first
  void label(const ModelVersion& version, const std::string& label);
  // Its files go too, but what others have or what is being served. The bytes that are free now.
  std::uint64_t remove(const ModelVersion& version);
  // Makes the folder, and writes its files there.
  void pull(const ModelVersion& version, const std::string& folder) const;

 private:
  ModelVersion add_version(const std::string& model, std::vector<ModelFile> files,
                           const std::vector<std::pair<std::string, std::string>>& facts);

  Blobs& blobs_;
};

// Its path there. InvalidArgument: its name leads elsewhere.
std::string place_in(const std::string& folder, const ModelFile& file);

}  // namespace troupe::serve
