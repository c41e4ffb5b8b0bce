// Compares Tensor::to() with a plain loop, and for 16-bit floats with a search for the nearest value.
#include <gtest/gtest.h>

#include <cmath>
#include <limits>

#include "core/tensor/tensor.h"
#include "core/tensor/tensor_error.h"
#include "core/tensor/with_type.h"

namespace troupe {
namespace {

template <class T>
constexpr bool is_exact = !is_short_float<T>;

// The finite non-negative values of a 16-bit type, indexed by their bits. One more entry represents infinity.
template <class T>
std::vector<long double> numbers() {
  std::vector<long double> all;
  for (std::uint32_t bits = 0; bits < 0x8000; ++bits) {
    T value;
    value.bits = static_cast<std::uint16_t>(bits);
    if (std::isinf(static_cast<float>(value))) break;
    all.push_back(static_cast<float>(value));
  }
  all.push_back(2 * all.back() - all[all.size() - 2]);
  return all;
}

// Returns the bits of the nearest value, with ties to even.
template <class T>
std::uint16_t nearest(long double value) {
  static const std::vector<long double> all = numbers<T>();
  long double size = std::fabs(value);
  std::uint16_t sign = std::signbit(value) ? 0x8000 : 0;
  auto above = static_cast<std::size_t>(std::lower_bound(all.begin(), all.end(), size) - all.begin());
  if (above == 0) return sign;
  if (above == all.size()) return static_cast<std::uint16_t>(sign | (all.size() - 1));
  long double up = all[above] - size, down = size - all[above - 1];
  bool lower = down < up || (down == up && above % 2 == 1);
  return static_cast<std::uint16_t>(sign | (lower ? above - 1 : above));
}

template <class To, class From>
void expect_nearest(const std::vector<From>& values) {
  auto rounded = Tensor::from(values).to(dtype_of<To>());
  auto got = rounded.template span<To>();
  for (std::size_t i = 0; i < values.size(); ++i)
    EXPECT_EQ(got[i].bits, nearest<To>(static_cast<long double>(values[i])))
        << to_string(dtype_of<From>()) << " " << +values[i] << " to " << to_string(dtype_of<To>());
}

// Uses the midpoints between adjacent values of the type, and the nearest values of From on both sides.
template <class To, class From>
std::vector<From> doubtful() {
  std::vector<From> values{0, 1, 3, std::numeric_limits<From>::max(), std::numeric_limits<From>::lowest()};
  auto all = numbers<To>();
  for (std::size_t i = 0; i + 1 < all.size(); i += 7) {
    long double middle = (all[i] + all[i + 1]) / 2;
    if (middle >= static_cast<long double>(std::numeric_limits<From>::max())) break;
    auto value = static_cast<From>(middle);
    if constexpr (std::is_floating_point_v<From>) {
      for (From one :
           {value, std::nextafter(value, From(0)), std::nextafter(value, std::numeric_limits<From>::max())})
        values.insert(values.end(), {one, -one});
    } else if (value > 1) {
      for (From one : {value, static_cast<From>(value - 1), static_cast<From>(value + 1)}) {
        values.push_back(one);
        if (std::is_signed_v<From>) values.push_back(static_cast<From>(-one));
      }
    }
  }
  return values;
}

TEST(TensorConversion, SixteenBitFloatsRoundToNearest) {
  expect_nearest<bfloat16>(doubtful<bfloat16, float>());
  expect_nearest<bfloat16>(doubtful<bfloat16, double>());
  expect_nearest<bfloat16>(doubtful<bfloat16, std::int32_t>());
  expect_nearest<bfloat16>(doubtful<bfloat16, std::int64_t>());
  expect_nearest<bfloat16>(doubtful<bfloat16, std::uint64_t>());
  expect_nearest<float16>(doubtful<float16, float>());
  expect_nearest<float16>(doubtful<float16, double>());
  expect_nearest<float16>(doubtful<float16, std::int32_t>());
  expect_nearest<float16>(doubtful<float16, std::uint64_t>());
}

TEST(TensorConversion, NaNInfinityAndTheSignOfZeroAreKept) {
  double infinity = std::numeric_limits<double>::infinity();
  Tensor from = Tensor::from(std::vector<double>{std::nan(""), infinity, -infinity, -0.0, 1e300, -1e-300});
  for (DType type : {DType::f16, DType::bf16, DType::f32}) {
    Tensor back = from.to(type).to(DType::f64);
    auto got = back.span<double>();
    EXPECT_TRUE(std::isnan(got[0]));
    EXPECT_EQ(got[1], infinity);
    EXPECT_EQ(got[2], -infinity);
    EXPECT_TRUE(got[3] == 0 && std::signbit(got[3]));
    EXPECT_EQ(got[4], infinity);
    EXPECT_TRUE(got[5] == 0 && std::signbit(got[5]));
  }
}

// Small integers are exact in every type, so a plain loop gives the expected values.
TEST(TensorConversion, ConvertsBetweenAllTypes) {
  for (int a = 0; a < kDTypes; ++a) {
    for (int b = 0; b < kDTypes; ++b) {
      auto from_type = static_cast<DType>(a), to_type = static_cast<DType>(b);
      Tensor from = Tensor::empty(from_type, {6, 5}), expected = Tensor::empty(to_type, {5, 6});
      for (int i = 0; i < 6; ++i) {
        for (int j = 0; j < 5; ++j) {
          int value = (i * 5 + j) % 7;
          with_type(from_type,
                    [&](auto t) { from.view<decltype(t), 2>()(i, j) = static_cast<decltype(t)>(value); });
          if (from_type == DType::boolean) value = value != 0;
          with_type(to_type,
                    [&](auto t) { expected.view<decltype(t), 2>()(j, i) = static_cast<decltype(t)>(value); });
        }
      }
      Tensor got = from.transpose().to(to_type);
      EXPECT_EQ(got.describe(), expected.describe());
      EXPECT_TRUE(got.is_contiguous() || from_type == to_type);
      with_type(to_type, [&](auto t) {
        auto x = got.view<decltype(t), 2>(), y = expected.view<decltype(t), 2>();
        for (int i = 0; i < 5; ++i)
          for (int j = 0; j < 6; ++j)
            EXPECT_TRUE(x(i, j) == y(i, j)) << to_string(from_type) << " to " << to_string(to_type);
      });
    }
  }
}

TEST(TensorConversion, ConvertsToIntegersAndBooleans) {
  auto floats = [](std::vector<double> values) { return Tensor::from(std::move(values)); };
  auto list = [](const Tensor& t) {
    auto span = t.span<std::int8_t>();
    return std::vector<int>(span.begin(), span.end());
  };
  EXPECT_EQ(list(floats({2.9, -2.9, 300, -300, std::nan(""), 1e300}).to(DType::i8)),
            (std::vector<int>{2, -2, 127, -128, 0, 127}));
  EXPECT_EQ(list(Tensor::from(std::vector<int>{257, -129}).to(DType::i8)), (std::vector<int>{1, 127}));
  auto large = floats({-1, 1.8446744073709552e19, 4e9}).to(DType::u64);
  EXPECT_EQ(large.span<std::uint64_t>()[0], 0u);
  EXPECT_EQ(large.span<std::uint64_t>()[1], std::numeric_limits<std::uint64_t>::max());
  EXPECT_EQ(large.span<std::uint64_t>()[2], 4'000'000'000u);
  auto boolean = floats({0, -0.0, 0.1, std::nan("")}).to(DType::boolean).to(DType::i8);
  EXPECT_EQ(list(boolean), (std::vector<int>{0, 0, 1, 1}));
}

TEST(TensorConversion, TheSameTypeSharesMemoryAndGpuTensorsAreRejected) {
  Tensor tensor = Tensor::zeros(DType::f32, {2, 3}), same = tensor.to(DType::f32);
  EXPECT_EQ(same.data(), tensor.data());
  EXPECT_EQ(Tensor::zeros(DType::f32, {0, 3}).to(DType::bf16).describe(), "bf16 [0, 3] on cpu");
  EXPECT_THROW(Tensor().to(DType::f32), UndefinedTensor);
  int elsewhere = 0;
  Tensor far = Tensor::over(&elsewhere, DType::f32, {1}, {1}, Device::cuda(0), nullptr);
  EXPECT_EQ(far.to(DType::f32).data(), &elsewhere);
  try {
    static_cast<void>(far.to(DType::bf16));
    ADD_FAILURE() << "elements of a GPU were converted";
  } catch (const WrongDevice& wrong) {
    EXPECT_NE(wrong.error().message.find("f32 [1] on cuda:0"), std::string::npos) << wrong.what();
  }
}

}  // namespace
}  // namespace troupe
