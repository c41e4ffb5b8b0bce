// Recognizes the model among the files of a version, by their names and contents.
//
// Thread: any. Errors: InvalidArgument, and NotFound for a blob that this machine cannot fetch.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "actors/serve/registry/model_version.h"
#include "troupe/blob.h"

namespace troupe::serve {

// The first line of a dense network's file.
inline constexpr std::string_view kDenseMagic = "troupe dense 1\n";

// The format of an ASGI application, or of one of troupe.serve. Its file is MODULE:ATTRIBUTE.
inline constexpr std::string_view kApplicationFormat = "application";
// Returns the files that could have the module, or none unless the text has the form MODULE:ATTRIBUTE.
std::vector<std::string> application_modules(std::string_view text);

struct ModelChoice {
  // One of dense, program, python, onnx, torchscript, pt2, huggingface, xgboost, mlflow, gguf and triton.
  // In a deployment, it is kEngineFormat for a model that an engine serves.
  std::string format;
  // The path in the model's directory. For huggingface, mlflow and triton it is a directory, and the top one
  // is ".".
  std::string file;
};

struct Recognition {
  std::vector<ModelChoice> candidates;    // A version can be deployed as it is if there is exactly one.
  std::vector<ModelChoice> alternatives;  // These are only served if the deployment names them.
  std::string hint;                       // Explains a file that looks like a model, but cannot be served.
  bool is_adapter = false;
};

Recognition recognize(const std::vector<ModelFile>& files, Blobs& blobs);
// Returns the format of the first candidate, "lora" for an adapter, or "files".
std::string format_of(const std::vector<ModelFile>& files, Blobs& blobs);
// Returns the model to serve: `file` if it is not empty, and the only candidate otherwise. Throws with the
// possible choices if there is no such model, and with their names if it lacks companion files.
ModelChoice choose_model(const ModelVersion& version, const std::string& file, Blobs& blobs);
// Returns the model that a deployment without a stored choice serves: the first file of the version's format.
ModelChoice first_of_format(const ModelVersion& version);
// Returns false if the model's own code cannot define this function, because it never mentions the name.
bool may_define(const ModelVersion& version, const ModelChoice& choice, std::string_view function,
                Blobs& blobs);
// Returns, for example, "a.onnx, b.pt2".
std::string list_files(const std::vector<ModelChoice>& choices);

// The shared libraries of a program are stored last, under this prefix followed by their absolute paths.
inline constexpr std::string_view kLibraryPrefix = ".lib";
inline bool is_library(const ModelFile& file) {
  return file.path.starts_with(std::string(kLibraryPrefix) + "/");
}
// Returns the executable of a model that is a program: the only file, or the file named "model".
const ModelFile& program_of(const std::vector<ModelFile>& files);

}  // namespace troupe::serve
