#include "actors/finetune/model/rope.h"

#include <algorithm>
#include <cmath>
#include <numbers>

namespace troupe::finetune {
namespace {

// Grattafiori et al., 2024: only the long wavelengths are stretched.
void scale_like_llama3(const ConfigKeys& keys, double context, Rope& rope) {
  double factor = keys.number("factor");
  double low = keys.number("low_freq_factor");
  double high = keys.number("high_freq_factor");
  for (float& frequency : rope.frequencies) {
    double rotations = context * frequency / (2 * std::numbers::pi);
    double kept = std::clamp((rotations - low) / (high - low), 0.0, 1.0);
    frequency = static_cast<float>(frequency * (kept + (1 - kept) / factor));
  }
}

// Peng et al., 2023.
void scale_like_yarn(const ConfigKeys& keys, double theta, double context, double factor, Rope& rope) {
  for (const char* key : {"mscale", "mscale_all_dim"}) keys.require_default(key, nullptr);
  rope.amplitude = keys.number("attention_factor", factor <= 1 ? 1 : 0.1 * std::log(factor) + 1);
  auto size = static_cast<double>(2 * rope.frequencies.size());
  auto index_with = [&](double rotations) {
    return size * std::log(context / (rotations * 2 * std::numbers::pi)) / (2 * std::log(theta));
  };
  double low = index_with(keys.number("beta_fast", 32));
  double high = index_with(keys.number("beta_slow", 1));
  bool truncates = keys.flag("truncate", true);
  low = std::max(truncates ? std::floor(low) : low, 0.0);
  high = std::min(truncates ? std::ceil(high) : high, size - 1);
  if (low == high) high += 0.001;
  for (std::size_t i = 0; i < rope.frequencies.size(); ++i) {
    double stretched = std::clamp((static_cast<double>(i) - low) / (high - low), 0.0, 1.0);
    rope.frequencies[i] = static_cast<float>(rope.frequencies[i] * (1 - stretched + stretched / factor));
  }
}

void scale_like_longrope(const ConfigKeys& keys, double context, double factor, Rope& rope) {
  auto divided_by = [&](const char* key) {
    std::vector<float> frequencies = rope.frequencies;
    const Json factors = keys.object.value(key, Json());
    if (!factors.is_array() || factors.size() != frequencies.size() ||
        !std::all_of(factors.begin(), factors.end(),
                     [](const Json& one) { return one.is_number() && one > 0; }))
      keys.fail(key, fmt::format("a list of {} numbers > 0", frequencies.size()));
    for (std::size_t i = 0; i < frequencies.size(); ++i) frequencies[i] /= factors[i].get<float>();
    return frequencies;
  };
  rope.long_frequencies = divided_by("long_factor");
  rope.frequencies = divided_by("short_factor");
  rope.short_length = static_cast<std::int64_t>(context);
  rope.amplitude =
      keys.number("attention_factor", factor <= 1 ? 1 : std::sqrt(1 + std::log(factor) / std::log(context)));
}

}  // namespace

Rope read_rope(const ConfigKeys& keys, const ConfigKeys& rope, Architecture& config) {
  const char* share_key = "partial_rotary_factor";
  const ConfigKeys& with_share = rope.has(share_key) ? rope : keys;
  double share = with_share.number(share_key, 1);
  auto features = static_cast<std::int64_t>(static_cast<double>(config.head_dim) * std::min(share, 1.0));
  if (share > 1 || features % 2 != 0)
    with_share.fail(share_key, "a share that leaves an even number of features");
  double theta = rope.number("rope_theta", keys.number("rope_theta", 1e4));
  Rope result;
  for (std::int64_t i = 0; i < features; i += 2)
    result.frequencies.push_back(
        1 / std::pow(static_cast<float>(theta), static_cast<float>(i) / static_cast<float>(features)));

  const char* type_key = rope.has("rope_type") || !rope.has("type") ? "rope_type" : "type";
  const Json type = rope.has(type_key) ? rope.object[type_key] : Json("default");
  const char* context_key = "original_max_position_embeddings";
  auto context = static_cast<double>(keys.size(context_key, rope.size(context_key, config.max_positions)));
  double factor = rope.number("factor", static_cast<double>(config.max_positions) / context);
  // Dynamic scaling begins only beyond max_position_embeddings, and such documents are rejected.
  if (type == "linear") {
    for (float& frequency : result.frequencies) frequency /= static_cast<float>(rope.number("factor"));
  } else if (type == "llama3") {
    scale_like_llama3(rope, context, result);
  } else if (type == "longrope" || type == "su" || (type == "yarn" && rope.has("long_factor"))) {
    scale_like_longrope(rope, context, factor, result);
  } else if (type == "yarn") {
    scale_like_yarn(rope, theta, context, factor, result);
    config.max_positions =
        std::max(config.max_positions, static_cast<std::int64_t>(std::min(factor * context, 0x1p30)));
  } else if (type != "default" && type != "dynamic") {
    rope.fail(type_key, "default, linear, dynamic, llama3, yarn or longrope");
  }
  if (!std::ranges::all_of(result.frequencies, [](float frequency) { return std::isfinite(frequency); }))
    throw_invalid("{} must have positive factors and a positive rope_theta, got {:.200}", rope.file,
                  rope.object.dump());
  return result;
}

}  // namespace troupe::finetune
