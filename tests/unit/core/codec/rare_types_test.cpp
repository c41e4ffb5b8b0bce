#include <gtest/gtest.h>

#include <algorithm>
#include <cereal/types/bitset.hpp>
#include <cereal/types/complex.hpp>
#include <cereal/types/forward_list.hpp>
#include <cereal/types/list.hpp>
#include <cereal/types/queue.hpp>

#include "core/codec/archive.h"

namespace troupe {
namespace {

// Here encode() selects cereal's functions. Explicit template arguments select Troupe's.
template <class T>
void expect_cereals_bytes(const T& value) {
  void (*save)(OutArchive&, const T&) = cereal::save<OutArchive, T>;
  void (*load)(InArchive&, T&) = cereal::load<InArchive, T>;
  Writer theirs, ours, again;
  encode(theirs, value);
  OutArchive out(ours);
  save(out, value);
  EXPECT_TRUE(std::ranges::equal(ours.bytes(), theirs.bytes())) << typeid(T).name();

  Reader reader(theirs.bytes());
  InArchive in(reader);
  T read{};
  load(in, read);
  EXPECT_EQ(reader.remaining(), 0U);
  encode(again, read);
  EXPECT_TRUE(std::ranges::equal(again.bytes(), theirs.bytes())) << typeid(T).name();
}

// Cereal's encoding is used by existing journals, and by source files that include cereal's headers.
TEST(RareTypes, AreEncodedLikeCerealEncodesThem) {
  expect_cereals_bytes(std::complex<float>(1, -2));
  expect_cereals_bytes(std::list<std::string>{"a", "", "bc"});
  expect_cereals_bytes(std::forward_list<int>{3, 1, 2});
  expect_cereals_bytes(std::bitset<0>());
  expect_cereals_bytes(std::bitset<16>(0x8105));
  expect_cereals_bytes(std::bitset<70>(0x31) << 64 | std::bitset<70>(6));
  expect_cereals_bytes(std::queue<int>({1, 2, 3}));
  expect_cereals_bytes(
      std::priority_queue<int>(std::less<int>(), {1, 5, 3}));  // NOLINT(modernize-use-transparent-functors)
}

struct Lookalike : std::complex<float> {};
static_assert(!rare_types::Any<Lookalike> && !rare_types::Any<std::stack<std::list<int>>>);

}  // namespace
}  // namespace troupe
