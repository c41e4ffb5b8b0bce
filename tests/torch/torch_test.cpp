// Tensors that libtorch and Troupe share.
#include <gtest/gtest.h>
#include <torch/torch.h>
#include <troupe/torch.h>
#include <troupe/torch_model.h>

#include "actors/train/rank/state.h"
#include "core/tensor/tensor_error.h"

namespace troupe::test {
namespace {

TEST(Torch, SharesMemoryBothWays) {
  Tensor ours = Tensor::zeros(DType::f32, {2, 3});
  at::Tensor theirs = to_torch(ours);
  theirs[1][2] = 5;
  EXPECT_EQ((ours.view<float, 2>()(1, 2)), 5);
  Tensor back = from_torch(theirs);
  EXPECT_EQ(back.data(), ours.data());
  back.view<float, 2>()(0, 0) = 7;
  EXPECT_EQ(theirs[0][0].item<float>(), 7);
}

TEST(Torch, TheMemoryLivesAsLongAsOneOfThem) {
  at::Tensor theirs;
  {
    Tensor ours = Tensor::from(std::vector<std::int64_t>(100'000, 3));
    theirs = to_torch(ours);
  }
  EXPECT_EQ(theirs.sum().item<std::int64_t>(), 300'000);
  Tensor ours;
  {
    auto made = torch::full({100'000}, 2.0, at::kDouble);
    ours = from_torch(made);
  }
  EXPECT_EQ(ours.span<double>()[99'999], 2.0);
}

TEST(Torch, ViewsKeepTheirStrides) {
  auto theirs = torch::arange(12, at::kInt).reshape({3, 4}).t().slice(0, 1, 4, 2);
  Tensor ours = from_torch(theirs);
  auto view = ours.view<std::int32_t, 2>();
  for (int i = 0; i < 2; ++i)
    for (int j = 0; j < 3; ++j) EXPECT_EQ(view(i, j), theirs[i][j].item<int>());
  auto back = to_torch(ours.transpose());
  EXPECT_TRUE(back.equal(theirs.t()));
}

TEST(Torch, EveryCommonType) {
  for (int d = 0; d < kDTypes; ++d) {
    auto dtype = static_cast<DType>(d);
    Tensor ours = Tensor::zeros(dtype, {3});
    if (dtype == DType::u16 || dtype == DType::u32 || dtype == DType::u64) {
      EXPECT_THROW(to_torch(ours), WrongDType);
    } else {
      EXPECT_EQ(from_torch(to_torch(ours)).dtype(), dtype);
      EXPECT_EQ(from_torch(to_torch(Tensor::zeros(dtype, {0, 4}))).shape(), (Dims{0, 4}));
    }
  }
}

TEST(Torch, WhatCannotBeSharedIsRefused) {
  EXPECT_THROW(to_torch(Tensor()), UndefinedTensor);
  EXPECT_THROW(from_torch(at::Tensor()), UndefinedTensor);
  EXPECT_THROW(from_torch(torch::zeros({2}, at::kComplexFloat)), WrongDType);
  EXPECT_THROW(from_torch(torch::eye(3).to_sparse()), WrongShape);
}

TEST(Torch, OfAParameterWithGradient) {
  auto parameter = torch::ones({4}, at::requires_grad());
  (parameter * 3).sum().backward();
  EXPECT_EQ(from_torch(parameter.grad()).span<float>()[3], 3);
  from_torch(parameter).span<float>()[0] = 9;
  EXPECT_EQ(parameter[0].item<float>(), 9);
}

namespace nn = torch::nn;

// With running statistics, and a layer that is used twice.
nn::Sequential layers_of(torch::Device device, torch::Dtype type) {
  train::TorchModel::seed_construction(1);
  nn::Linear twice(4, 4);
  nn::Sequential out(nn::Linear(1, 4), nn::BatchNorm1d(4), twice, nn::Tanh(), twice);
  out->to(device, type);
  return out;
}

struct Squares : train::TorchModel {
  explicit Squares(const nn::Sequential& its_layers) : TorchModel(its_layers.ptr()), layers(its_layers) {}
  std::uint64_t samples() const override { return 4; }
  torch::Tensor loss(const torch::Tensor& samples) override {
    return layers->forward(samples.unsqueeze(1).to(layers->parameters()[0].options())).square().sum();
  }
  nn::Sequential layers;
};

void expect_as_by_hand(torch::Device device, torch::Dtype type) {
  Squares model(layers_of(device, type)), by_hand(layers_of(torch::kCPU, torch::kFloat));
  train::Settings settings;
  settings.has_second = false;
  settings.momentum = settings.decay = 0;
  train::State state(model.parameters(), settings);
  for (int step = 0; step < 5; ++step) {
    auto sums = Tensor::zeros(DType::f32, {static_cast<std::int64_t>(state.size())});
    model.parameters_changed();
    model.gradients({{0, 1, 2, 3}, 0}, state.shaped(sums));
    ASSERT_TRUE(state.step(sums.span<float>(), 4, 0.1));
    by_hand.loss(torch::arange(4)).backward();
    for (auto& one : by_hand.layers->parameters()) {
      one.detach().sub_(one.grad(), 0.1 / 4);
      one.grad().zero_();
    }
  }
  train::Result outcome;
  outcome.parameters = state.parameters();
  Squares result(layers_of(torch::kCPU, torch::kFloat));
  train::copy_into(*result.layers, outcome);
  result.layers->eval();
  by_hand.layers->eval();
  EXPECT_NEAR(result.loss(torch::arange(9)).item<double>(), by_hand.loss(torch::arange(9)).item<double>(),
              1e-4);
  nn::Linear other(1, 4);
  EXPECT_THROW(train::copy_into(*other, outcome), InvalidArgument);
}

TEST(TorchModel, IsTrainedInPlace) { expect_as_by_hand(torch::kCPU, torch::kFloat); }
TEST(TorchModel, OfAnotherTypeIsTrainedThroughACopy) { expect_as_by_hand(torch::kCPU, torch::kDouble); }
TEST(TorchModel, HostEngineTrainsAGpuModuleThroughACopy) {
  if (!torch::cuda::is_available()) GTEST_SKIP() << "libtorch has no GPU here";
  expect_as_by_hand(torch::kCUDA, torch::kFloat);
}

}  // namespace
}  // namespace troupe::test
