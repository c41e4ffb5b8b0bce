#include "actors/serve/engine/presets.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <filesystem>
#include <optional>

#include "actors/support/checked.h"

namespace troupe::serve {
namespace {

using Words = std::vector<std::string>;

constexpr std::uint64_t kMaxLlamaSlots = 8;
constexpr std::uint64_t kDefaultLlamaContext = 8192;
constexpr std::uint64_t kLlamaCacheBytes = std::uint64_t{4} << 30;  // It decides the default number of slots.
constexpr std::uint32_t kGpuEngineConcurrency = 256;                // The default of vLLM's --max-num-seqs.
constexpr std::uint32_t kTransformersConcurrency = 8;
constexpr std::uint32_t kCommandConcurrency = 2048;
constexpr std::size_t kMaxAdaptersInBatch = 8;  // Each of them takes GPU memory.
constexpr double kUsableGpuMemory = 0.9;        // The default of vLLM's --gpu-memory-utilization.

void append(Words& to, const Words& more) { to.insert(to.end(), more.begin(), more.end()); }

std::string installation_of(const std::string& preset) {
  if (preset == "llama-server")
    return "llama-server (`conda install -c conda-forge llama.cpp`, or a release of llama.cpp)";
  if (preset == "vllm") return "vLLM (`pip install vllm`)";
  if (preset == "sglang") return "SGLang (`pip install sglang`)";
  if (preset == "tensorrt-llm") return "TensorRT-LLM 1.0 or later (`pip install tensorrt-llm`)";
  return "transformers 5 or later (`pip install 'transformers[serving]'`)";
}

Words suitable_presets(const EngineModel& model) {
  if (model.is_gguf) return {"llama-server"};
  if (!model.adapters.empty() || model.is_embedding) return {"vllm", "sglang"};
  return model.sees_gpu ? Words{"vllm", "sglang", "transformers"} : Words{"transformers", "vllm", "sglang"};
}

std::string replace_all(std::string text, std::string_view placeholder, const std::string& value) {
  for (std::size_t at = 0; (at = text.find(placeholder, at)) != std::string::npos; at += value.size())
    text.replace(at, placeholder.size(), value);
  return text;
}

Words named_adapters(const EngineModel& model) {
  Words out;
  for (const EngineModel::Adapter& adapter : model.adapters) out.push_back(adapter.name + "=" + adapter.path);
  return out;
}

std::string fill_in(const std::string& word, const EngineModel& model, std::uint16_t port) {
  std::string out = replace_all(word, "${port}", std::to_string(port));
  return replace_all(replace_all(out, "${name}", model.name), "${model}", model.path);
}

Words fill_in(const Words& words, const EngineModel& model, std::uint16_t port) {
  Words out;
  for (const std::string& word : words)
    append(out, word == "${adapters}" ? named_adapters(model) : Words{fill_in(word, model, port)});
  return out;
}

// The server has `base` for the model, and this prefix before the name of each adapter.
void select_by_name(EngineLaunch& launch, const EngineModel& model, const std::string& base,
                    const std::string& prefix = "") {
  launch.dialect.selections[""] = {base};
  for (const EngineModel::Adapter& adapter : model.adapters)
    launch.dialect.selections[adapter.name] = {prefix + adapter.name};
}

// An adapter that a request does not list may keep its default scale, so all are listed.
std::string llama_scales(const EngineModel& model, const std::string& active) {
  Words scales;
  for (const EngineModel::Adapter& adapter : model.adapters)
    scales.push_back(fmt::format(R"({{"id":{},"scale":{}}})", scales.size(), adapter.name == active ? 1 : 0));
  return scales.empty() ? "" : fmt::format("[{}]", fmt::join(scales, ","));
}

// Returns the number that follows one of these options, if the user has passed it.
std::optional<std::int64_t> given_number(const Words& args, std::string_view name, std::string_view alias) {
  for (std::size_t i = 0; i + 1 < args.size(); ++i)
    if (args[i] == name || args[i] == alias) return std::atoll(args[i + 1].c_str());
  return std::nullopt;
}

// By default, the slots of llama-server share one context, and all of their requests fail when it is full.
// Returns the number of slots.
std::uint64_t add_llama_context(Words& command, const EngineOptions& options, const EngineModel& model) {
  std::uint64_t slots =
      std::max<std::int64_t>(given_number(options.args, "--parallel", "-np").value_or(0), 0);
  if (given_number(options.args, "--ctx-size", "-c")) return slots > 0 ? slots : kMaxLlamaSlots;
  std::uint64_t context = options.context_length > 0 ? options.context_length : kDefaultLlamaContext;
  if (options.context_length == 0 && model.context.max_tokens > 0)
    context = std::min(context, model.context.max_tokens);
  if (slots == 0) {
    slots = kLlamaCacheBytes / std::max<std::uint64_t>(context * model.context.bytes_per_token, 1);
    slots = std::clamp<std::uint64_t>(slots, 1, kMaxLlamaSlots);
    append(command, {"--parallel", std::to_string(slots)});
  }
  append(command, {"--ctx-size", std::to_string(slots * context)});
  // The text of an embedding must fit into one batch.
  if (model.is_embedding)
    append(command, {"--batch-size", std::to_string(context), "--ubatch-size", std::to_string(context)});
  return slots;
}

void plan_llama_server(EngineLaunch& launch, const EngineOptions& options, const EngineModel& model) {
  append(launch.command, {"--model", model.path, "--alias", model.name});
  std::uint64_t slots = add_llama_context(launch.command, options, model);
  // The surplus waits in the server, so that a slot is never idle.
  if (launch.max_concurrency == 0) launch.max_concurrency = static_cast<std::uint32_t>(2 * slots);
  // Each request holds a thread, and the health check needs one too.
  append(launch.command, {"--threads-http", std::to_string(launch.max_concurrency + 2)});
  if (!model.threads.empty()) append(launch.command, {"--threads", model.threads});
  if (!model.projector.empty()) append(launch.command, {"--mmproj", model.projector});
  if (model.is_embedding) launch.command.emplace_back("--embeddings");
  Words paths;
  launch.dialect.selections[""] = {model.name, llama_scales(model, "")};
  for (const EngineModel::Adapter& adapter : model.adapters) {
    paths.push_back(adapter.path);
    launch.dialect.selections[adapter.name] = {model.name, llama_scales(model, adapter.name)};
  }
  if (paths.empty()) return;
  // The prompt cache in main memory does not tell the adapters apart. The caches of the slots do.
  if (given_number(options.args, "--cache-ram", "-cram").value_or(0) != 0)
    throw_invalid(
        "args must not enable --cache-ram with adapters, which would answer from each other's cache");
  append(launch.command, {"--lora", fmt::format("{}", fmt::join(paths, ",")), "--cache-ram", "0"});
}

// The engine's fraction refers to the share `available` of the GPU's memory.
void add_gpu_options(Words& command, double gpus, double available, const char* count_option,
                     const char* fraction_option) {
  if (gpus > 1) append(command, {count_option, std::to_string(std::lround(gpus))});
  if (gpus > 0 && gpus < 1)
    append(command,
           {fraction_option, fmt::format("{:.4g}", kUsableGpuMemory * std::min(gpus / available, 1.0))});
}

void plan_vllm(EngineLaunch& launch, const EngineModel& model) {
  append(launch.command, {model.path, "--served-model-name", model.name, "--enable-prompt-tokens-details"});
  add_gpu_options(launch.command, model.gpus, 1, "--tensor-parallel-size", "--gpu-memory-utilization");
  select_by_name(launch, model, model.name);
  if (model.adapters.empty()) return;
  int max_rank = 16;  // vLLM takes only certain values.
  for (const EngineModel::Adapter& adapter : model.adapters)
    while (max_rank < std::min(adapter.rank, 512)) max_rank *= 2;
  append(launch.command, {"--enable-lora", "--max-lora-rank", std::to_string(max_rank), "--max-loras",
                          std::to_string(std::min(model.adapters.size(), kMaxAdaptersInBatch)),
                          "--max-cpu-loras", std::to_string(model.adapters.size()), "--lora-modules"});
  append(launch.command, named_adapters(model));
}

void plan_sglang(EngineLaunch& launch, const EngineModel& model) {
  append(launch.command,
         {"--model-path", model.path, "--served-model-name", model.name, "--enable-cache-report"});
  add_gpu_options(launch.command, model.gpus, model.free_gpu_share, "--tp-size", "--mem-fraction-static");
  if (model.is_embedding) launch.command.emplace_back("--is-embedding");
  select_by_name(launch, model, model.name, model.name + ":");
  if (model.adapters.empty()) return;
  append(launch.command, {"--enable-lora", "--lora-paths"});
  append(launch.command, named_adapters(model));
}

// The server calls the model by the name of its directory, because --served_model_name is missing up to
// version 1.2. Its fraction limits only the key-value cache, and refers to the memory that the weights leave
// free.
void plan_tensorrt_llm(EngineLaunch& launch, const EngineModel& model) {
  if (model.is_embedding)
    throw_invalid(
        "the engine tensorrt-llm is for text generation; use vllm, sglang or no engine for embeddings");
  launch.command.push_back(model.path);
  add_gpu_options(launch.command, model.gpus, 1, "--tp_size", "--kv_cache_free_gpu_memory_fraction");
  select_by_name(launch, model,
                 (std::filesystem::path(model.path) / "").lexically_normal().parent_path().filename());
}

const char* context_option_of(const std::string& preset) {
  if (preset == "tensorrt-llm") return "--max_seq_len";
  return preset == "sglang" ? "--context-length" : "--max-model-len";
}

// With --continuous-batching, the server would ignore stop sequences.
void plan_transformers(EngineLaunch& launch, const EngineModel& model) {
  launch.command.push_back(model.path);
  select_by_name(launch, model, model.path);
  if (launch.max_concurrency == 0) launch.max_concurrency = kTransformersConcurrency;
}

void plan_preset(EngineLaunch& launch, const EngineOptions& options, const EngineModel& model,
                 const InstalledEngines& installed, std::uint16_t port) {
  launch.name = choose_preset(options, model, installed);
  launch.command = installed.at(launch.name);
  if (launch.name == "llama-server") plan_llama_server(launch, options, model);
  if (launch.name == "vllm") plan_vllm(launch, model);
  if (launch.name == "sglang") plan_sglang(launch, model);
  if (launch.name == "transformers") plan_transformers(launch, model);
  if (launch.name == "tensorrt-llm") plan_tensorrt_llm(launch, model);
  if (options.context_length > 0 && launch.name != "llama-server")
    append(launch.command, {context_option_of(launch.name), std::to_string(options.context_length)});
  append(launch.command, {"--host", "127.0.0.1", "--port", std::to_string(port)});
  if (launch.max_concurrency == 0) launch.max_concurrency = kGpuEngineConcurrency;
  launch.warmup = model.is_embedding
                      ? EngineRequest{"/v1/embeddings", R"({"input":"Hello"})"}
                      : EngineRequest{"/v1/completions", R"({"prompt":"Hello","max_tokens":1})"};
}

}  // namespace

std::string choose_preset(const EngineOptions& options, const EngineModel& model,
                          const InstalledEngines& installed) {
  Words advice;
  for (const std::string& preset : options.name.empty() ? suitable_presets(model) : Words{options.name}) {
    if (installed.contains(preset)) return preset;
    advice.push_back(installation_of(preset));
  }
  std::string problem = options.name.empty()
                            ? fmt::format("no engine for {}{} is installed", model.name,
                                          model.adapters.empty() ? "" : " and its LoRA adapters")
                            : fmt::format("the engine {} is not installed", options.name);
  throw_invalid(
      fmt::format("{}; install {} on the node, or give its location in the deployment file with {}`engine: "
                  "{{name: NAME, executable: PATH}}`",
                  problem, fmt::join(advice, " or "), model.is_gguf ? "" : "`python: PATH` or "));
}

void check_engine(const EngineOptions& options, bool is_gguf) {
  if (options.name == "llama-server" && !is_gguf) {
    throw_invalid(
        "the engine llama-server needs a .gguf file; convert the model with convert_hf_to_gguf.py of "
        "llama.cpp, or use vllm, sglang or transformers");
  }
  bool needs_whole_model = options.name == "transformers" || options.name == "tensorrt-llm";
  if (needs_whole_model && is_gguf)
    throw_invalid("the engine {} needs a Hugging Face directory; use llama-server for a .gguf file",
                  options.name);
  if (options.adapters.empty()) return;
  if (needs_whole_model)
    throw_invalid("the engine {} does not serve LoRA adapters; use vllm, sglang or llama-server",
                  options.name);
  if (!options.command.empty()) {
    if (std::ranges::count(options.command, "${adapters}") + std::ranges::count(options.args, "${adapters}") >
        0)
      return;
    throw_invalid("the engine's command must have the argument ${adapters} if `adapters` is set");
  }
  bool needs_gguf = is_gguf && (options.name.empty() || options.name == "llama-server");
  for (const LoraAdapter& adapter : options.adapters) {
    if (adapter.file.ends_with(".gguf") == needs_gguf) continue;
    throw_invalid("the adapter {} must be {}", adapter.name,
                  needs_gguf ? "a .gguf file, as the model is; convert it with "
                               "convert_lora_to_gguf.py of llama.cpp"
                             : "a PEFT directory with adapter_config.json for this engine");
  }
}

EngineLaunch plan_launch(const EngineOptions& options, const EngineModel& model,
                         const InstalledEngines& installed, std::uint16_t port) {
  EngineLaunch launch;
  launch.dialect.stream_usage = options.stream_usage;
  launch.max_concurrency = model.max_concurrency;
  if (options.command.empty()) {
    plan_preset(launch, options, model, installed, port);
  } else {
    launch.command = fill_in(options.command, model, port);
    launch.name = launch.command.front();
    select_by_name(launch, model,
                   options.model_name.empty() ? model.name : fill_in(options.model_name, model, port));
    if (launch.max_concurrency == 0) launch.max_concurrency = kCommandConcurrency;
  }
  append(launch.command, fill_in(options.args, model, port));
  return launch;
}

}  // namespace troupe::serve
