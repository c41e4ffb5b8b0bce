#include "actors/serve/controller/state.h"

#include <gtest/gtest.h>

#include "core/codec/archive.h"

namespace troupe::serve {
namespace {

Deployment version(std::uint32_t number) {
  Deployment out;
  out.name = "digits";
  out.versions = {{"record" + std::to_string(number), number, 100}};
  return out;
}

std::uint32_t served(const ServeState& state) {
  auto wanted = state.wanted();
  return wanted.deployments.empty() ? 0 : wanted.deployments[0].versions[0].number;
}

TEST(ServeState, RollsBackWhenTheNewVersionFails) {
  ServeState state;
  state.deploy(version(1));
  auto generation = state.deploy(version(2));
  state.give_up("digits", generation, "it has no file");
  EXPECT_EQ(served(state), 1u);
  EXPECT_GT(state.generation(), generation);
  EXPECT_EQ(state.entries().at("digits").note, "rolled back to the previous deployment: it has no file");
  state.give_up("digits", generation, "again");  // A late report is ignored.
  EXPECT_EQ(served(state), 1u);
}

TEST(ServeState, TheFirstVersionCannotBeRolledBack) {
  ServeState state;
  auto generation = state.deploy(version(1));
  state.give_up("digits", generation, "no memory");
  EXPECT_EQ(served(state), 0u);
  EXPECT_EQ(state.failures().at("digits"), "no memory");
  state.deploy(version(2));
  EXPECT_TRUE(state.failures().empty());
}

TEST(ServeState, RollsBackStepByStep) {
  ServeState state;
  for (std::uint32_t number : {1, 2, 3}) state.deploy(version(number));
  state.deploy(version(3));  // An unchanged version adds no rollback step.
  for (std::uint32_t number : {2, 1}) {
    EXPECT_TRUE(state.roll_back("digits"));
    EXPECT_EQ(served(state), number);
  }
  EXPECT_FALSE(state.roll_back("digits"));
  EXPECT_TRUE(state.remove("digits"));
  EXPECT_FALSE(state.remove("digits"));
}

TEST(ServeState, AConfirmedVersionIsNotAbandoned) {
  ServeState state;
  state.deploy(version(1));
  state.confirm("digits", state.deploy(version(2)));
  state.scale("digits", 4);
  state.deploy(version(3));
  for (int i = 0; i < 3; ++i) {
    state.give_up("digits", state.generation(), "a node lacks a library");
    ASSERT_EQ(served(state), 2u);
  }
  EXPECT_EQ(state.entries().at("digits").now.replicas, 4u);
}

TEST(ServeState, ARollbackThatFailsChangesNothing) {
  ServeState state;
  for (std::uint32_t number : {2, 3, 1, 2}) state.confirm("digits", state.deploy(version(number)));
  for (int i = 0; i < 2; ++i) {
    ASSERT_TRUE(state.roll_back("digits"));
    EXPECT_EQ(served(state), 1u);
    state.give_up("digits", state.generation(), "its library has gone");
    EXPECT_EQ(served(state), 2u);
  }
  state.roll_back("digits");
  state.give_up("digits", state.deploy(version(4)), "it came meanwhile, and is broken");
  EXPECT_EQ(served(state), 2u);
}

TEST(ServeState, AnUnconfirmedUpdateLeavesNoTrace) {
  ServeState state;
  state.confirm("digits", state.deploy(version(1)));
  state.deploy(version(2));
  state.scale("digits", 3);
  state.confirm("digits", state.deploy(version(3)));
  EXPECT_TRUE(state.roll_back("digits"));
  EXPECT_EQ(served(state), 1u);
  EXPECT_EQ(state.entries().at("digits").now.replicas, 3u);
}

TEST(ServeState, OnlyAnUpdateIsRevertedForItsErrors) {
  ServeState state;
  state.confirm("digits", state.deploy(version(1)));
  EXPECT_FALSE(state.can_revert("digits"));
  for (std::uint32_t number : {2, 3}) state.confirm("digits", state.deploy(version(number)));
  for (int i = 0; i < 2; ++i) {
    state.revert("digits", state.generation(), "it fails");
    state.confirm("digits", state.generation());
    EXPECT_EQ(served(state), 2u);
  }
}

TEST(ServeState, AFailureCanBeDeleted) {
  ServeState state;
  state.give_up("digits", state.deploy(version(1)), "no memory");
  EXPECT_TRUE(state.remove("digits"));
  EXPECT_TRUE(state.failures().empty());
}

TEST(ServeState, ReadsWhatWasSavedWithoutProofs) {
  Writer to;
  encode(to, std::uint64_t{7});
  encode(to, std::map<std::string, ServeState::Entry>{{"digits", {version(2), {version(1)}, 7, ""}}});
  encode(to, std::map<std::string, std::string>());
  Reader from(to.bytes());
  ServeState state;
  decode(from, state);
  EXPECT_EQ(served(state), 2u);
  EXPECT_FALSE(state.is_proven("digits"));
}

TEST(ServeState, RoundTripsThroughASnapshot) {
  ServeState state;
  state.deploy(version(1));
  state.confirm("digits", state.deploy(version(2)));
  Writer to;
  encode(to, state);
  Reader from(to.bytes());
  ServeState again;
  decode(from, again);
  EXPECT_EQ(again.generation(), state.generation());
  EXPECT_TRUE(again.is_proven("digits"));
  EXPECT_TRUE(again.roll_back("digits"));
  EXPECT_EQ(served(again), 1u);
}

}  // namespace
}  // namespace troupe::serve
