// Saves the state of libtorch's random number generators, so that a computation can be repeated.
// Thread: one at a time in the process.
#pragma once

#include <ATen/Context.h>

#include <mutex>
#include <utility>
#include <vector>

namespace troupe::train::detail {

class RandomState {
 public:
  // Saves the generators of the CPU and of `device`.
  explicit RandomState(at::Device device) {
    save(at::kCPU);
    if (device.is_cuda()) save(device);
  }

  // Calls `function` with the saved state, and then continues with the current state.
  template <class Function>
  auto replay(Function function) const {
    RandomState current(states_.back().first.device());
    restore();
    auto result = function();
    current.restore();
    return result;
  }

 private:
  void save(at::Device device) {
    at::Generator generator = at::globalContext().defaultGenerator(device);
    std::lock_guard lock(generator.mutex());
    states_.emplace_back(generator, generator.get_state());
  }
  void restore() const {
    for (auto [generator, state] : states_) {
      std::lock_guard lock(generator.mutex());
      generator.set_state(state);
    }
  }

  std::vector<std::pair<at::Generator, at::Tensor>> states_;
};

}  // namespace troupe::train::detail
