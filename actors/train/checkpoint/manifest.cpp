#include "actors/train/checkpoint/manifest.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <nlohmann/json.hpp>

#include "actors/support/checked.h"
#include "actors/train/checkpoint/chunk.h"
#include "core/text/strings.h"

namespace troupe::train {
namespace {

using nlohmann::ordered_json;

constexpr const char* kFormat = "troupe checkpoint 1";
constexpr const char* kShardedFormat = "troupe sharded checkpoint 1";
// Earlier releases would read column blocks as rows, so only checkpoints that have them get this version.
constexpr const char* kBlockedFormat = "troupe sharded checkpoint 2";
constexpr std::array kRoleNames = {"parameter", "buffer", "frozen", "optimizer"};

[[noreturn]] void throw_invalid_manifest(const std::string& reason) {
  throw_invalid("invalid checkpoint manifest: " + reason);
}

DType parse_dtype(const std::string& name) {
  for (int i = 0; i < kDTypes; ++i) {
    if (name == to_string(static_cast<DType>(i))) return static_cast<DType>(i);
  }
  throw_invalid_manifest("unknown dtype " + name);
}

StoredTensor parse_tensor(const ordered_json& json, bool is_sharded) {
  StoredTensor tensor{json.at("name"), json.at("shape"), json.at("chunks")};
  if (!is_sharded) {
    if (tensor.name == detail::kFirstMoment || tensor.name == detail::kSecondMoment)
      tensor.role = detail::TensorRole::optimizer;
    return tensor;
  }
  json.at("offsets").get_to(tensor.offsets);
  json.at("aliases").get_to(tensor.aliases);
  tensor.dtype = parse_dtype(json.at("dtype"));
  auto role = std::ranges::find(kRoleNames, json.at("role").get<std::string>());
  if (role == kRoleNames.end() || tensor.offsets.size() != tensor.chunks.size())
    throw_invalid_manifest("wrong role or offsets of tensor " + tensor.name);
  tensor.role = static_cast<detail::TensorRole>(role - kRoleNames.begin());
  tensor.column_bounds = json.value("column_bounds", std::vector<std::int64_t>());
  const std::vector<std::int64_t>& bounds = tensor.column_bounds;
  if (!bounds.empty() &&
      (tensor.shape.size() != 2 || bounds.front() != 0 || bounds.back() != tensor.shape[1] ||
       std::ranges::adjacent_find(bounds, std::greater_equal<>()) != bounds.end()))
    throw_invalid_manifest("wrong column_bounds of tensor " + tensor.name);
  return tensor;
}

}  // namespace

std::int64_t StoredTensor::offset_of(std::size_t chunk) const {
  if (chunk >= chunks.size()) return detail::element_count(shape);
  return offsets.empty() ? static_cast<std::int64_t>(chunk * kChunk) : offsets[chunk];
}

std::vector<std::string> Manifest::blobs() const {
  std::vector<std::string> all;
  for (const StoredTensor& tensor : tensors)
    all.insert(all.end(), tensor.chunks.begin(), tensor.chunks.end());
  return all;
}

std::string Manifest::to_text() const {
  bool has_blocks =
      std::ranges::any_of(tensors, [](const StoredTensor& tensor) { return !tensor.column_bounds.empty(); });
  ordered_json all = {{"format", has_blocks   ? kBlockedFormat
                                 : is_sharded ? kShardedFormat
                                              : kFormat},
                      {"step", step},
                      {"position", position},
                      {"seed", seed},
                      {"digest", digest},
                      {"parent", parent},
                      {"loss", loss},
                      {"batch", batch},
                      {"skipped_batches", skipped_batches}};
  for (const auto& [name, value] : settings) all["settings"][name] = value;
  for (const auto& [name, value] : evaluation) {
    if (std::isfinite(value)) all["evaluation"][name] = value;
  }
  ordered_json& list = all["tensors"] = ordered_json::array();
  for (const StoredTensor& one : tensors) {
    list.push_back({{"name", one.name}, {"shape", one.shape}, {"chunks", one.chunks}});
    if (!is_sharded) continue;
    list.back()["offsets"] = one.offsets;
    list.back()["dtype"] = to_string(one.dtype);
    list.back()["role"] = kRoleNames.at(static_cast<std::size_t>(one.role));
    list.back()["aliases"] = one.aliases;
    if (one.column_bounds.empty()) continue;
    list.back()["column_bounds"] = one.column_bounds;
  }
  return text::dump_json(all, 1);
}

Manifest Manifest::parse(const std::string& text) {
  try {
    auto all = ordered_json::parse(text);
    if (all.at("format") != kFormat && all.at("format") != kShardedFormat &&
        all.at("format") != kBlockedFormat)
      throw OtherVersion(Error(ErrorKind::invalid_argument,
                               fmt::format("unsupported checkpoint format {}; use the release of Troupe that "
                                           "wrote it, or a different checkpoint_dir()",
                                           all.at("format").dump())));
    Manifest out{all.at("step"), all.at("position"), all.at("seed"), all.at("digest"), all.at("parent"), {}};
    out.loss = all.value("loss", 0.0);
    out.batch = all.value("batch", 0U);
    out.is_sharded = all.at("format") != kFormat;
    out.skipped_batches = all.value("skipped_batches", std::uint64_t{0});
    for (const auto& setting : all["settings"].items())
      out.settings.emplace_back(setting.key(), setting.value());
    for (const auto& metric : all["evaluation"].items())
      out.evaluation.emplace_back(metric.key(), metric.value());
    for (const auto& one : all.at("tensors")) out.tensors.push_back(parse_tensor(one, out.is_sharded));
    return out;
  } catch (const ordered_json::exception& error) {
    throw_invalid_manifest(error.what());
  }
}

}  // namespace troupe::train
