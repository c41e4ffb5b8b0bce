#include "actors/serve/process/make_engines.h"

#include <fmt/format.h>

#include <filesystem>
#include <list>

#include "actors/serve/process/engine_process.h"
#include "actors/serve/process/installed_engines.h"
#include "actors/serve/process/make_processes.h"
#include "actors/serve/process/model_directory.h"
#include "actors/serve/process/shared_gpu.h"
#include "actors/serve/registry/companions.h"
#include "actors/serve/registry/language_model.h"
#include "actors/serve/registry/registry.h"

namespace troupe::serve {
namespace {

std::string path_in(const std::string& directory, const std::string& file) {
  return file == "." ? directory : directory + "/" + file;
}

bool sees_gpu(const ModelOptions& options) {
  std::optional<std::string> visible = variable_in(options.environment, "CUDA_VISIBLE_DEVICES");
  std::error_code ignored;
  return options.gpus > 0 ||
         (visible != "" && visible != "-1" && std::filesystem::exists("/dev/nvidiactl", ignored));
}

// The files of one version and its adapters on this machine.
class EngineStarter {
 public:
  EngineStarter(const ModelVersion& version, Blobs& blobs, const ModelOptions& options)
      : version_(version), options_(options), directory_(version, blobs, "") {
    const std::string& file = options.choice.file;
    model_.name = options.deployment;
    model_.path = path_in(directory_.path(), file);
    model_.is_gguf = file.ends_with(".gguf");
    if (model_.is_gguf) model_.context = gguf_context(*find_file(version.files, ".", file), blobs);
    model_.is_embedding = is_embedding_model(version.files, file, blobs);
    if (std::string projector = projector_of(version.files, file); !projector.empty())
      model_.projector = path_in(directory_.path(), projector);
    for (const LoraAdapter& adapter : options.engine.adapters) {
      ModelVersion files = Registry(blobs).read(adapter.record);
      std::string path = path_in(adapter_directories_.emplace_back(files, blobs, "").path(), adapter.file);
      model_.adapters.push_back({adapter.name, path, adapter_rank(files.files, adapter.file, blobs)});
    }
    model_.gpus = options.gpus;
    model_.sees_gpu = sees_gpu(options);
    model_.threads = variable_in(options.environment, "OMP_NUM_THREADS").value_or("");
    model_.max_concurrency = options.max_concurrency;
  }

  std::unique_ptr<Worker> start(const std::stop_token& unwanted) {
    directory_.restore();
    for (ModelDirectory& directory : adapter_directories_) directory.restore();
    ModelOptions options = options_;
    InstalledEngines installed = engines_in_path(options.engine, options.environment);
    if (needs_python()) use_python(options, installed, unwanted);
    EngineModel model = model_;
    std::string preset =
        options.engine.command.empty() ? choose_preset(options.engine, model, installed) : "";
    std::optional<GpuStartLock> start_lock;
    if (compiles_kernels(preset)) {
      // The path is part of the key of their compile caches.
      model.path = path_in(directory_.stable_path(), options.choice.file);
      options.limits.engine_hang = options.limits.compiling_engine_hang;
      options.limits.extends_load = true;
    }
    if (options.gpus > 0 && options.gpus < 1) {
      std::string gpu = variable_in(options.environment, "CUDA_VISIBLE_DEVICES").value_or("");
      start_lock.emplace(gpu, options.limits.load, unwanted);
      if (preset == "sglang") model.free_gpu_share = free_share_of_gpu(gpu, options.environment).value_or(1);
    }
    auto port = std::make_unique<EnginePort>();
    EngineLaunch launch = plan_launch(options.engine, model, installed, port->number());
    if (!options.warmup.sends_zeros || !options.warmup.requests.empty()) launch.warmup = {};
    std::printf("%s: starting %s\n", version_.model.c_str(),
                fmt::format("{}", fmt::join(launch.command, " ")).c_str());
    std::fflush(stdout);
    ProcessOptions process = process_options(launch.command, version_, directory_.path(), options);
    return std::make_unique<EngineProcess>(launch, process, options.engine.health, std::move(port), unwanted);
  }

 private:
  bool needs_python() const {
    const EngineOptions& engine = options_.engine;
    if (!engine.executable.empty() || (model_.is_gguf && engine.command.empty() && engine.name.empty()) ||
        engine.name == "llama-server")
      return false;
    if (!options_.python.empty() || !options_.requirements.empty()) return true;
    return engine.command.empty() && !program_in_path("python3", options_.environment).empty();
  }

  // The packages of the interpreter take precedence, and so do its programs if the deployment has chosen it.
  void use_python(ModelOptions& options, InstalledEngines& installed, const std::stop_token& unwanted) const {
    std::vector<std::string> script = {
        options.python.empty() ? "python3" : options.python, "-u",
        path_in(directory_.path(), std::string(ModelDirectory::kFindEnginesScript))};
    PythonEnvironment python =
        inspect_python(process_options(script, version_, directory_.path(), options), unwanted);
    if (!options.python.empty() || !options.requirements.empty()) {
      std::string path = variable_in(options.environment, "PATH").value_or("");
      std::erase(options.environment, "PATH=" + path);
      options.environment.push_back(fmt::format("PATH={}:{}", python.directory, path));
      if (!python.engines.empty()) installed.clear();
    }
    python.engines.merge(installed);
    installed = std::move(python.engines);
  }

  const ModelVersion version_;
  const ModelOptions options_;
  ModelDirectory directory_;
  std::list<ModelDirectory> adapter_directories_;
  EngineModel model_;
};

}  // namespace

WorkerPool::Make make_engines(const ModelVersion& version, Blobs& blobs, const ModelOptions& options) {
  return [starter = std::make_shared<EngineStarter>(version, blobs, options)](
             const std::stop_token& unwanted) { return starter->start(unwanted); };
}

}  // namespace troupe::serve
