#include "actors/serve/deployment/config.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <set>

#include "actors/serve/deployment/engine_config.h"
#include "actors/serve/deployment/members.h"
#include "actors/serve/model/probe.h"
#include "actors/serve/protocol/bad_request.h"
#include "actors/serve/registry/companions.h"
#include "actors/serve/registry/triton.h"
#include "actors/support/checked.h"
#include "actors/support/settings/section.h"
#include "core/os/files.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

using settings::Section;
using settings::YamlNode;

constexpr std::size_t kLongestFile = std::size_t{1} << 20;

DeploymentConfig::Shares read_shares(const Section& from) {
  DeploymentConfig::Shares out;
  for (const auto& [label, share] : from.all().pairs) {
    if (!from.has(label.text.c_str()))
      from.fail(fmt::format("{} has no percentage; write it as {{canary: 10}}, with a space after the colon",
                            label.text),
                label);
    out.emplace_back(label.text, static_cast<std::uint32_t>(from.integer(label.text.c_str(), 0, 0, 100)));
  }
  return out;
}

std::int64_t milliseconds(const Section& from, const char* key, std::int64_t otherwise) {
  return from.has(key) ? std::llround(from.seconds(key) * 1e3) : otherwise;
}

Scaling read_scaling(const Section& from) {
  constexpr std::int64_t kMax = 1000;
  from.expect({"min", "max", "target", "window", "up", "down"});
  Scaling out;
  if (!from.has("max")) from.fail("max is missing; set the maximum number of replicas");
  out.max = static_cast<std::uint32_t>(from.integer("max", 1, 1, kMax));
  out.min = static_cast<std::uint32_t>(from.integer("min", 1, 0, kMax));
  if (out.min > out.max)
    from.fail(fmt::format("min must be <= max ({}), got {}", out.max, out.min), from.node("min"));
  out.target = from.number("target", out.target);
  if (!(out.target > 0))
    from.fail(fmt::format("target (in-flight requests per replica) must be > 0, got {}", out.target),
              from.node("target"));
  out.window = milliseconds(from, "window", out.window);
  out.up = milliseconds(from, "up", out.up);
  out.down = milliseconds(from, "down", out.down);
  constexpr std::int64_t kLongest = 3'600'000;
  auto check_limit = [&](const char* key, std::int64_t ms) {
    if (ms > kLongest) from.fail(fmt::format("{} must be at most 1h, got {}", key, from.text(key)));
  };
  check_limit("window", out.window);
  check_limit("up", out.up);
  check_limit("down", out.down);
  return out;
}

// Returns nothing for a value that is not true or false.
std::optional<bool> boolean_at(const Section& from, const char* key) {
  settings::Value value = settings::to_value(from.node(key));
  return std::holds_alternative<bool>(value) ? std::optional(std::get<bool>(value)) : std::nullopt;
}

std::int64_t read_timeout(const Section& from, const char* key, std::int64_t otherwise) {
  constexpr double kMaxSeconds = 365.0 * 24 * 3600;
  if (!from.has(key)) return otherwise;
  if (from.seconds(key) > kMaxSeconds)
    from.fail(fmt::format("{} must be at most 365d, got {}", key, from.text(key)), from.node(key));
  std::int64_t ms = milliseconds(from, key, otherwise);
  if (ms < 1) from.fail(fmt::format("{} must be at least 1ms, got {}", key, from.text(key)), from.node(key));
  return ms;
}

void read_timeouts(const Section& all, Deployment& to) {
  to.timeout_ms = read_timeout(all, "timeout", to.timeout_ms);
  to.load_timeout_ms = read_timeout(all, "load_timeout", to.load_timeout_ms);
  to.warmup_timeout_ms = read_timeout(all, "warmup_timeout", std::max(to.warmup_timeout_ms, to.timeout_ms));
  to.stream_timeout_ms = read_timeout(all, "stream_timeout", std::max(to.stream_timeout_ms, to.timeout_ms));
  to.hang_timeout_ms = read_timeout(all, "hang_timeout", 0);
  if (to.hang_timeout_ms > 0 && to.hang_timeout_ms < to.timeout_ms) {
    all.fail(fmt::format("hang_timeout must be at least timeout ({}ms), got {}", to.timeout_ms,
                         all.text("hang_timeout")),
             all.node("hang_timeout"));
  }
}

