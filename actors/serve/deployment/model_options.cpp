#include "actors/serve/deployment/model_options.h"

#include <fmt/format.h>

#include <algorithm>

#include "actors/serve/registry/companions.h"

namespace troupe::serve {
namespace {

std::vector<std::string> environment_of(const Deployment& deployment) {
  std::map<std::string, std::string> variables = deployment.env;
  if (deployment.cpus > 0)
    variables.emplace("OMP_NUM_THREADS", std::to_string(std::max(static_cast<int>(deployment.cpus), 1)));
  // These take precedence over OMP_NUM_THREADS, and the node's environment may set them.
  if (auto threads = variables.find("OMP_NUM_THREADS"); threads != variables.end())
    for (const char* name : {"MKL_NUM_THREADS", "OPENBLAS_NUM_THREADS", "RAYON_NUM_THREADS"})
      variables.emplace(name, threads->second);
  if (!deployment.ignore.empty())
    variables["TROUPE_MODEL_IGNORE"] = fmt::format("{}", fmt::join(deployment.ignore, "\n"));
  if (!deployment.text_options.empty()) variables["TROUPE_MODEL_TEXT"] = deployment.text_options;
  if (!deployment.route_prefix.empty()) variables["TROUPE_MODEL_ROUTE_PREFIX"] = deployment.route_prefix;
  std::vector<std::string> out;
  out.reserve(variables.size());
  for (const auto& [name, value] : variables) out.push_back(std::string(name).append("=").append(value));
  return out;
}

ProcessLimits limits_of(const Deployment& deployment) {
  using std::chrono::milliseconds;
  constexpr std::int64_t kMinDefaultHangMs = 10'000;
  std::int64_t hang = deployment.hang_timeout_ms > 0 ? deployment.hang_timeout_ms
                                                     : std::max(3 * deployment.timeout_ms, kMinDefaultHangMs);
  HangLimits engine{milliseconds(hang), milliseconds(hang), milliseconds(hang)};
  HangLimits compiling = engine;
  if (deployment.hang_timeout_ms == 0) {
    constexpr milliseconds kCompilation = std::chrono::minutes(6);  // SGLang's own watchdog allows 5 minutes.
    compiling = {kCompilation, kCompilation, std::max(engine.silent, kCompilation)};
    engine.unhealthy = std::min(engine.unhealthy, HangLimits().unhealthy);
    engine.stalled = std::min(engine.stalled, HangLimits().stalled);
  }
  return {milliseconds(deployment.load_timeout_ms),
          milliseconds(deployment.warmup_timeout_ms),
          milliseconds(hang),
          milliseconds(std::max(deployment.stream_timeout_ms, deployment.timeout_ms)),
          engine,
          compiling};
}

}  // namespace

ModelOptions model_options(const Deployment& deployment, const VersionShare& share,
                           const ModelVersion& version, Blobs& blobs) {
  ModelOptions out;
  out.choice = share.format.empty() ? first_of_format(version) : ModelChoice{share.format, share.file};
  out.python = deployment.python;
  if (find_file(version.files, ".", deployment.requirements) != nullptr)
    out.requirements = deployment.requirements;
  out.environment = environment_of(deployment);
  out.limits = limits_of(deployment);
  out.warmup.sends_zeros = deployment.warms_up;
  for (const std::string& blob : deployment.warmup_blobs) out.warmup.requests.push_back(blobs.read(blob));
  out.deployment = deployment.name;
  out.gpus = deployment.gpus;
  out.max_concurrency = deployment.max_concurrency;
  out.engine = deployment.engine;
  return out;
}

}  // namespace troupe::serve
