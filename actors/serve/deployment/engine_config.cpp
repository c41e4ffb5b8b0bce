#include "actors/serve/deployment/engine_config.h"

#include <fmt/format.h>

#include <algorithm>

#include "actors/serve/deployment/filter_config.h"
#include "actors/serve/engine/presets.h"
#include "actors/serve/openai/request.h"
#include "actors/serve/registry/companions.h"
#include "actors/serve/registry/language_model.h"
#include "actors/serve/registry/unused_files.h"
#include "actors/support/checked.h"

namespace troupe::serve {
namespace {

using settings::Section;
using settings::YamlNode;

std::vector<std::string> read_words(const Section& from, const char* key) {
  if (!from.has(key)) return {};
  const YamlNode& node = from.node(key);
  auto is_word = [](const YamlNode& item) {
    return item.kind == YamlNode::Kind::scalar && item.text.find('\0') == std::string::npos;
  };
  if (node.kind != YamlNode::Kind::list || !std::ranges::all_of(node.items, is_word))
    from.fail(fmt::format(R"({} must be a list with one string per argument, such as ["--seed", "1"])", key),
              node);
  std::vector<std::string> out;
  out.reserve(node.items.size());
  for (const YamlNode& item : node.items) out.push_back(item.text);
  return out;
}

std::string read_preset(const Section& from, const char* key) {
  return from.has(key) ? from.choice(key, {"llama-server", "vllm", "sglang", "transformers", "tensorrt-llm"})
                       : "";
}

// Names in capital letters are left to a shell.
void check_placeholders(const Section& from, const std::vector<std::string>& words) {
  const std::vector<std::string> known = {"model", "port", "name", "adapters"};
  for (const std::string& word : words) {
    for (std::size_t at = 0; (at = word.find("${", at)) != std::string::npos; at += 2) {
      std::string name = word.substr(at + 2, word.find('}', at) - at - 2);
      std::string advice = settings::suggestion(name, known);
      if (std::ranges::count(known, name) == 0 && !advice.empty() &&
          std::ranges::all_of(name, [](char c) { return c >= 'a' && c <= 'z'; }))
        from.fail(fmt::format("${{{}}} is not a placeholder{}", name, advice));
    }
  }
}

void check_preset_arguments(const Section& from, const EngineOptions& engine) {
  for (const std::string& argument : engine.args) {
    for (std::string_view reserved : {"--host", "--port", "--api-key", "--served-model-name"}) {
      if (argument.substr(0, argument.find('=')) == reserved)
        from.fail(fmt::format("args must not have {}, which the gateway manages", reserved),
                  from.node("args"));
    }
  }
  if (!engine.executable.empty() && engine.name.empty())
    from.fail("executable requires name: llama-server, vllm, sglang, transformers or tensorrt-llm");
  if (!engine.model_name.empty()) from.fail("model_name applies only to a command", from.node("model_name"));
}

void check_command(const Section& from, const EngineOptions& engine, const Deployment& deployment) {
  if (!engine.name.empty() || !engine.executable.empty() || engine.context_length > 0)
    from.fail("command replaces the preset, so name, executable and context_length must not be set",
              from.node("command"));
  auto has_port = [](const std::string& word) { return word.find("${port}") != std::string::npos; };
  if (std::ranges::none_of(engine.command, has_port) && std::ranges::none_of(engine.args, has_port)) {
    from.fail(
        fmt::format("command must pass ${{port}} to the server, so that each replica of {} has its own port",
                    deployment.name),
        from.node("command"));
  }
}

EngineOptions read_engine(const Section& all, const Deployment& deployment) {
  EngineOptions out;
  if (all.node("engine").kind == YamlNode::Kind::scalar) {
    out.name = read_preset(all, "engine");
    return out;
  }
  Section from = all.section("engine", "engine");
  from.expect({"name", "executable", "args", "command", "health", "model_name", "context_length",
               "stream_usage", "routes"});
  out.name = read_preset(from, "name");
  out.executable = program_path(from.text("executable"), all.file());
  out.args = read_words(from, "args");
  out.command = read_words(from, "command");
  check_placeholders(from, out.args);
  check_placeholders(from, out.command);
  out.health = from.text("health", out.health);
  if (!out.health.starts_with('/') || !std::ranges::all_of(out.health, [](char c) { return c > ' '; }))
    from.fail(fmt::format("health must be a path such as /health, got \"{}\"", out.health),
              from.node("health"));
  out.routes = from.texts("routes");
  for (const std::string& route : out.routes)
    if (!is_plain_path(route))
      from.fail(fmt::format("routes must be paths such as /v1/score, got \"{}\"", route),
                from.node("routes"));
  out.model_name = from.text("model_name");
  out.context_length = static_cast<std::uint32_t>(from.integer("context_length", 0, 1, 100'000'000));
  out.stream_usage = from.boolean("stream_usage", true);
  if (from.has("command"))
    check_command(from, out, deployment);
  else
    check_preset_arguments(from, out);
  return out;
}

// Takes a list of models, or a map from the names that clients use to models.
void read_adapters(const Section& all, DeploymentConfig& plan) {
  const YamlNode& node = all.node("adapters");
  auto add = [&](const std::string& name, const YamlNode& model) {
    if (model.kind != YamlNode::Kind::scalar)
      all.fail("adapters must name models in the registry, such as [sql, support@2] or {sql: sql@3}", model);
    check_name_at(all, model, name, "an adapter name");
    if (name == plan.deployment.name || !plan.adapters.emplace(name, model.text).second)
      all.fail(fmt::format("the adapters and the deployment must have different names, got {} twice", name),
               model);
  };
  for (const YamlNode& item : node.kind == YamlNode::Kind::scalar ? std::vector{node} : node.items)
    add(item.text.substr(0, item.text.find('@')), item);
  for (const auto& [name, model] : node.pairs) add(name.text, model);
}

// A command may serve files of any format.
std::string file_for_command(const DeploymentConfig& plan, const ModelVersion& version, Blobs& blobs) {
  if (const ModelFile* named = find_file(version.files, ".", plan.deployment.file)) return named->path;
  if (!plan.deployment.file.empty()) return choose_model(version, plan.deployment.file, blobs).file;
  if (version.files.size() == 1) return version.files.front().path;
  std::vector<ModelChoice> candidates = recognize(version.files, blobs).candidates;
  bool is_known =
      candidates.size() == 1 && (candidates[0].format == "gguf" || candidates[0].format == "huggingface");
  return is_known ? candidates[0].file : ".";
}

UnusedFiles unused_in(const Deployment& deployment, const ModelVersion& version, const ModelChoice& choice,
                      Blobs& blobs) {
  std::vector<std::string> ignored = deployment.ignore;
  ignored.push_back(deployment.requirements);
  for (const char* option : {"--trust-remote-code", "--trust_remote_code"})
    if (std::ranges::count(deployment.engine.args, option) > 0) ignored.emplace_back("*.py");
  std::erase(ignored, "");
  return unused_files(version, choice, !deployment.file.empty(), ignored, blobs);
}

LoraAdapter resolve_adapter(const std::string& name, const ModelVersion& version, Blobs& blobs) {
  std::vector<std::string> found = adapters_in(version.files, blobs);
  if (found.size() != 1) {
    throw_invalid(
        fmt::format("adapters: {} must have one LoRA adapter (a directory with adapter_config.json, or a "
                    ".gguf adapter), got {}",
                    version.name(), found.empty() ? "none" : fmt::format("{}", fmt::join(found, ", "))));
  }
  return {name, version.record, found.front()};
}

}  // namespace

void check_name_at(const Section& from, const YamlNode& at, const std::string& name, const char* what) {
  try {
    check_name(name, what);
  } catch (const InvalidArgument& invalid) {
    from.fail(invalid.error().message, at);
  }
}

void read_engine_config(const Section& all, DeploymentConfig& plan) {
  plan.deployment.filter = read_filter(all);
  plan.names_engine = all.has("engine");
  if (plan.names_engine) plan.deployment.engine = read_engine(all, plan.deployment);
  if (all.has("adapters")) read_adapters(all, plan);
  plan.deployment.max_concurrency = static_cast<std::uint32_t>(all.integer("max_concurrency", 0, 1, 10'000));
}

ModelChoice choose_for_config(const DeploymentConfig& plan, const ModelVersion& version, Blobs& blobs) {
  const std::string engine(kEngineFormat);
  if (!plan.deployment.engine.command.empty()) return {engine, file_for_command(plan, version, blobs)};
  ModelChoice choice = choose_model(version, plan.deployment.file, blobs);
  if (choice.format == kApplicationFormat && !plan.names_engine && plan.adapters.empty()) return choice;
  if (UnusedFiles unused = unused_in(plan.deployment, version, choice, blobs); !unused.weights.empty())
    throw_invalid("{} cannot be served: {}", version.name(), unused.refusal());
  bool is_directory = choice.format == "huggingface";
  if (choice.format == "gguf" ||
      (is_directory && (plan.names_engine || generates_text(version.files, choice.file, blobs))))
    return {engine, choice.file};
  if (plan.names_engine || !plan.adapters.empty() || !plan.deployment.engine.adapters.empty()) {
    throw_invalid(
        "`{}` needs a .gguf file or a language model in a Hugging Face directory, but {} has the format {}",
        plan.names_engine ? "engine" : "adapters", version.name(), choice.format);
  }
  return choice;
}

std::string unused_files_warning(const Deployment& deployment, Blobs& blobs) {
  if (!deployment.engine.command.empty() || deployment.versions.front().format == kApplicationFormat)
    return "";
  const VersionShare& newest = *std::ranges::max_element(deployment.versions, {}, &VersionShare::number);
  ModelVersion version = Registry(blobs).read(newest.record);
  return unused_in(deployment, version, choose_model(version, deployment.file, blobs), blobs).warning();
}

void resolve_engine(const DeploymentConfig& plan, Deployment& deployment, Blobs& blobs) {
  check_filter(deployment);
  for (const auto& [name, model] : plan.adapters)
    deployment.engine.adapters.push_back(resolve_adapter(name, Registry(blobs).find(model), blobs));
  if (deployment.engine.has_adapter(deployment.name))
    throw_invalid("the adapters and the deployment must have different names, got {} twice", deployment.name);
  for (const VersionShare& share : deployment.versions) {
    if (share.format != kEngineFormat) continue;
    check_engine(deployment.engine, share.file.ends_with(".gguf"));
    if (deployment.batch_rows > 0)
      throw_invalid("an engine batches requests itself; remove `batching`, or use `max_concurrency`");
    if (!deployment.shadows.empty())
      throw_invalid(
          "requests to an engine are not mirrored; use `traffic` instead of `shadow` to try a version");
    if (plan.has_timeout) continue;
    std::int64_t hang = deployment.hang_timeout_ms;
    deployment.timeout_ms = hang > 0 ? std::min(hang, kEngineTimeoutMs) : kEngineTimeoutMs;
  }
}

}  // namespace troupe::serve