std::map<std::string, std::string> read_env(const Section& from) {
  std::map<std::string, std::string> out;
  for (const auto& [name, value] : from.all().pairs) {
    if (name.text.empty() || name.text.find_first_of(std::string_view("= \0", 3)) != std::string::npos)
      from.fail(fmt::format("env must have the form {{NAME: value}}, got the name \"{}\"", name.text), name);
    if (value.kind != YamlNode::Kind::scalar || value.text.find('\0') != std::string::npos)
      from.fail(fmt::format("{} must be a string or a number; write \"\" for an empty value", name.text),
                name);
    out[name.text] = value.text;
  }
  return out;
}

RollbackRule read_rollback(const Section& all) {
  RollbackRule out;
  if (std::optional<bool> is_enabled = boolean_at(all, "rollback")) {
    out.is_enabled = *is_enabled;
    return out;
  }
  Section from = all.section("rollback", "rollback");
  from.expect({"error_rate_increase", "min_errors", "window"});
  out.increase = from.number("error_rate_increase", out.increase);
  if (!(out.increase >= 0 && out.increase < 1)) {
    from.fail(fmt::format("error_rate_increase must be at least 0 and below 1, got {}", out.increase),
              from.node("error_rate_increase"));
  }
  out.min_errors = static_cast<std::uint32_t>(from.integer("min_errors", out.min_errors, 1, 1'000'000));
  out.window_ms = read_timeout(from, "window", out.window_ms);
  return out;
}

std::string read_warmup_file(const Section& all, const YamlNode& item) {
  constexpr std::uintmax_t kMaxBytes = std::uintmax_t{64} << 20;
  std::filesystem::path path = std::filesystem::path(all.file()).parent_path() / item.text;
  std::error_code error;
  if (std::filesystem::file_size(path, error) > kMaxBytes) {
    all.fail(fmt::format("warmup must name JSON files of at most 64MiB, got {}{}", path.string(),
                         error ? " (" + error.message() + ")" : ""),
             item);
  }
  return text::to_utf8(checked(read_file(path)), path.string());
}

// Each request is the name of a JSON file, or the request itself.
std::vector<std::string> read_warmup(const Section& all) {
  const YamlNode& node = all.node("warmup");
  std::vector<std::string> out;
  for (const YamlNode& item : node.kind == YamlNode::Kind::list ? node.items : std::vector{node}) {
    out.push_back(item.kind == YamlNode::Kind::scalar ? read_warmup_file(all, item)
                                                      : settings::to_json(settings::to_value(item)));
    try {
      check_probe(out.back());
    } catch (const BadRequest& wrong) {
      all.fail(fmt::format("warmup request {} is invalid: {}", out.size(), wrong.what()), item);
    }
  }
  return out;
}

void read_environment(const Section& all, DeploymentConfig& out) {
  Deployment& to = out.deployment;
  to.python = program_path(all.text("python", out.backend == "python" ? "python3" : ""), all.file());
  if (all.has("env")) to.env = read_env(all.section("env", "env"));
  std::optional<bool> installs = boolean_at(all, "requirements");
  out.requires_requirements = all.has("requirements") && installs.value_or(true);
  if (installs.value_or(true))
    to.requirements = installs ? "requirements.txt" : all.text("requirements", "requirements.txt");
}

std::string read_text_options(const Section& all) {
  nlohmann::json out = nlohmann::json::object();
  if (all.has("truncation")) out["truncation"] = all.boolean("truncation", false);
  if (all.has("prompt") && all.has("prompt_name"))
    all.fail("prompt and prompt_name exclude each other", all.node("prompt"));
  for (const char* key : {"prompt", "prompt_name", "task"})
    if (all.has(key)) out[key] = all.text(key);
  if (all.has("dimensions")) out["dimensions"] = all.integer("dimensions", 1, 1, 1'000'000);
  if (all.has("pooling")) out["pooling"] = all.choice("pooling", {"mean", "cls", "max", "lasttoken"});
  return out.empty() ? "" : text::dump_json(out);
}

void read_resources(const Section& from, Deployment& to) {
  to.cpus = from.number("cpus", 0);
  to.gpus = from.number("gpus", 0);
  if (to.cpus < 0) from.fail(fmt::format("cpus must be >= 0, got {}", to.cpus));
  if (to.gpus < 0) from.fail(fmt::format("gpus must be >= 0, got {}", to.gpus));
  to.memory = from.bytes("memory");
  if (constexpr double kMinMemory = 1 << 20; to.memory > 0 && to.memory < kMinMemory) {
    from.fail(
        fmt::format("memory must be 0 or at least 1MiB, got {0:.0f} bytes; add a unit, as in {0:.0f}MiB",
                    to.memory),
        from.node("memory"));
  }
}

