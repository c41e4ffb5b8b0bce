#include "actors/serve/plan/plan.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <filesystem>

#include "actors/support/settings/section.h"
#include "troupe/errors.h"

namespace troupe::serve {
namespace {

using settings::Section;
using settings::YamlNode;

constexpr std::size_t kLongestFile = std::size_t{1} << 20;

ServePlan::Shares read_shares(const Section& from) {
  ServePlan::Shares out;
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
  constexpr std::int64_t kMost = 1000;
  from.expect({"min", "max", "target", "window", "up", "down"});
  Scaling out;
  if (!from.has("max")) from.fail("max is missing; set the maximum number of replicas");
  out.most = static_cast<std::uint32_t>(from.integer("max", 1, 1, kMost));
  out.least = static_cast<std::uint32_t>(from.integer("min", 1, 0, kMost));
  if (out.least > out.most)
    from.fail(fmt::format("min must be <= max ({}), got {}", out.most, out.least), from.node("min"));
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

// Paths are meant as seen from the file.
std::string interpreter(const std::string& name, const std::string& file) {
  const char* home = std::getenv("HOME");
  if (name.rfind("~/", 0) == 0 && home != nullptr) return home + name.substr(1);
  if (name.find('/') == name.npos) return name;
  return (std::filesystem::absolute(file).parent_path() / name).lexically_normal().string();
}

}  // namespace

ServePlan read_plan(const std::string& text, const std::string& file) {
  if (text.size() > kLongestFile)
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("{} is too large for a deployment file (maximum: 1MiB)", file)));
  YamlNode tree = settings::parse_yaml(text::to_utf8(text), file);
  Section all(tree, file, "a deployment");
  all.expect({"name", "model", "traffic", "shadow", "replicas", "autoscaling", "batching", "queue", "timeout",
              "backend", "python", "cpus", "gpus", "memory", "node"});
  ServePlan out;
  out.model = all.text("model");
  if (out.model.empty()) all.fail("model is missing; set the name of the model to serve");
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
  check_name(to.name, "a deployment name");
  to.replicas = static_cast<std::uint32_t>(all.integer("replicas", 1, 1, 1000));
  if (all.has("autoscaling")) to.scaling = read_scaling(all.section("autoscaling", "autoscaling"));
  if (all.has("backend"))
    out.backend = all.choice("backend", {"dense", "program", "python", "torchscript", "onnx"});
  to.python = interpreter(all.text("python", out.backend == "python" ? "python3" : ""), file);
  to.cpus = all.number("cpus", 0);
  to.gpus = all.number("gpus", 0);
  if (to.cpus < 0) all.fail(fmt::format("cpus must be >= 0, got {}", to.cpus));
  if (to.gpus < 0) all.fail(fmt::format("gpus must be >= 0, got {}", to.gpus));
  to.memory = all.bytes("memory");
  to.node = all.text("node");
  to.queue = static_cast<std::uint32_t>(all.integer("queue", 1000, 1, 1'000'000));
  if (all.has("timeout")) to.timeout_ms = std::llround(all.seconds("timeout") * 1e3);
  if (to.timeout_ms < 1)
    all.fail(fmt::format("timeout must be at least 1ms, got {}", all.text("timeout")), all.node("timeout"));
  if (all.has("batching")) {
    Section batching = all.section("batching", "batching");
    batching.expect({"size", "delay"});
    to.batch_rows = batching.integer("size", 32, 1, 1'000'000);
    to.batch_delay_us = std::llround(batching.seconds("delay") * 1e6);
    if (to.batch_delay_us / 1000 >= to.timeout_ms)
      batching.fail(
          fmt::format("delay must be shorter than timeout ({}ms), got {}; include a unit, such as 5ms",
                      to.timeout_ms, batching.text("delay")),
          batching.node("delay"));
  }
  return out;
}

Deployment resolve(const ServePlan& plan, const Registry& registry) {
  Deployment out = plan.deployment;
  auto share = [&](const std::string& which, std::uint32_t percent) -> VersionShare {
    ModelVersion version = registry.find(which);
    bool python_reads_it = version.format == "onnx" || version.format == "torchscript";
    if (!plan.backend.empty() && plan.backend != version.format &&
        !(plan.backend == "python" && python_reads_it))
      throw_failure(
          Error(ErrorKind::invalid_argument,
                fmt::format("{} has the format {}, which the {} backend cannot serve; omit `backend`",
                            version.name(), version.format, plan.backend)));
    return {version.record, version.number, percent};
  };
  if (plan.traffic.empty()) out.versions.push_back(share(plan.model, 100));
  std::string prefix = plan.model.substr(0, plan.model.find('@')) + "@";
  auto add = [&](const ServePlan::Shares& from, std::vector<VersionShare>& to) {
    for (const auto& [label, percent] : from) {
      VersionShare one = share(std::string(prefix).append(label), percent);
      auto same = std::ranges::find(to, one.record, &VersionShare::record);
      if (same == to.end())
        to.push_back(one);
      else  // two labels of one version
        same->percent = std::min(same->percent + percent, 100U);
    }
  };
  add(plan.traffic, out.versions);
  add(plan.shadow, out.shadows);
  return out;
}

}  // namespace troupe::serve
