// Textual descriptions of encodings.
#include "core/codec/structure.h"

#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>

// The namespace needs a name, because a type's fields are counted with conversions that are never defined.
namespace troupe::structure_test {

struct Point {
  double x, y;
};
struct Named {
  std::string name;
  std::optional<Point> at;
  char tag[4];
};
struct Tree {
  int value;
  std::vector<Tree> below;
};
struct Versioned {
  int now = 0;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(now);
  }
};
enum class Colour : std::uint8_t { red };

TEST(TypeStructure, DescribesTheDifference) {
  EXPECT_EQ((Structure::of<int, std::string, bool>()), "int32, text, bool");
  EXPECT_EQ(Structure::of<>(), "");
  EXPECT_EQ(Structure::of<Colour>(), "uint8");
  EXPECT_EQ(Structure::of<std::vector<float>>(), "[float32]");
  EXPECT_EQ(Structure::of<std::deque<float>>(), Structure::of<std::set<float>>()) << "they lie alike";
  EXPECT_EQ((Structure::of<std::map<std::string, std::vector<long>>>()), "{text: [int64]}");
  EXPECT_EQ((Structure::of<std::array<int, 3>>()), "[int32 x 3]");
  EXPECT_EQ(Structure::of<Point>(), "(float64, float64)");
  EXPECT_EQ((Structure::of<std::pair<double, double>>()), Structure::of<Point>());
  EXPECT_EQ(Structure::of<Named>(), "(text, (float64, float64) or nothing, [int8 x 4])");
  EXPECT_EQ(Structure::of<Tree>(), "(int32, [the same 1 up])");
  EXPECT_NE(Structure::of<std::chrono::seconds>(), Structure::of<std::chrono::milliseconds>());
  EXPECT_NE((Structure::of<std::variant<int, float>>()), (Structure::of<std::variant<float, int>>()));
  EXPECT_NE(Structure::of<Versioned>().find("Versioned"), std::string::npos) << "its own affair";
}

}  // namespace troupe::structure_test
