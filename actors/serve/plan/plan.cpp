#include "actors/serve/plan/plan.h"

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
      from.fail(label.text + " has no percent: write it as {canary: 10}, with a space behind the colon",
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
  if (!from.has("max")) from.fail("max is missing: how many replicas may there be?");
  out.most = static_cast<std::uint32_t>(from.integer("max", 1, 1, kMost));
  out.least = static_cast<std::uint32_t>(from.integer("min", 1, 0, kMost));
  if (out.least > out.most) from.fail("min is more than max", from.node("min"));
  out.target = from.number("target", out.target);
  if (!(out.target > 0))
    from.fail("target is above 0: requests in progress for each replica", from.node("target"));
  out.window = milliseconds(from, "window", out.window);
  out.up = milliseconds(from, "up", out.up);
  out.down = milliseconds(from, "down", out.down);
  constexpr std::int64_t kLongest = 3'600'000;
  if (std::max({out.window, out.up, out.down}) > kLongest)
    from.fail("window, up and down are an hour at most");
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
    throw_failure(Error(ErrorKind::invalid_argument, file + " has more than 1 MiB: that is no deployment"));
  YamlNode tree = settings::parse_yaml(text::to_utf8(text), file);
  Section all(tree, file, "a deployment");
  all.expect({"name", "model", "traffic", "shadow", "replicas", "autoscaling", "batching", "queue", "timeout",
              "backend", "python", "cpus", "gpus", "memory", "node"});
  ServePlan out;
  out.model = all.text("model");
  if (out.model.empty()) all.fail("model is missing: which one is to be served?");
  if (all.has("traffic") && out.model.find('@') != out.model.npos)
    all.fail("traffic says which versions: write the model without one", all.node("model"));
  if (all.has("traffic")) {
    Section traffic = all.section("traffic", "traffic");
    out.traffic = read_shares(traffic);
    std::uint32_t sum = 0;
    for (const auto& [label, percent] : out.traffic) sum += percent;
    if (sum != 100) traffic.fail("the shares of traffic add up to " + std::to_string(sum) + ", not to 100");
  }
  if (all.has("shadow")) out.shadow = read_shares(all.section("shadow", "shadow"));
  Deployment& to = out.deployment;
  to.name = all.text("name", out.model.substr(0, out.model.find('@')));
  check_name(to.name, "what clients call a model");
  to.replicas = static_cast<std::uint32_t>(all.integer("replicas", 1, 1, 1000));
  if (all.has("autoscaling")) to.scaling = read_scaling(all.section("autoscaling", "autoscaling"));
  if (all.has("backend"))
    out.backend = all.choice("backend", {"dense", "program", "python", "torchscript", "onnx"});
  to.python = interpreter(all.text("python", out.backend == "python" ? "python3" : ""), file);
  to.cpus = all.number("cpus", 0);
  to.gpus = all.number("gpus", 0);
  if (to.cpus < 0 || to.gpus < 0) all.fail("what a replica needs cannot be below 0");
  to.memory = all.bytes("memory");
  to.node = all.text("node");
  to.queue = static_cast<std::uint32_t>(all.integer("queue", 1000, 1, 1'000'000));
  if (all.has("timeout")) to.timeout_ms = std::llround(all.seconds("timeout") * 1e3);
  if (to.timeout_ms < 1) all.fail("no model answers within that time", all.node("timeout"));
  if (all.has("batching")) {
    Section batching = all.section("batching", "batching");
    batching.expect({"size", "delay"});
    to.batch_rows = batching.integer("size", 32, 1, 1'000'000);
    to.batch_delay_us = std::llround(batching.seconds("delay") * 1e6);
    if (to.batch_delay_us / 1000 >= to.timeout_ms)
      batching.fail("delay must be shorter than timeout: give it with its unit, as 5ms",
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
      throw_failure(Error(ErrorKind::invalid_argument, version.name() + " has the format " + version.format +
                                                           ", which the backend " + plan.backend +
                                                           " does not serve: leave out `backend`"));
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
