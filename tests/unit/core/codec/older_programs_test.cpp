// Standard types that the first release did not know: programs have written their own functions for them.
#include <gtest/gtest.h>

#include <complex>

#include "core/codec/archive.h"

namespace cereal {
template <class Archive>
void serialize(Archive& archive, std::complex<long double>& value) {
  auto real = static_cast<float>(value.real());
  archive(real);
  value = real;
}
}  // namespace cereal

namespace troupe {

TEST(OlderPrograms, TheirOwnSerialisationOfAStandardTypeIsTaken) {
  Writer bytes;
  std::complex<long double> value(1, 0);
  encode(bytes, value);
  EXPECT_EQ(bytes.size(), sizeof(float));
}

}  // namespace troupe
