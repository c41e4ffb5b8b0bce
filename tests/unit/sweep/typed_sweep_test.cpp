#include "actors/sweep/config/typed_sweep.h"

#include <gtest/gtest.h>

#include "actors/sweep/config/config.h"
#include "troupe/errors.h"

namespace troupe::sweep {
namespace {

Plan typed(std::vector<std::string> parameters) {
  return read_plan({"typed", sweep_file_of({"train.py", std::move(parameters), "loss", "", ""}), "/", {}});
}

TEST(TypedSweep, AcceptsTheSyntaxOfSeveralTools) {
  Plan grid =
      typed({"lr=0.1,0.01", "bs=[16,32]", "x=range(0,10,2)", "--opt=choice(adam,sgd)", "n=3", "name=a b"});
  EXPECT_EQ(grid.searcher, "grid");
  EXPECT_EQ(grid.space.places(), 40U);
  EXPECT_EQ(to_json(grid.space.values(grid.space.place(39))),
            "{\"lr\":0.01,\"bs\":32,\"x\":8,\"opt\":\"sgd\",\"n\":3,\"name\":\"a b\"}");
  Plan random = typed({"lr=loguniform(1e-5,1e-1)", "n=int(1,3)"});
  EXPECT_EQ(random.searcher, "random");
  EXPECT_EQ(random.metric.name, "loss");
}

TEST(TypedSweep, RangesAndListsAreNotMistakenForHydras) {
  Plan plan = typed({"x=range(0.0,3.0)", "layers=[[64,32]]"});
  EXPECT_EQ(to_json(plan.space.values(plan.space.place(2))), R"({"x":2.0,"layers":[64,32]})");
  EXPECT_EQ(warnings_of({"train.py", {"a=[64,32]", "b=[[64,32]]", "c=1,2"}, "", "", ""}).size(), 1U);
}

TEST(TypedSweep, ErrorsNameTheProblem) {
  for (const char* wrong :
       {"lr", "=1", "lr=unifrom(1,2)", "lr=1,,2", "lr=uniform(1)", "lr=range(3,1)", "lr=uniform(a,b)"})
    EXPECT_THROW(typed({wrong}), InvalidArgument) << wrong;
}

}  // namespace
}  // namespace troupe::sweep
