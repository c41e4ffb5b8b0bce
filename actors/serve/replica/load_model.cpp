#include "actors/serve/replica/load_model.h"

#include "actors/serve/model/dense.h"
#include "actors/serve/model/linked_worker.h"
#include "actors/serve/process/make_engines.h"
#include "actors/serve/process/make_processes.h"
#include "actors/serve/registry/companions.h"
#include "actors/serve/registry/registry.h"
#include "actors/support/checked.h"

namespace troupe::serve {

std::unique_ptr<Model> load_model(const ModelVersion& version, Blobs& blobs, const ModelOptions& options,
                                  const std::stop_token& unwanted, const OnPeerCall& on_peer_call) {
  const ModelFile* file = find_file(version.files, ".", options.choice.file);
  if (options.choice.format == "dense" && file != nullptr)
    return std::make_unique<DenseModel>(DenseNetwork::load(blobs.path(file->blob)));
  if (options.choice.format == kEngineFormat)
    return std::make_unique<WorkerPool>(make_engines(version, blobs, options), unwanted, options);
  for (const char* format : {"python", "program", "onnx", "torchscript", "pt2", "huggingface", "xgboost",
                             "mlflow", "triton", "application"}) {
    if (options.choice.format != format) continue;
    WorkerPool::Make make = make_processes(version, blobs, options);
    return std::make_unique<WorkerPool>(on_peer_call ? with_links(make, options, on_peer_call) : make,
                                        unwanted, options);
  }
  throw_invalid("{} has the format \"{}\", which this version of Troupe cannot serve", version.name(),
                options.choice.format);
}

}  // namespace troupe::serve
