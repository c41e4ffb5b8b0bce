// Blocks are the units of ZeRO stage 3 and of activation checkpointing, typically the layers of a
// transformer. libtorch's C++ modules have no forward hooks, so a model marks its blocks itself:
//
//   blocks.push_back(register_module(name, deferred_block([=] { return Layer(width); })));  // In the constructor.
//   for (const Layer& block : blocks) x = run_block(block, x, mask);                        // In forward().
//
// Outside of a training, both functions simply call the factory and forward(). Thread: the one that the
// trainer calls the model on. Errors: those of the block, and InvalidArgument if a rule below is broken.
#pragma once

#include <memory>
#include <tuple>
#include <type_traits>
#include <utility>

#include "troupe/torch_engine/block_runner.h"

namespace troupe::train {
namespace detail {

template <class Module>
std::shared_ptr<Module> pointer_of(const std::shared_ptr<Module>& module) {
  return module;
}
template <class Module>
std::shared_ptr<Module> pointer_of(const torch::nn::ModuleHolder<Module>& module) {
  return module.ptr();
}

inline TensorList to_list(at::Tensor tensor) { return {std::move(tensor)}; }
inline TensorList to_list(TensorList tensors) { return tensors; }
template <class... Tensors>
TensorList to_list(const std::tuple<Tensors...>& tensors) {
  return std::apply([](const Tensors&... each) { return TensorList{each...}; }, tensors);
}

template <class Result>
Result from_list(TensorList tensors) {
  if constexpr (std::is_same_v<Result, TensorList>) {
    return tensors;
  } else if constexpr (std::is_same_v<Result, at::Tensor>) {
    return tensors.front();
  } else {
    Result result;
    std::size_t next = 0;
    std::apply(
        [&](auto&... each) { (void)std::initializer_list<at::Tensor>{(each = tensors.at(next++))...}; },
        result);
    return result;
  }
}

// Calls `visit` for the elements of the tuple that are tensors.
template <class... Arguments, class Visit>
void for_each_tensor(std::tuple<Arguments...>& arguments, Visit visit) {
  auto visit_if_tensor = [&](auto& argument) {
    if constexpr (std::is_same_v<std::decay_t<decltype(argument)>, at::Tensor>) visit(argument);
    return true;
  };
  std::apply([&](Arguments&... each) { (void)(visit_if_tensor(each) && ...); }, arguments);
}

}  // namespace detail

// Returns block->forward(arguments...), which must be a tensor, or a tuple or vector of tensors. The
// arguments are copied, because forward() may be called again in the backward pass.
//
// At stage 3, all ranks must run the same blocks in the same order, calls must not be nested, and a block's
// parameters have values only during the call. Data-dependent routing, as between experts, belongs inside a
// block.
template <class Block, class... Arguments>
auto run_block(const Block& block, Arguments... arguments) {
  auto module = detail::pointer_of(block);
  using Returned = decltype(module->forward(arguments...));
  detail::BlockRunner* runner = detail::BlockRunner::current();
  if (runner == nullptr) return module->forward(arguments...);
  std::tuple<Arguments...> others(std::move(arguments)...);
  detail::TensorList inputs;
  detail::for_each_tensor(others, [&](at::Tensor& tensor) { inputs.push_back(std::exchange(tensor, {})); });
  auto function = [module, others](const detail::TensorList& tensors) {
    std::tuple<Arguments...> all = others;
    std::size_t next = 0;
    detail::for_each_tensor(all, [&](at::Tensor& tensor) { tensor = tensors[next++]; });
    return detail::to_list(std::apply([&](Arguments&... each) { return module->forward(each...); }, all));
  };
  return detail::from_list<Returned>(runner->run(module, function, inputs));
}

// Returns factory(), which is a module holder or a shared_ptr, and makes it a block. At stage 3 and with
// Trainer::parallel(), its weights are dropped at once and constructed again when they are sharded, so that
// the model is never whole in one process.
//
// The factory is kept, so it must capture by value. It must also initialize, load, convert and move the
// weights, because they have no values afterward.
template <class Factory>
auto deferred_block(Factory factory) {
  const Settings* settings = detail::construction_settings();
  if (settings == nullptr || (settings->zero_stage < 3 && !settings->parallel.divides_model()))
    return factory();
  detail::RandomState random_state(settings->gpus > 0 && at::hasCUDA() ? at::Device(at::kCUDA, 0)
                                                                       : at::Device(at::kCPU));
  auto block = factory();
  auto construct = [factory]() mutable -> detail::ModulePointer { return detail::pointer_of(factory()); };
  detail::deferred_blocks().push_back({detail::pointer_of(block), construct, random_state});
  detail::deferred_blocks().back().drop_weights();
  return block;
}

}  // namespace troupe::train
