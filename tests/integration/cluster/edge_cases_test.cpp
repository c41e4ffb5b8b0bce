// Runs the cases of tests/integration/edge_cases.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <list>

#include "support.h"

namespace troupe::test {
namespace {

class EdgeCases : public testing::Test {
 protected:
  void add_node(const std::string& options) {
    if (daemons.empty()) {
      ASSERT_TRUE(daemons.emplace_back(scene.start({bin("troupe"), "head"})).wait_for("listening on"));
    }
    daemons.push_back(
        scene.start({"/bin/sh", "-c", "trap '' HUP; exec \"$0\" node " + options, bin("troupe")}));
    ASSERT_TRUE(daemons.back().wait_for("node: joined")) << daemons.back().seen;
  }
  std::string run_case(const std::string& name, const std::string& before = "") {
    auto outcome = scene.run({"/bin/sh", "-c", before + " \"$0\" " + name, bin("edge_cases")});
    EXPECT_EQ(outcome.status, 0) << name << ": " << outcome.output;
    return outcome.output;
  }
  Scene scene;
  std::list<Scene::Process> daemons;
};

class EdgeCase : public EdgeCases, public testing::WithParamInterface<const char*> {};

TEST_P(EdgeCase, Passes) {
  add_node("--cpus 2");
  run_case(GetParam());
}
INSTANTIATE_TEST_SUITE_P(Cases, EdgeCase,
                         testing::Values("signals", "odd_values", "call_options", "temporaries", "to_itself",
                                         "neighbours", "late_arguments", "last_items", "late_answers",
                                         "objects_in_groups"),
                         [](const auto& info) { return std::string(info.param); });

TEST_F(EdgeCases, WorkersInheritFromTheirProgramAndNotFromTheirNode) {
  add_node("--cpus 2");
  run_case("heritage", "umask 027; ulimit -S -s 7000; nice -n 2 bash -c 'exec -a alias \"$0\" $1'");
  run_case("heritage", "cd /usr/share/doc; ODD_GOES_UP=1");
}

TEST_F(EdgeCases, APollingMethodSeesThatItsActorIsStopping) {
  add_node("--cpus 4");
  run_case("ends_while_polling", "cd " + scene.folder() + ";");
  for (const char* file : {"/own", "/light"})
    EXPECT_TRUE(std::filesystem::exists(scene.folder() + file)) << file;
}

TEST_F(EdgeCases, ProgramExitWaitsForARunningDestructor) {
  add_node("--cpus 2");
  run_case("ends_just_before", "cd " + scene.folder() + ";");
  EXPECT_TRUE(std::filesystem::exists(scene.folder() + "/light"));
}

TEST_F(EdgeCases, TheExceptionOfADroppedFutureIsLogged) {
  add_node("--cpus 2");
  std::string output = run_case("dropped");
  EXPECT_THAT(output, testing::ContainsRegex("future was dropped.* zzz"));
  EXPECT_THAT(output, testing::Not(testing::HasSubstr("zzzz")));
}

TEST_F(EdgeCases, AnObjectLargerThanItsReadersMemoryAndDiskIsRejected) {
  add_node("--name large --object-memory 128M");
  add_node("--name small --object-memory 32M --object-disk 32M");
  run_case("too_large");
}

TEST_F(EdgeCases, AProgramsLastMessageReachesADetachedActor) {
  add_node("--cpus 2");
  run_case("last_word");
  run_case("word_came");
}

TEST_F(EdgeCases, LosingTheLastMessageFailsTheProgram) {
  scene.set("TROUPE_TEST_FLUSH_SECONDS", "1");
  add_node("--cpus 2");
  auto outcome = scene.run({bin("edge_cases"), "lost_word"});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_THAT(outcome.output, testing::HasSubstr("were lost"));
}

TEST_F(EdgeCases, WithoutAClusterTheRuntimeIsUnavailable) {
  EXPECT_THAT(scene.run({bin("edge_cases"), "dropped"}).output, testing::StartsWith("unavailable: "));
}

}  // namespace
}  // namespace troupe::test
