#include "actors/train/parameter_server/server.h"

#include <algorithm>
#include <stdexcept>

#include "troupe/runtime.h"

namespace troupe::train {
namespace {

const LibraryClasses<ServerShard> known_server;

}  // namespace

Tensor ServerShard::pull() const {
  const State& state = state_.value();
  Tensor flat = Tensor::empty(DType::f32, {static_cast<std::int64_t>(state.size())});
  auto next = flat.span<float>().begin();
  for (const Parameter& part : state.parameters())
    next = std::ranges::copy(part.value.span<const float>(), next).out;
  return flat;
}

double ServerShard::apply(double lr) {
  State& state = state_.value();
  std::vector<float> sums(state.size());
  std::uint64_t samples = 0;
  for (const auto& [worker, push] : std::exchange(staged_, {})) {
    std::ranges::transform(sums, push.gradient_sums.span<const float>(), sums.begin(), std::plus<>());
    samples += push.samples;
  }
  if (!state.step(sums, samples, lr)) throw std::overflow_error("the sum of the gradients is infinite");
  return state.gradient_norm;
}

void ServerShard::update(const Push& push, double lr) {
  if (push.step < next_steps_[push.worker]) return;
  next_steps_[push.worker] = push.step + 1;
  stage(push);
  apply(lr);
}

}  // namespace troupe::train
