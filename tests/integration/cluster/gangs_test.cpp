// Gangs on a real cluster.
#include <gtest/gtest.h>

#include "support.h"

namespace troupe::test {
namespace {

TEST(Gangs, ReserveAllBundlesOrNone) {
  Scene scene;
  auto outcome =
      scene.run({bin("troupe"), "run", "--nodes", "2", "--cpus", "4", "--gpus", "2", bin("probe"), "gangs"});
  EXPECT_EQ(outcome.status, 0) << outcome.output;
  EXPECT_TRUE(scene.all_gone()) << scene.describe_processes();
}

TEST(Gangs, ArePreemptedByHigherPriorityAndRescheduled) {
  Scene scene;
  scene.set("PROBE_FOLDER", scene.folder());
  auto outcome =
      scene.run({bin("troupe"), "run", "--cpus", "4", "--gpus", "2", bin("probe"), "gangs_make_room"});
  EXPECT_EQ(outcome.status, 0) << outcome.output;
  EXPECT_TRUE(scene.all_gone()) << scene.describe_processes();
}

}  // namespace
}  // namespace troupe::test
