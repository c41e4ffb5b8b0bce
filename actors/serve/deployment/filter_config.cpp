#include "actors/serve/deployment/filter_config.h"

#include <fmt/format.h>

#include "actors/serve/deployment/engine_config.h"
#include "actors/support/checked.h"

namespace troupe::serve {

FilterOptions read_filter(const settings::Section& all) {
  constexpr std::int64_t kClassifierWindow = 500;  // A token has at least one byte, and most take 512 tokens.
  constexpr std::int64_t kMinWindow = 32;
  constexpr std::int64_t kMaxBytes = 1 << 24;
  FilterOptions out;
  if (!all.has("filter")) return out;
  settings::Section from = all.section("filter", "filter");
  from.expect({"judge", "action", "check", "labels", "threshold", "allow", "window", "interval"});
  out.judge = from.text("judge");
  if (out.judge.empty()) from.fail("judge is missing; set the name of the deployment that judges the texts");
  check_name_at(from, from.node("judge"), out.judge, "a deployment name");
  out.blocks = from.choice("action", {"block", "record"}) == "block";
  std::string parts = from.choice("check", {"both", "input", "output"});
  out.checks_input = parts != "output";
  out.checks_output = parts != "input";
  out.labels = from.texts("labels");
  out.allow = from.texts("allow");
  if (!out.labels.empty() && !out.allow.empty())
    from.fail("labels (for a classifier) and allow (for a language model) exclude each other",
              from.node("allow"));
  if (from.has("threshold") && out.labels.empty())
    from.fail("threshold requires labels", from.node("threshold"));
  out.threshold = from.number("threshold", out.threshold);
  if (!(out.threshold > 0 && out.threshold <= 1))
    from.fail(fmt::format("threshold must be > 0 and <= 1, got {}", out.threshold), from.node("threshold"));
  if (!out.labels.empty()) out.window = kClassifierWindow;
  if (from.has("window"))
    out.window = static_cast<std::uint32_t>(from.integer("window", kMinWindow, kMinWindow, kMaxBytes));
  out.interval = static_cast<std::uint32_t>(from.integer("interval", out.interval, 1, kMaxBytes));
  return out;
}

void check_filter(const Deployment& deployment) {
  if (deployment.filter.judge.empty()) return;
  if (deployment.filter.judge == deployment.name)
    throw_invalid("filter.judge must name another deployment, got {}", deployment.name);
  for (const VersionShare& share : deployment.versions) {
    if (share.format == kEngineFormat || share.format == "program" || share.format == "triton" ||
        share.file.ends_with(".py"))
      continue;
    throw_invalid("`filter` needs a model that generates text, but {} has the format {}", deployment.name,
                  share.format);
  }
}

}  // namespace troupe::serve
