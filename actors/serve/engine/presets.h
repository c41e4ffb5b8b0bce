// Chooses the engine for a model, and builds its command line.
//
// Pure; any thread. Errors: InvalidArgument, with advice on what to install or change.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "actors/serve/engine/engine_options.h"
#include "actors/serve/engine/local_engine.h"
#include "actors/serve/registry/language_model.h"

namespace troupe::serve {

// The model as it is on a replica's machine.
struct EngineModel {
  struct Adapter {
    std::string name;
    std::string path;
    int rank = 0;  // 0 if it is unknown.
  };
  std::string name;  // Of the deployment.
  std::string path;  // Of the GGUF file or the directory.
  bool is_gguf = false;
  bool is_embedding = false;
  GgufContext context{};
  std::string projector{};  // The path of the GGUF file for images, or empty.
  std::vector<Adapter> adapters{};
  double gpus = 0;                    // The reserved amount.
  bool sees_gpu = false;              // It may be true without a reservation.
  std::string threads{};              // Empty for the engine's default.
  std::uint32_t max_concurrency = 0;  // 0 for the preset's default.
  double free_gpu_share = 1;          // Of the memory of its GPU.
};

// The start of the command line of each preset that is installed.
using InstalledEngines = std::map<std::string, std::vector<std::string>>;

struct EngineLaunch {
  std::string name;  // The preset, or the program of a command.
  std::vector<std::string> command;
  EngineDialect dialect;
  std::uint32_t max_concurrency = 0;
  EngineRequest warmup{};  // Its path is empty if there is none.
};

// Returns the preset that the options name, or else the best installed one for the model.
std::string choose_preset(const EngineOptions& options, const EngineModel& model,
                          const InstalledEngines& installed);
// Such an engine may be busy for minutes without answering, at its start and later.
inline bool compiles_kernels(std::string_view preset) {
  return preset == "vllm" || preset == "sglang" || preset == "tensorrt-llm";
}
// Throws if the options cannot serve such a model on any machine. Only the kinds of the files matter.
void check_engine(const EngineOptions& options, bool is_gguf);
EngineLaunch plan_launch(const EngineOptions& options, const EngineModel& model,
                         const InstalledEngines& installed, std::uint16_t port);

}  // namespace troupe::serve
