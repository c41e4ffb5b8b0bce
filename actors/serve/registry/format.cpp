#include "actors/serve/registry/format.h"

#include <fstream>

#include "actors/serve/model/dense.h"

namespace troupe::serve {
namespace {

bool ends_with(const std::string& text, const std::string& end) {
  return text.size() >= end.size() && text.compare(text.size() - end.size(), end.size(), end) == 0;
}

constexpr std::string_view kProgram = "model";

}  // namespace

const ModelFile& program_of(const std::vector<ModelFile>& files) {
  for (const ModelFile& file : files)
    if (file.path == kProgram) return file;
  return files.front();
}

std::string format_of(const std::vector<ModelFile>& files, Blobs& blobs) {
  // Code goes before the weights that lie beside it.
  constexpr std::string_view kElf = "\177ELF";
  if (is_library(files.back())) return "program";
  const ModelFile& program = program_of(files);
  std::string begin(kDenseMark.size(), 0);
  std::ifstream(blobs.path(program.blob), std::ios::binary)
      .read(begin.data(), static_cast<std::streamsize>(begin.size()));
  for (const ModelFile& file : files)
    if (file.path == "model.py" || (files.size() == 1 && ends_with(file.path, ".py"))) return "python";
  if (begin.starts_with(kElf) && (files.size() == 1 || program.path == kProgram)) return "program";
  for (const ModelFile& file : files) {
    if (files.size() == 1 && (ends_with(file.path, ".joblib") || ends_with(file.path, ".pkl")))
      return "python";
    if (ends_with(file.path, ".onnx")) return "onnx";
    if (ends_with(file.path, ".pt") || ends_with(file.path, ".ts")) return "torchscript";
    if (files.size() == 1 && ends_with(file.path, ".pth")) return "torchscript";
  }
  return begin == kDenseMark ? "dense" : "files";
}

}  // namespace troupe::serve
