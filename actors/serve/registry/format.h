// What a model was made with, as its files show. Any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "actors/serve/registry/model_version.h"
#include "troupe/blob.h"

namespace troupe::serve {

// dense, python, program, onnx, torchscript; files: none of them.
std::string format_of(const std::vector<ModelFile>& files, Blobs& blobs);
// The shared libraries of a program are stored last, under this prefix followed by their absolute paths.
inline constexpr std::string_view kLibraryPrefix = ".lib";
inline bool is_library(const ModelFile& file) {
  return file.path.starts_with(std::string(kLibraryPrefix) + "/");
}
// Of a model that is a program: the only file, or the one called "model".
const ModelFile& program_of(const std::vector<ModelFile>& files);

}  // namespace troupe::serve
