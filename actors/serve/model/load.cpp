#include <fmt/core.h>

#include "actors/serve/model/dense.h"
#include "actors/serve/model/process/make_processes.h"
#include "actors/serve/protocol/bad_request.h"
#include "actors/serve/registry/registry.h"
#include "troupe/errors.h"

namespace troupe::serve {

std::uint32_t push(const std::string& model, const std::string& path,
                   const std::vector<std::pair<std::string, std::string>>& facts) {
  Blobs blobs;
  return Registry(blobs).push(model, path, facts).number;
}

void Model::generate(const std::string& /*request*/, const OnPiece& /*on_piece*/) {
  throw BadRequest("this model does not support text generation");
}

std::unique_ptr<Model> load_model(const ModelVersion& version, Blobs& blobs, const ModelOptions& options,
                                  const std::stop_token& unwanted) {
  if (version.format == "dense")
    return std::make_unique<DenseModel>(DenseNetwork::load(blobs.path(version.files.front().blob)));
  for (const char* format : {"python", "program", "onnx", "torchscript"})
    if (version.format == format)
      return std::make_unique<WorkerPool>(make_processes(version, blobs, options), unwanted);
  throw_failure(Error(ErrorKind::invalid_argument,
                      fmt::format("{} cannot be served: unsupported format \"{}\" (supported: dense "
                                  "networks, directories with model.py, scikit-learn, ONNX and TorchScript "
                                  "files, and programs that call troupe::serve::run_model)",
                                  version.name(), version.format)));
}

}  // namespace troupe::serve
