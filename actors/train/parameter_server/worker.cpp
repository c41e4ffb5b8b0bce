#include "actors/train/parameter_server/worker.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <stdexcept>

#include "troupe/runtime.h"

namespace troupe::train {
namespace {

const LibraryClasses<ServerWorker> known_worker;

}  // namespace

ServerWorker::ServerWorker(const detail::Recipe& recipe, const Settings& settings, std::uint32_t index,
                           std::vector<Handle<ServerShard>> servers)
    : settings_(settings),
      index_(index),
      servers_(std::move(servers)),
      model_(recipe.make(settings.seed)),
      parameters_(model_->parameters()) {
  check_trainable(parameters_);
}

Tensor ServerWorker::part_of(const Tensor& tensor, std::size_t server) const {
  std::vector<std::int64_t> bounds = split_evenly(tensor.numel(), std::ssize(servers_));
  return tensor.reshape({tensor.numel()}).slice(0, bounds[server], bounds[server + 1]);
}

std::uint64_t ServerWorker::initialize_servers() {
  if (model_->samples() == 0) throw std::invalid_argument("the model has no samples to train on");
  if (std::ranges::none_of(parameters_,
                           [&](const Parameter& one) { return one.value.numel() >= std::ssize(servers_); }))
    throw std::invalid_argument(
        fmt::format("{} parameter servers need a parameter with at least as many elements", servers_.size()));
  for (std::size_t server = 0; server < servers_.size(); ++server) {
    std::vector<Parameter> parts = parameters_;
    for (Parameter& part : parts) part.value = part_of(part.value, server);
    servers_[server].call<&ServerShard::initialize>(parts).get();
  }
  return model_->samples();
}

void ServerWorker::pull() {
  std::vector<Future<Tensor>> calls;
  calls.reserve(servers_.size());
  for (const auto& server : servers_) calls.push_back(server.call<&ServerShard::pull>());
  for (std::size_t server = 0; server < servers_.size(); ++server) {
    Tensor flat = calls[server].get();
    std::int64_t offset = 0;
    for (const Parameter& parameter : parameters_) {
      Tensor part = part_of(parameter.value, server);
      part.copy_from(flat.slice(0, offset, offset + part.numel()));
      offset += part.numel();
    }
  }
  model_->parameters_changed();
}

void ServerWorker::push(const std::vector<Tensor>& sums, std::uint32_t samples, std::uint64_t step,
                        double lr) {
  std::vector<Future<void>> calls;
  for (std::size_t server = 0; server < servers_.size(); ++server) {
    std::vector<float> flat;
    for (const Tensor& sum : sums) {
      Tensor part = part_of(sum, server);
      std::ranges::copy(part.span<const float>(), std::back_inserter(flat));
    }
    Push push{index_, samples, step, Tensor::from(std::move(flat))};
    calls.push_back(settings_.parameter_servers->max_staleness == 0
                        ? servers_[server].call<&ServerShard::stage>(push)
                        : servers_[server].call<&ServerShard::update>(push, lr));
  }
  for (Future<void>& call : calls) call.get();
}

WorkerStep ServerWorker::step(const detail::StepPlan& plan, double lr) {
  pull();
  std::vector<Tensor> sums;
  sums.reserve(parameters_.size());
  for (const Parameter& parameter : parameters_)
    sums.push_back(Tensor::zeros(DType::f32, parameter.value.shape()));
  WorkerStep totals;
  std::uint32_t samples = 0;
  for (std::uint32_t piece = 0; piece < settings_.pieces; ++piece) {
    Batch batch =
        detail::part_of_batch(plan, index_ * settings_.pieces + piece, settings_.ranks * settings_.pieces);
    if (!batch.samples.empty()) totals.loss += model_->gradients(batch, sums);
    samples += static_cast<std::uint32_t>(batch.samples.size());
  }
  for (std::size_t i = 0; i < sums.size(); ++i) {
    if (!parameters_[i].trainable()) continue;
    for (double value : sums[i].span<const float>()) totals.squared_norm += value * value;
  }
  if (!std::isfinite(totals.loss + totals.squared_norm))
    throw std::overflow_error(fmt::format(
        "the loss or gradient of step {} is NaN or infinite; try a lower learning rate or max_staleness",
        plan.step + 1));
  if (samples > 0) push(sums, samples, plan.step, lr);
  return totals;
}

Metrics ServerWorker::evaluate() {
  pull();
  return model_->evaluate();
}

std::vector<Parameter> ServerWorker::result() {
  pull();
  std::vector<Parameter> all = parameters_;
  for (Parameter& frozen : model_->frozen_parameters())
    all.push_back({frozen.name, frozen.value.to(DType::f32), false});
  return all;
}

}  // namespace troupe::train
