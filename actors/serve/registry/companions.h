// Finds the other files that a model's file needs. Thread: any. Errors: NotFound for a missing blob.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "actors/serve/registry/format.h"

namespace troupe::serve {

// Returns null if the directory has no such file. The top directory is ".".
const ModelFile* find_file(const std::vector<ModelFile>& files, const std::string& directory,
                           const std::string& name);

// Returns at most `size` bytes of the file.
std::string read_part(const ModelFile& file, Blobs& blobs, std::uint64_t offset, std::uint64_t size);

// Returns whether a pickle that begins with these bytes has a list, a tuple or a dictionary.
bool is_pickled_container(std::string_view head);

// The file in which MLflow describes a model.
inline constexpr char kMlflowDescription[] = "MLmodel";
// Returns whether that description has the name as a key, as a value, or as a part of a path.
bool mentions_file(std::string_view description, std::string_view name);

// Returns the files with the tensors of an ONNX file, relative to its directory. It reads only the structure
// of the file, and ignores anything that it cannot parse.
std::set<std::string> external_data_of(const std::string& onnx_path);

struct SentenceModule {
  std::string kind;       // The name of its class, such as Pooling.
  std::string directory;  // Relative to the top directory.
};
// Returns the entries of the directory's modules.json, which sentence-transformers writes, and the modules
// of its routers.
std::vector<SentenceModule> sentence_modules(const std::vector<ModelFile>& files,
                                             const std::string& directory, Blobs& blobs);

// Returns one sentence for each file that is missing or is a Git LFS pointer.
std::vector<std::string> missing_companions(const ModelChoice& choice, const std::vector<ModelFile>& files,
                                            Blobs& blobs);

}  // namespace troupe::serve
