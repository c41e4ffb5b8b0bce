// Threads inside methods, and destructors at program exit, on real clusters.
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <iterator>

#include "support.h"

namespace troupe::test {
namespace {

class ProgramExit : public testing::Test {
 protected:
  Outcome probe(const std::string& name) {
    scene.set("PROBE_FOLDER", scene.folder());
    return scene.run({bin("troupe"), "run", "--cpus", "4", bin("probe"), name});
  }
  std::ptrdiff_t lines_of(const std::string& name) const {
    std::ifstream file(scene.folder() + "/" + name);
    return std::count(std::istreambuf_iterator<char>(file), {}, '\n');
  }
  Scene scene;
};

class ThreadsAndDestructors : public ProgramExit, public testing::WithParamInterface<const char*> {};

TEST_P(ThreadsAndDestructors, Passes) {
  auto outcome = probe(GetParam());
  EXPECT_EQ(outcome.status, 0) << outcome.output;
  EXPECT_TRUE(scene.all_gone()) << scene.describe_processes();
}
INSTANTIATE_TEST_SUITE_P(Cases, ThreadsAndDestructors,
                         testing::Values("limits", "cancel_running_coroutine", "threads", "threads_light",
                                         "diaries_after_a_kill", "ends_though_busy"),
                         [](const auto& info) { return std::string(info.param); });

TEST_F(ProgramExit, FilesOfActorsAreCompleteHoweverTheProgramExits) {
  for (const char* end : {"diaries_at_the_end", "diaries_and_exit", "diaries_and_a_signal"}) {
    auto outcome = probe(end);
    EXPECT_EQ(outcome.status, end == std::string("diaries_and_a_signal") ? 130 : 0) << outcome.output;
    EXPECT_EQ(lines_of("own"), 100) << end;
    EXPECT_EQ(lines_of("light"), 100) << end;
  }
}

}  // namespace
}  // namespace troupe::test
