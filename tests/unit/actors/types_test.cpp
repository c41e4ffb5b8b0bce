// The signatures, argument types and result types that methods may have.
#include <gtest/gtest.h>

#include <algorithm>
#include <bitset>
#include <complex>
#include <deque>
#include <list>
#include <unordered_set>

#include "core/tensor/tensor_codec.h"
#include "tests/unit/actors/world.h"

namespace troupe::test {
namespace {

struct Tag {
  char name[8] = {};
  int number = 0;
  double pair[2] = {};
};

// One of its fields shares memory.
struct Weighted {
  Tag tags[2];
  Tensor weights;
};

class Kinds {
 public:
  const std::string& name() const& noexcept { return name_; }
  std::string& own_name() & { return name_; }
  int qualified() & noexcept { return 2; }
  int watched() const volatile { return 3; }
  std::unordered_set<int> set(std::unordered_set<int> x) { return x; }
  std::deque<std::string> deque(std::deque<std::string> x) { return x; }
  std::list<int> list(const std::list<int>& x) { return x; }
  std::complex<double> complex(std::complex<double> x) { return x * 2.0; }
  std::bitset<70> bits(std::bitset<70> x) { return x << 1; }
  Tag tag(Tag x) { return x; }
  Weighted weighted() { return {{{"a", 1, {}}, {"b", 2, {}}}, weights_}; }

 private:
  std::string name_ = "kinds";
  Tensor weights_ = Tensor::zeros(DType::f32, {4});
};

}  // namespace
}  // namespace troupe::test

template <>
inline constexpr auto troupe::actor<troupe::test::Kinds> =
    troupe::describe<troupe::test::Kinds>("Kinds")
        .methods<&troupe::test::Kinds::name, &troupe::test::Kinds::own_name, &troupe::test::Kinds::qualified,
                 &troupe::test::Kinds::watched, &troupe::test::Kinds::set, &troupe::test::Kinds::deque,
                 &troupe::test::Kinds::list, &troupe::test::Kinds::complex, &troupe::test::Kinds::bits,
                 &troupe::test::Kinds::tag, &troupe::test::Kinds::weighted>();

namespace troupe::test {
namespace {

class TypesTest : public ::testing::TestWithParam<Join> {
 protected:
  static World::Options options() {
    World::Options out;
    out.join = GetParam();
    return out;
  }
  World world{options()};
  Caller<Kinds> kinds{world.driver(), world.spawn<Kinds>()};
};
INSTANTIATE_TEST_SUITE_P(, TypesTest, ::testing::Values(Join::ring, Join::local),
                         [](const auto& info) { return info.param == Join::ring ? "Ring" : "Local"; });

TEST_P(TypesTest, MethodsMayBeQualifiedAndReturnReferences) {
  EXPECT_EQ((kinds.call<&Kinds::name>().get()), "kinds");
  EXPECT_EQ((kinds.call<&Kinds::own_name>().get()), "kinds");
  EXPECT_EQ((kinds.call<&Kinds::qualified>().get()), 2);
  EXPECT_EQ((kinds.call<&Kinds::watched>().get()), 3);
}

TEST_P(TypesTest, StandardContainersAreSerialized) {
  EXPECT_EQ((kinds.call<&Kinds::set>(std::unordered_set<int>{1, 2}).get()), (std::unordered_set<int>{1, 2}));
  EXPECT_EQ((kinds.call<&Kinds::deque>(std::deque<std::string>{"a", "b"}).get()),
            (std::deque<std::string>{"a", "b"}));
  EXPECT_EQ((kinds.call<&Kinds::list>(std::list<int>{1, 2}).get()), (std::list<int>{1, 2}));
  EXPECT_EQ((kinds.call<&Kinds::complex>(std::complex<double>(1, 2)).get()), std::complex<double>(2, 4));
  EXPECT_EQ((kinds.call<&Kinds::bits>(std::bitset<70>(5)).get()), std::bitset<70>(10));
}

TEST_P(TypesTest, StructsMayHoldArrays) {
  Tag tag = kinds.call<&Kinds::tag>(Tag{"name", 7, {1, 2}}).get();
  EXPECT_STREQ(tag.name, "name");
  EXPECT_EQ(tag.number, 7);
  EXPECT_EQ(tag.pair[1], 2);
  Weighted mine = kinds.call<&Kinds::weighted>().get();
  EXPECT_STREQ(mine.tags[1].name, "b");
  mine.weights.span<float>()[0] = 5;
  EXPECT_EQ(kinds.call<&Kinds::weighted>().get().weights.span<float>()[0], 0);
}

}  // namespace
}  // namespace troupe::test
