#include "actors/train/rank/snapshot.h"

namespace troupe::train {
namespace {

constexpr std::size_t kInMessage = 32 << 20;  // bytes; a message holds twice that

}  // namespace

Snapshot snapshot_of(const std::vector<Parameter>& parameters) {
  std::size_t size = 0;
  for (const Parameter& one : parameters) size += one.value.nbytes();
  if (size <= kInMessage) return {parameters, {}};
  Snapshot out;
  for (const Parameter& one : parameters) {
    out.parameters.push_back({one.name, Tensor::zeros(DType::f32, {0}), one.is_learnt});
    out.large.push_back(put(one.value));
  }
  return out;
}

std::vector<Parameter> read(const Snapshot& snapshot) {
  std::vector<Parameter> out = snapshot.parameters;
  for (std::size_t i = 0; i < snapshot.large.size(); ++i) out[i].value = snapshot.large[i].get()->clone();
  return out;
}

}  // namespace troupe::train
