#include "actors/serve/deployment/update.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "actors/serve/registry/language_model.h"
#include "actors/serve/registry/triton.h"
#include "actors/support/checked.h"

namespace troupe::serve {
namespace {

// Returns the keys whose values are not the defaults.
std::vector<std::string> settings_of(const Deployment& of) {
  const Deployment usual;
  const EngineOptions& engine = of.engine;
  bool is_engine = of.versions.front().format == kEngineFormat;
  std::vector<std::string> out;
  auto add = [&](const char* key, bool is_set) {
    if (is_set) out.emplace_back(key);
  };
  add("traffic", of.versions.size() > 1);
  add("shadow", !of.shadows.empty());
  add("replicas", of.replicas != usual.replicas && of.replicas != of.derived_replicas);
  add("autoscaling", of.scaling != usual.scaling);
  add("autoscaling.min", of.scaling.min != usual.scaling.min);
  add("autoscaling.target", of.scaling.target != usual.scaling.target);
  add("autoscaling.window", of.scaling.window != usual.scaling.window);
  add("autoscaling.up", of.scaling.up != usual.scaling.up);
  add("autoscaling.down", of.scaling.down != usual.scaling.down);
  const bool has_batching = of.batch_rows > 0 && !of.has_derived_batching;
  add("batching", has_batching);
  add("batching.size", has_batching && of.batch_rows != kDefaultBatchRows);
  add("batching.delay", has_batching && of.batch_delay_us > 0);
  add("batching.verify", !of.verifies_batches);
  add("queue", of.queue != usual.queue);
  const bool is_application = of.versions.front().format == kApplicationFormat;
  add("route_prefix", is_application && of.route_prefix != "/");
  add("members", !of.members.empty());
  add("retries", of.retries.has_value());
  add("timeout", of.timeout_ms != (is_engine || is_application ? kEngineTimeoutMs : usual.timeout_ms));
  add("python", !of.python.empty());
  add("cpus", of.cpus > 0);
  add("gpus", of.gpus > 0);
  add("memory", of.memory > 0);
  add("node", !of.node.empty());
  add("file", !of.file.empty());
  add("ignore", !of.ignore.empty());
  add("requirements", of.revision > 1 && of.requirements != "requirements.txt");
  add("load_timeout", of.load_timeout_ms != usual.load_timeout_ms);
  add("warmup_timeout", of.warmup_timeout_ms != std::max(usual.warmup_timeout_ms, of.timeout_ms));
  add("stream_timeout", of.stream_timeout_ms != std::max(usual.stream_timeout_ms, of.timeout_ms));
  add("hang_timeout", of.hang_timeout_ms > 0);
  add("warmup", !of.warms_up || !of.warmup_blobs.empty());
  add("replay", of.replay != (is_application ? "none" : usual.replay));
  add("rollback", of.rollback != usual.rollback);
  add("rollback.error_rate_increase", of.rollback.increase != usual.rollback.increase);
  add("rollback.min_errors", of.rollback.min_errors != usual.rollback.min_errors);
  add("rollback.window", of.rollback.window_ms != usual.rollback.window_ms);
  add("max_concurrency", of.max_concurrency > 0);
  add("filter", !of.filter.judge.empty());
  add("engine.name", !engine.name.empty());
  add("engine.executable", !engine.executable.empty());
  add("engine.command", !engine.command.empty());
  add("engine.args", !engine.args.empty());
  add("engine.health", engine.health != usual.engine.health);
  add("engine.model_name", !engine.model_name.empty());
  add("engine.context_length", engine.context_length > 0);
  add("engine.stream_usage", !engine.stream_usage);
  add("engine.routes", !engine.routes.empty());
  for (const LoraAdapter& adapter : engine.adapters) out.push_back("adapters." + adapter.name);
  for (const auto& [name, value] : of.env) out.push_back("env." + name);
  nlohmann::json text_options = nlohmann::json::parse(of.text_options.empty() ? "{}" : of.text_options);
  for (const auto& option : text_options.items()) out.push_back(option.key());
  return out;
}

// Releases before 0.4 stored only the file that was chosen, and not whether the user had named it.
std::string named_file(const Deployment& of, Blobs& blobs) {
  const VersionShare& share = of.versions.front();
  if (!of.file.empty() || !of.engine.command.empty() || share.file.empty()) return of.file;
  Recognition found = recognize(Registry(blobs).read(share.record).files, blobs);
  bool is_default = found.candidates.size() == 1 &&
                    (found.candidates[0].file == share.file || found.candidates[0].format == kTritonFormat ||
                     (share.format == "huggingface" && found.alternatives.empty()));
  return is_default ? "" : share.file;
}

}  // namespace

DeploymentConfig with_settings_of(const Deployment& previous, DeploymentConfig plan, Blobs& blobs) {
  const Deployment given = std::exchange(plan.deployment, previous);
  Deployment& to = plan.deployment;
  to.versions.clear();
  to.shadows.clear();
  if (previous.revision == 1) to.requirements = given.requirements;
  to.revision = given.revision;
  to.file = !given.file.empty() ? given.file : named_file(previous, blobs);
  plan.has_replicas = to.replicas != std::exchange(to.derived_replicas, 0) && to.replicas != given.replicas;
  if (!plan.has_replicas) to.replicas = given.replicas;
  for (const std::string& pattern : given.ignore)
    if (std::ranges::count(to.ignore, pattern) == 0) to.ignore.push_back(pattern);

  const std::string& old_format = previous.versions.front().format;
  ModelVersion version = Registry(blobs).find(plan.model);
  bool was_engine = old_format == kEngineFormat;
  bool is_engine = !to.engine.command.empty();
  if (!is_engine) {
    ModelChoice choice = choose_model(version, to.file, blobs);
    is_engine = choice.format == "gguf" ||
                (choice.format == "huggingface" &&
                 (!to.engine.name.empty() || generates_text(version.files, choice.file, blobs)));
    if (choice.format != "huggingface" || is_engine) to.text_options.clear();
    to.has_derived_batching |= choice.format == kTritonFormat && old_format != kTritonFormat;
  }
  if (std::exchange(to.has_derived_batching, false) || is_engine) to.batch_rows = to.batch_delay_us = 0;
  if (!is_engine) to.engine = {};
  if (was_engine && !is_engine) to.timeout_ms = given.timeout_ms;
  plan.names_engine = !to.engine.name.empty() || !to.engine.command.empty();
  plan.has_timeout = was_engine == is_engine || to.timeout_ms != given.timeout_ms;
  const bool was_application = old_format == kApplicationFormat;
  if (plan.has_route_prefix) to.route_prefix = given.route_prefix;
  plan.has_route_prefix |= was_application;
  plan.has_replay = was_application;
  return plan;
}

std::vector<std::string> dropped_settings(const Deployment& previous, const Deployment& next) {
  std::vector<std::string> out = settings_of(previous);
  for (const std::string& kept : settings_of(next)) std::erase(out, kept);
  // A whole section stands for its keys.
  for (const std::string& name : std::vector(out))
    std::erase_if(out, [&](const std::string& key) { return key.starts_with(name + "."); });
  return out;
}

std::vector<std::string> settle_names(Deployment& deployment, const Deployment& other) {
  if (deployment.name == other.name) return {};
  if (!deployment.route_prefix.empty() && deployment.route_prefix == other.route_prefix) {
    throw_invalid(
        "the route prefix {} is used by the deployment {}; choose another one, or update that deployment by "
        "its name",
        other.route_prefix, other.name);
  }
  std::vector<std::string> taken = other.aliases();
  if (std::ranges::count(taken, deployment.name) > 0) {
    throw_invalid("the name {} is used by {} of the deployment {}", deployment.name,
                  other.engine.has_adapter(deployment.name) ? "an adapter" : "a model", other.name);
  }
  taken.push_back(other.name);
  std::vector<std::string> removed;
  for (const std::string& name : taken) {
    if (deployment.engine.has_adapter(name))
      throw_invalid("the adapter name {} is used by the deployment {}", name, other.name);
    if (std::erase(deployment.models, name) > 0) removed.push_back(name);
  }
  return removed;
}

}  // namespace troupe::serve
