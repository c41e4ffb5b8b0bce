#include "actors/serve/model/dense.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <fstream>
#include <memory>
#include <nlohmann/json.hpp>

#include "actors/support/checked.h"

namespace troupe::serve {
namespace {

using nlohmann::ordered_json;

static_assert(std::endian::native == std::endian::little, "the dense model format is little-endian");

constexpr std::size_t kQuickWeights = 20'000;  // About 10 µs per row.
constexpr std::size_t kMaxWidth = std::size_t{1} << 24, kMaxWeights = std::size_t{1} << 30;
constexpr std::size_t kLongestHeader = std::size_t{1} << 20;

constexpr const char* kActivations[] = {"none", "relu", "tanh", "sigmoid", "softmax"};

Activation activation_of(const std::string& name, const std::string& path) {
  const auto* found = std::find(std::begin(kActivations), std::end(kActivations), name);
  if (found == std::end(kActivations))
    throw_invalid("{}: activation must be none, relu, tanh, sigmoid or softmax, got \"{}\"", path, name);
  return static_cast<Activation>(found - std::begin(kActivations));
}

void check(const DenseNetwork& network, const std::string& path) {
  if (network.layers.empty()) throw_invalid(path + " has no layers");
  for (std::size_t i = 0; i < network.layers.size(); ++i) {
    const DenseLayer& layer = network.layers[i];
    bool fits = layer.inputs > 0 && layer.outputs > 0 &&
                layer.weights.size() == layer.inputs * layer.outputs && layer.biases.size() == layer.outputs;
    if (!fits || (i > 0 && layer.inputs != network.layers[i - 1].outputs))
      throw_invalid("{}: the sizes of layer {} do not match its weights, its biases or the previous layer",
                    path, i + 1);
  }
}

}  // namespace

void DenseNetwork::save(const std::string& path) const {
  check(*this, path);
  ordered_json header = {{"input", input}, {"output", output}, {"layers", ordered_json::array()}};
  for (const DenseLayer& layer : layers)
    header["layers"].push_back({{"inputs", layer.inputs},
                                {"outputs", layer.outputs},
                                {"activation", kActivations[static_cast<int>(layer.activation)]}});
  std::ofstream out(path, std::ios::binary);
  out << kDenseMagic << header.dump() << "\n";
  for (const DenseLayer& layer : layers)
    for (const auto* numbers : {&layer.weights, &layer.biases})
      out.write(reinterpret_cast<const char*>(numbers->data()),
                static_cast<std::streamsize>(numbers->size() * sizeof(float)));
  out.close();
  if (!out) throw_failure(system_error(errno, "cannot write " + path));
}

DenseNetwork DenseNetwork::load(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  std::string mark(kDenseMagic.size(), 0), line;
  in.read(mark.data(), static_cast<std::streamsize>(mark.size()));
  if (!in) throw_invalid("cannot read " + path);
  if (mark != kDenseMagic)
    throw_invalid("{} is not a supported dense network: it must start with \"troupe dense 1\"", path);
  if (!std::getline(in, line) || line.size() > kLongestHeader)
    throw_invalid("{} has no valid layer header", path);
  DenseNetwork out;
  try {
    auto header = ordered_json::parse(line);
    out.input = header.at("input");
    out.output = header.at("output");
    std::size_t all = 0;
    for (const auto& from : header.at("layers")) {
      DenseLayer layer{
          from.at("inputs"), from.at("outputs"), activation_of(from.at("activation"), path), {}, {}};
      if (layer.inputs > kMaxWidth || layer.outputs > kMaxWidth ||
          (all += layer.inputs * layer.outputs) > kMaxWeights)
        throw_invalid("{} is too large: the limits are {} units per layer and {} weights in total", path,
                      kMaxWidth, kMaxWeights);
      layer.weights.resize(layer.inputs * layer.outputs);
      layer.biases.resize(layer.outputs);
      for (auto* numbers : {&layer.weights, &layer.biases})
        in.read(reinterpret_cast<char*>(numbers->data()),
                static_cast<std::streamsize>(numbers->size() * sizeof(float)));
      if (!in) throw_invalid("{} is truncated: it has fewer weights than its layers require", path);
      out.layers.push_back(std::move(layer));
    }
  } catch (const nlohmann::json::exception& error) {
    throw_invalid("{} has an invalid layer header: {}", path, error.what());
  }
  check(out, path);
  return out;
}

std::vector<float> compute(const std::vector<PackedLayer>& layers, const float* rows, std::size_t count) {
  if (layers.empty()) return {};
  std::unique_ptr<float[]> now;
  for (std::size_t i = 0; i + 1 < layers.size(); ++i) {
    std::unique_ptr<float[]> next(new float[count * layers[i].outputs()]);  // Every element is overwritten.
    layers[i].compute(rows, count, next.get());
    now = std::move(next);
    rows = now.get();
  }
  std::vector<float> out(count * layers.back().outputs());
  layers.back().compute(rows, count, out.data());
  return out;
}

std::vector<float> DenseNetwork::compute(const float* rows, std::size_t count) const {
  return serve::compute({layers.begin(), layers.end()}, rows, count);
}

DenseModel::DenseModel(const DenseNetwork& network) {
  check(network, "this network");
  for (const DenseLayer& layer : network.layers) layers_.emplace_back(layer);
  auto inputs = static_cast<std::int64_t>(network.layers.front().inputs);
  auto outputs = static_cast<std::int64_t>(network.layers.back().outputs);
  signature_ = {{{network.input, "FP32", {-1, inputs}}}, {{network.output, "FP32", {-1, outputs}}}};
  std::size_t weights = 0;
  for (const DenseLayer& layer : network.layers) weights += layer.weights.size();
  is_quick_ = weights <= kQuickWeights;
}

Values DenseModel::predict(const Values& inputs) {
  std::int64_t rows = inputs[0].shape[0];
  auto numbers = inputs[0].numbers.span<const float>();
  Shape shape = {rows, signature_.outputs[0].shape[1]};
  auto out =
      rows > 0 ? compute(layers_, numbers.data(), static_cast<std::size_t>(rows)) : std::vector<float>();
  return {{signature_.outputs[0].name, shape, Tensor::from(std::move(out), Dims(shape)), {}}};
}

}  // namespace troupe::serve