nlohmann::json read_member(const Section& from) {
  from.expect({"replicas", "autoscaling", "cpus", "gpus", "memory", "max_concurrency", "queue", "env",
               "user_config"});
  Deployment resources;
  read_resources(from, resources);
  nlohmann::json out = nlohmann::json::object();
  for (const auto& [key, amount] :
       {std::pair{"cpus", resources.cpus}, {"gpus", resources.gpus}, {"memory", resources.memory}})
    if (from.has(key)) out[key] = amount;
  for (const auto& [key, max] :
       {std::pair{"replicas", 1000}, {"max_concurrency", 10'000}, {"queue", 1'000'000}})
    if (from.has(key)) out[key] = from.integer(key, 1, 1, max);
  if (from.has("env")) out["env"] = read_env(from.section("env", "env"));
  if (from.has("user_config")) {
    out["user_config"] = nlohmann::json::parse(
        settings::to_json(settings::to_value(from.node("user_config"))), nullptr, false);
    if (out["user_config"].is_discarded()) from.fail("user_config must have only values that JSON allows");
  }
  if (from.has("autoscaling")) {
    Scaling rules = read_scaling(from.section("autoscaling", "autoscaling"));
    out["autoscaling"] = {{"min", rules.min},       {"max", rules.max}, {"target", rules.target},
                          {"window", rules.window}, {"up", rules.up},   {"down", rules.down}};
  }
  return out;
}

void read_group(const Section& all, DeploymentConfig& out) {
  Deployment& to = out.deployment;
  if (all.has("members")) {
    Section members = all.section("members", "members");
    nlohmann::json options = nlohmann::json::object();
    for (const auto& [name, value] : members.all().pairs)
      options[name.text] = read_member(members.section(name.text, "the member " + name.text));
    to.members = text::dump_json(options);
  }
  if (all.has("retries")) to.retries = static_cast<std::uint32_t>(all.integer("retries", 0, 0, 100));
  out.has_route_prefix = all.has("route_prefix");
  try {
    if (out.has_route_prefix)
      to.route_prefix = checked_route_prefix(all.text("route_prefix"), "route_prefix");
  } catch (const InvalidArgument& invalid) {
    all.fail(invalid.error().message, all.node("route_prefix"));
  }
}

// An application is the directory of its deployment file, unless the file names a model of the registry.
void read_model(const Section& all, DeploymentConfig& out) {
  out.model = all.text("model");
  if (all.has("file") && all.has("application"))
    all.fail("set either file or application", all.node("application"));
  out.deployment.file = all.text(all.has("application") ? "application" : "file");
  if (all.has("application") && application_modules(out.deployment.file).empty())
    all.fail(fmt::format("application must have the form module:attribute, got \"{}\"", out.deployment.file),
             all.node("application"));
  if (out.model.empty() && all.has("application")) {
    std::filesystem::path directory = std::filesystem::absolute(all.file()).lexically_normal().parent_path();
    out.directory = directory;
    out.model = all.text("name", directory.filename());
  }
  if (out.model.empty()) all.fail("model is missing; set the name of the model to serve, or set application");
}

void resolve_triton(const DeploymentConfig& plan, Deployment& to, Blobs& blobs) {
  std::set<std::string> names;
  for (const VersionShare& share : to.versions) {
    if (share.format != kTritonFormat) continue;
    ModelVersion version = Registry(blobs).read(share.record);
    auto repository = TritonRepository::read(version.files, version.model, blobs);
    (void)plan_triton_members(to, repository,
                              repository.main_model(to.name, share.file));  // It checks the settings.
    for (const TritonModel& model : repository.models) {
      names.insert(model.name);
      if (!plan.has_replicas) to.derived_replicas = to.replicas = std::max(to.replicas, model.instances);
    }
    for (const auto& [name, why] : repository.unsupported) names.insert(name);
    if (to.batch_rows > 0 &&
        std::ranges::count(repository.models, 0, &TritonModel::batch_rows) == std::ssize(repository.models))
      throw_invalid(
          "`batching` needs dynamic_batching and max_batch_size in the config.pbtxt of a Triton model");
  }
  names.erase(to.name);
  to.models.assign(names.begin(), names.end());
}

// An application may wait as long as an engine. Any of its requests may have side effects, so none is
// replayed.
void resolve_application(const DeploymentConfig& plan, Deployment& to) {
  const std::string& format = to.versions.front().format;
  if (!to.members.empty() && format != kApplicationFormat && format != kTritonFormat)
    throw_invalid("`members` needs an application or a Triton repository, but {} has the format {}", to.name,
                  format);
  if (format != kApplicationFormat) {
    if (!to.route_prefix.empty())
      throw_invalid("`route_prefix` needs an application, but {} has the format {}", to.name, format);
    return;
  }
  if (to.batch_rows > 0) throw_invalid("an application takes no `batching`; use @serve.batch in its code");
  if (!to.shadows.empty())
    throw_invalid(
        "requests to an application are not mirrored; use `traffic` instead of `shadow` to try a version");
  if (!plan.has_route_prefix) to.route_prefix = "/";
  if (!plan.has_replay) to.replay = "none";
  if (!plan.has_timeout)
    to.timeout_ms =
        to.hang_timeout_ms > 0 ? std::min(to.hang_timeout_ms, kEngineTimeoutMs) : kEngineTimeoutMs;
}

void check_backend(const DeploymentConfig& plan, const ModelVersion& version, const ModelChoice& choice) {
  bool python_reads_it =
      choice.format != "dense" && choice.format != "program" && choice.format != kEngineFormat;
  if (plan.backend.empty() || plan.backend == choice.format || (plan.backend == "python" && python_reads_it))
    return;
  throw_invalid("{} has the format {}, which the {} backend cannot serve; omit `backend`", version.name(),
                choice.format, plan.backend);
}

}  // namespace

std::string program_path(const std::string& name, const std::string& file) {
  if (name.find('/') == name.npos) return name;
  return (std::filesystem::absolute(file).parent_path() / settings::expand_home(name))
      .lexically_normal()
      .string();
}

std::string checked_route_prefix(std::string prefix, const char* field) {
  if (prefix == "none") return "";
  if (prefix.size() > 1 && prefix.ends_with('/')) prefix.pop_back();
  auto is_plain = [](unsigned char c) {
    return std::isalnum(c) != 0 ||
           std::string_view("/-._~").find(static_cast<char>(c)) != std::string_view::npos;
  };
  if (!prefix.starts_with('/') || !std::ranges::all_of(prefix, is_plain) || prefix.find("//") != prefix.npos)
    throw_invalid("{} must be none, or a path of letters, digits and \"-._~\" such as /api, got \"{}\"",
                  field, prefix);
  if (prefix == "/metrics" || (prefix + "/").starts_with("/v2/health/"))
    throw_invalid("{} must not be a path of the gateway itself, got \"{}\"", field, prefix);
  return prefix;
}

DeploymentConfig read_config(const std::string& text, const std::string& file) {
  if (text.size() > kLongestFile)
    throw_invalid("{} is too large for a deployment file (maximum: 1MiB)", file);
  YamlNode tree = settings::parse_yaml(text::to_utf8(text, file), file);
  Section all(tree, file, "a deployment");
  all.expect({"name",
              "model",
              "traffic",
              "shadow",
              "replicas",
              "autoscaling",
              "batching",
              "queue",
              "timeout",
              "backend",
              "python",
              "cpus",
              "gpus",
              "memory",
              "node",
              "file",
              "env",
              "requirements",
              "warmup",
              "replay",
              "rollback",
              "load_timeout",
              "warmup_timeout",
              "hang_timeout",
              "stream_timeout",
              "engine",
              "adapters",
              "max_concurrency",
              "ignore",
              "truncation",
              "prompt",
              "prompt_name",
              "dimensions",
              "pooling",
              "task",
              "filter",
              "application",
              "route_prefix",
              "members",
              "retries"});
  DeploymentConfig out;
  read_model(all, out);
  if (all.has("traffic") && out.model.find('@') != out.model.npos)
    all.fail(fmt::format("model must not include a version when traffic is set, got \"{}\"", out.model),
             all.node("model"));
  if (all.has("traffic")) {
    Section traffic = all.section("traffic", "traffic");
    out.traffic = read_shares(traffic);
    std::uint32_t sum = 0;
    for (const auto& [label, percent] : out.traffic) sum += percent;
    if (sum != 100) traffic.fail(fmt::format("traffic percentages must sum to 100, got {}", sum));
  }
  if (all.has("shadow")) out.shadow = read_shares(all.section("shadow", "shadow"));
  Deployment& to = out.deployment;
  to.name = all.text("name", out.model.substr(0, out.model.find('@')));
  check_name_at(all, all.node(all.has("name") ? "name" : "model"), to.name, "a deployment name");
  to.replicas = static_cast<std::uint32_t>(all.integer("replicas", 1, 1, 1000));
  if (all.has("autoscaling")) to.scaling = read_scaling(all.section("autoscaling", "autoscaling"));
  if (all.has("backend"))
    out.backend = all.choice("backend", {"dense", "program", "python", "torchscript", "onnx", "pt2",
                                         "huggingface", "xgboost", "mlflow", "triton"});
  to.ignore = all.texts("ignore");
  to.text_options = read_text_options(all);
  read_environment(all, out);
  if (std::optional<bool> warms_up = boolean_at(all, "warmup"))
    to.warms_up = *warms_up;
  else if (all.has("warmup"))
    out.warmup_requests = read_warmup(all);
  to.replay = all.choice("replay", {"safe", "all", "none"});
  if (all.has("rollback")) to.rollback = read_rollback(all);
  read_resources(all, to);
  to.node = all.text("node");
  to.queue = static_cast<std::uint32_t>(all.integer("queue", 1000, 1, 1'000'000));
  read_timeouts(all, to);
  out.has_timeout = all.has("timeout");
  out.has_replicas = all.has("replicas");
  out.has_replay = all.has("replay");
  read_group(all, out);
  to.has_chosen_gpus = all.has("gpus");
  read_engine_config(all, out);
  if (all.has("batching")) {
    Section batching = all.section("batching", "batching");
    batching.expect({"size", "delay", "verify"});
    to.verifies_batches = batching.boolean("verify", true);
    to.batch_rows = batching.integer("size", kDefaultBatchRows, 1, 1'000'000);
    to.batch_delay_us = std::llround(batching.seconds("delay") * 1e6);
    if (to.batch_delay_us / 1000 >= to.timeout_ms)
      batching.fail(
          fmt::format("delay must be shorter than timeout ({}ms), got {}; include a unit, such as 5ms",
                      to.timeout_ms, batching.text("delay")),
          batching.node("delay"));
  }
  return out;
}

Deployment resolve(const DeploymentConfig& plan, Blobs& blobs) {
  Registry registry(blobs);
  Deployment out = plan.deployment;
  for (const std::string& request : plan.warmup_requests) out.warmup_blobs.push_back(blobs.add(request));
  auto share = [&](const std::string& which, std::uint32_t percent) -> VersionShare {
    ModelVersion version = registry.find(which);
    ModelChoice choice = choose_for_config(plan, version, blobs);
    check_backend(plan, version, choice);
    if (!out.text_options.empty() && choice.format != "huggingface") {
      throw_invalid(
          "task, truncation, prompt, prompt_name, dimensions and pooling need a Hugging Face model without "
          "an "
          "engine, but {} has the format {}",
          version.name(), choice.format);
    }
    if (plan.requires_requirements && find_file(version.files, ".", out.requirements) == nullptr) {
      throw_invalid("requirements must name a file of {}, got \"{}\"", version.name(), out.requirements);
    }
    return {version.record, version.number, percent, choice.format, choice.file};
  };
  if (plan.traffic.empty()) out.versions.push_back(share(plan.model, 100));
  std::string prefix = plan.model.substr(0, plan.model.find('@')) + "@";
  auto add = [&](const DeploymentConfig::Shares& from, std::vector<VersionShare>& to) {
    for (const auto& [label, percent] : from) {
      VersionShare one = share(std::string(prefix).append(label), percent);
      auto same = std::ranges::find(to, one.record, &VersionShare::record);
      if (same == to.end())
        to.push_back(one);
      else  // Two labels refer to the same version.
        same->percent = std::min(same->percent + percent, 100U);
    }
  };
  add(plan.traffic, out.versions);
  add(plan.shadow, out.shadows);
  resolve_engine(plan, out, blobs);
  resolve_triton(plan, out, blobs);
  resolve_application(plan, out);
  return out;
}

bool wants_gpu(const Deployment& deployment, Blobs& blobs) {
  return std::ranges::any_of(deployment.versions, [&](const VersionShare& share) {
    if (share.format != kTritonFormat) return share.format == kEngineFormat;
    ModelVersion version = Registry(blobs).read(share.record);
    return TritonRepository::read(version.files, version.model, blobs).wants_gpu;
  });
}

}  // namespace troupe::serve
