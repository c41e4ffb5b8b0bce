// Hides the differences between libtorch 1.13 and 2.x. Thread: any; autocast is a state of the thread.
#pragma once

#include <ATen/autocast_mode.h>
#include <torch/csrc/autograd/function.h>
#include <torch/version.h>

#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "troupe/errors.h"

// This release has fused optimizers for CPUs, and one autocast interface for all devices.
#define TROUPE_TORCH_AT_LEAST_2_4 (TORCH_VERSION_MAJOR * 100 + TORCH_VERSION_MINOR >= 204)

namespace troupe::train::detail {

using TensorList = torch::autograd::variable_list;
using NodePointer = decltype(torch::autograd::Edge::function);

[[noreturn]] inline void reject(const std::string& message) {
  throw_failure(Error(ErrorKind::invalid_argument, message));
}

template <class Node, class... Arguments>
NodePointer make_node(Arguments&&... arguments) {
  if constexpr (std::is_base_of_v<c10::intrusive_ptr_target, Node>)
    return c10::make_intrusive<Node>(std::forward<Arguments>(arguments)...);
  else
    return std::make_shared<Node>(std::forward<Arguments>(arguments)...);
}

// Enables autocast on this thread during its lifetime, unless `type` is Undefined.
class AutocastScope {
 public:
  AutocastScope(at::DeviceType device, at::ScalarType type)
      : device_(device), is_active_(type != at::ScalarType::Undefined) {
    if (!is_active_) return;
    previous_ = exchange({true, type});
    // A cached cast would outlive the weights that it was made from.
    had_cache_ = at::autocast::is_autocast_cache_enabled();
    at::autocast::set_autocast_cache_enabled(false);
  }
  AutocastScope(const AutocastScope&) = delete;
  AutocastScope& operator=(const AutocastScope&) = delete;
  ~AutocastScope() {
    if (!is_active_) return;
    exchange(previous_);
    at::autocast::set_autocast_cache_enabled(had_cache_);
  }

 private:
  struct State {
    bool is_enabled = false;
    at::ScalarType type = at::kBFloat16;
  };

  State exchange(State state) const {
    namespace autocast = at::autocast;
#if TROUPE_TORCH_AT_LEAST_2_4
    State previous{autocast::is_autocast_enabled(device_), autocast::get_autocast_dtype(device_)};
    autocast::set_autocast_dtype(device_, state.type);
    autocast::set_autocast_enabled(device_, state.is_enabled);
#else
    bool is_cpu = device_ == at::kCPU;
    State previous = is_cpu ? State{autocast::is_cpu_enabled(), autocast::get_autocast_cpu_dtype()}
                            : State{autocast::is_enabled(), autocast::get_autocast_gpu_dtype()};
    (is_cpu ? autocast::set_autocast_cpu_dtype : autocast::set_autocast_gpu_dtype)(state.type);
    (is_cpu ? autocast::set_cpu_enabled : autocast::set_enabled)(state.is_enabled);
#endif
    return previous;
  }

  at::DeviceType device_;
  bool is_active_, had_cache_ = false;
  State previous_;
};

}  // namespace troupe::train::detail
