// Tensors of libtorch whose memory does not hold their values.
#include <ATen/ops/_efficientzerotensor.h>
#include <ATen/ops/complex.h>
#include <ATen/ops/imag.h>
#include <ATen/ops/ones.h>
#include <gtest/gtest.h>
#include <troupe/torch.h>

TEST(Torch, NegatedViewsAndZeroTensorsAreMaterialized) {
  auto negated = at::imag(at::complex(at::ones({3}), at::ones({3})).conj());
  ASSERT_TRUE(negated.is_neg());
  EXPECT_EQ(troupe::from_torch(negated).clone().span<float>()[2], -1);
  EXPECT_EQ(troupe::from_torch(at::_efficientzerotensor({3})).span<float>()[2], 0);
}
