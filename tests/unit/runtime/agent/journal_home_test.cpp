#include "runtime/agent/journal_home.h"

#include <gtest/gtest.h>

#include <filesystem>

namespace troupe {
namespace {

class JournalHomeTest : public ::testing::Test {
 protected:
  JournalHomeTest() {
    std::string name = ::testing::TempDir() + "journals-XXXXXX";
    if (::mkdtemp(name.data()) == nullptr) throw std::runtime_error("no temporary folder");
    top = name;
  }
  ~JournalHomeTest() override { std::filesystem::remove_all(top); }
  void leave_journal(const std::string& node) const {
    std::filesystem::create_directories(top + "/all/" + node + "/4294967297-00ff");
  }
  std::string top;
};

TEST_F(JournalHomeTest, IsDerivedFromTheNodeName) {
  JournalHome home(top + "/all", top + "/state/journals");
  EXPECT_EQ(home.directory_of("n1"), top + "/all/n1");
  EXPECT_EQ(JournalHome("", top + "/state/journals").directory_of("n1"), top + "/state/journals");
}

TEST_F(JournalHomeTest, IsNotSharedByTwoNodesWithTheSameName) {
  JournalHome first(top + "/all", top + "/first"), second(top + "/all", top + "/second");
  EXPECT_EQ(first.directory_of("n1"), top + "/all/n1");
  EXPECT_EQ(second.directory_of("n1"), top + "/second");
  first.release();
  EXPECT_EQ(second.directory_of("n1"), top + "/all/n1");
}

TEST_F(JournalHomeTest, NoNodeNameEscapesTheDirectory) {
  for (const char* name : {"..", ".", ""})
    EXPECT_EQ(JournalHome(top + "/all", top + "/state").directory_of(name), top + "/state") << name;
}

TEST_F(JournalHomeTest, AnUnnamedNodeAdoptsTheNameOfLeftoverJournals) {
  leave_journal("node-1");
  leave_journal("node-2");
  JournalHome empty(top + "/all", top + "/a"), first(top + "/all", top + "/b"),
      second(top + "/all", top + "/c"), third(top + "/all", top + "/d");
  EXPECT_EQ(empty.directory_of("node-0"), top + "/all/node-0");
  EXPECT_EQ(first.choose_name("gpu1"), "node-1");
  EXPECT_EQ(second.choose_name("gpu1"), "node-2");
  EXPECT_EQ(third.choose_name("gpu1"), "gpu1");
  EXPECT_EQ(second.directory_of("node-2"), top + "/all/node-2");
}

TEST_F(JournalHomeTest, OnlyOneNodeOfAHostHasItsNameAndNoneHasThatOfAnotherHost) {
  leave_journal("gpu2");
  JournalHome first(top + "/all", top + "/a"), second(top + "/all", top + "/b");
  EXPECT_EQ(first.choose_name("gpu1"), "gpu1");
  EXPECT_EQ(second.choose_name("gpu1"), "");
}

TEST_F(JournalHomeTest, AHostWhoseNameLooksChosenByAHeadKeepsItWhileItIsDown) {
  EXPECT_EQ(JournalHome(top + "/all", top + "/a").choose_name("node-11"), "node-11");
  leave_journal("node-11");
  leave_journal("node-01");  // It has no marker, as if it had been named with --name.
  EXPECT_EQ(JournalHome(top + "/all", top + "/b").choose_name("node-12"), "node-12");
  EXPECT_EQ(JournalHome(top + "/all", top + "/a").choose_name("node-11"), "node-11");
}

}  // namespace
}  // namespace troupe
