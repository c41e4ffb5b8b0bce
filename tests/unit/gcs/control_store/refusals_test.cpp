// Nodes that cannot run a job's program.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "script.h"

namespace troupe::gcs {
namespace {

using testing::HasSubstr;
using testing::Not;

class ProgramRefusals : public testing::Test {
 protected:
  void SetUp() override { apply("join bad cpu=4\n> open_job program"); }

  std::string apply(const std::string& events) {
    std::string transcript = script::run(core_, "> " + events);
    EXPECT_THAT(transcript, Not(HasSubstr("BROKEN")));
    return transcript;
  }
  const ActorRecord& actor(const char* id) const { return *core_.actor(parse_actor_id(id)); }
  std::string node_of(const char* id) const {
    return actor(id).node ? core_.node(actor(id).node)->info.name : "";
  }
  void refuse(const char* id) {
    ASSERT_EQ(node_of(id), "bad");
    apply("cannot_run 1 " + std::to_string(actor(id).process.value));
  }

  ControlStore core_;
};

TEST_F(ProgramRefusals, AnActorMovesWithoutUsingARestart) {
  apply("spawn 1: 1.1 cpu=1\n> join good cpu=1");
  refuse("1.1");
  EXPECT_EQ(node_of("1.1"), "good");
  EXPECT_EQ(actor("1.1").restarts, 0U);
}

TEST_F(ProgramRefusals, ActorsWaitForABusyNodeThatCanRunThem) {
  apply("spawn 1: 1.1 cpu=4; 1.2 cpu=4; 1.3 cpu=4\n> join good cpu=4");
  refuse("1.1");
  EXPECT_EQ(node_of("1.1"), "");
  EXPECT_EQ(node_of("1.3"), "");
  apply("process_ended 2 " + std::to_string(actor("1.2").process.value));
  EXPECT_EQ(node_of("1.1"), "good");
}

TEST_F(ProgramRefusals, AnActorFailsWithTheReasonIfNoOtherNodeCouldHoldIt) {
  apply("join small cpu=1\n> spawn 1: 1.1 cpu=2; 1.2 on=bad");
  for (const char* id : {"1.1", "1.2"}) {
    refuse(id);
    EXPECT_EQ(actor(id).phase, ActorPhase::dead);
    EXPECT_EQ(actor(id).failure->message, "wrong machine");
  }
}

TEST_F(ProgramRefusals, WaitingActorsFailWhenTheLastCapableNodeIsLost) {
  apply("spawn 1: 1.1 cpu=4\n> join good cpu=4\n> spawn 1: 1.2 cpu=4");
  refuse("1.1");
  apply("lost 2");
  refuse("1.1");
  EXPECT_EQ(actor("1.1").phase, ActorPhase::dead);
}

TEST_F(ProgramRefusals, ANewDurableActorIsNotBoundToTheNode) {
  apply("spawn 1: 1.1 durable restarts=-1\n> join good cpu=1");
  refuse("1.1");
  EXPECT_EQ(actor("1.1").home, "good");
}

TEST_F(ProgramRefusals, OtherJobsStillUseTheNode) {
  apply("spawn 1: 1.1 cpu=1\n> join good cpu=1");
  refuse("1.1");
  apply("open_job other\n> spawn 4: 4.1 cpu=1");
  EXPECT_EQ(node_of("4.1"), "bad");
}

TEST_F(ProgramRefusals, AGangMovesAsAWhole) {
  apply(
      "gang 1 1.1 bundles=2 cpu=1\n> spawn 1: 1.2 gang=1.1 bundle=0; 1.3 gang=1.1 bundle=1\n> join good "
      "cpu=2");
  refuse("1.2");
  apply("destroyed 1 1.3#1");
  EXPECT_EQ(node_of("1.2"), "good");
  EXPECT_EQ(node_of("1.3"), "good");
}

TEST_F(ProgramRefusals, AnActorLeavesTheReservationOfItsSubmittedJob) {
  apply("gang 1 1.1 cpu=2\n> spawn 1: 1.2 gang=1.1 cpu=1 elsewhere\n> join good cpu=8");
  refuse("1.2");
  EXPECT_EQ(node_of("1.2"), "good");
}

// A gang on the nodes 1 (bad) and 2 (good), of a job whose program is shipped.
class ProgramCheck : public testing::Test {
 protected:
  void SetUp() override {
    script::run(core_, "> join bad cpu=4\n> join good cpu=4");
    JobOpen open{1, {}};
    open.info.manifest.files.emplace_back();
    apply(open);
    transcript_ = script::run(
        core_, "> gang 1 1.1 bundles=2 cpu=3\n> spawn 1: 1.2 gang=1.1 bundle=0; 1.3 gang=1.1 bundle=1");
  }

  // Returns the number of actors that are sent to their nodes.
  std::ptrdiff_t apply(Event event) {
    Actions actions;
    core_.apply(std::move(event), 0, actions);
    EXPECT_EQ(core_.check(), "");
    return std::count_if(actions.begin(), actions.end(), [](const Action& action) {
      return std::holds_alternative<PlaceActor>(action.what);
    });
  }
  std::ptrdiff_t answer(std::uint64_t node, std::uint32_t epoch, bool refuses = false) {
    Cause refusal = refuses ? std::make_shared<Error>(ErrorKind::invalid_argument, "wrong machine") : nullptr;
    return apply(ProgramChecked{{node}, {parse_actor_id("1.1").value}, epoch, refusal, !refuses});
  }

  ControlStore core_;
  std::string transcript_;
};

TEST_F(ProgramCheck, MembersStartWhenEveryNodeHasResponded) {
  EXPECT_THAT(transcript_, HasSubstr("check_program node=1"));
  EXPECT_THAT(transcript_, HasSubstr("check_program node=2"));
  EXPECT_THAT(transcript_, Not(HasSubstr("place 1.")));
  EXPECT_EQ(answer(2, 1), 0);
  EXPECT_EQ(answer(2, 1), 0);
  EXPECT_EQ(answer(1, 1), 2);
}

TEST_F(ProgramCheck, ARefusalMovesTheGangBeforeAnyMemberHasStarted) {
  script::run(core_, "> join other cpu=4");
  EXPECT_EQ(answer(2, 1), 0);
  EXPECT_EQ(answer(1, 1, true), 0);
  std::string transcript;
  for (const char* id : {"1.2", "1.3"}) {
    transcript += script::run(
        core_, "> destroyed " + to_string(core_.actor(parse_actor_id(id))->node) + " " + id + "#1");
  }
  EXPECT_THAT(transcript, HasSubstr("check_program node=3"));
  EXPECT_THAT(transcript, Not(HasSubstr("check_program node=2")));
  EXPECT_EQ(answer(3, 1), 0);  // It is about the previous placement.
  EXPECT_EQ(answer(3, 2), 2);
  EXPECT_EQ(core_.actor(parse_actor_id("1.2"))->restarts, 0U);
}

TEST_F(ProgramCheck, AGangThatCannotMoveStartsAndFailsOnTheRefusingNode) {
  EXPECT_EQ(answer(1, 1, true), 0);
  EXPECT_EQ(answer(2, 1), 2);
}

TEST_F(ProgramCheck, TheLossOfANodeEndsTheWaitAndSparesTheOtherMember) {
  const ActorRecord& first = *core_.actor(parse_actor_id("1.2"));
  script::run(core_, "> lost " + to_string(core_.actor(parse_actor_id("1.3"))->node));
  EXPECT_EQ(first.phase, ActorPhase::restarting);
  EXPECT_EQ(first.restarts, 0U);
  EXPECT_EQ(answer(first.node.value, 1), 0);
}

TEST_F(ProgramCheck, AnInconclusiveCheckIsRepeatedForTheNextGang) {
  EXPECT_EQ(answer(1, 1), 0);
  EXPECT_EQ(apply(ProgramChecked{{2}, {parse_actor_id("1.1").value}, 1, nullptr, false}), 2);
  std::string transcript =
      script::run(core_, "> gang 1 1.4 bundles=2 cpu=1\n> spawn 1: 1.5 gang=1.4 bundle=0");
  EXPECT_THAT(transcript, HasSubstr("check_program node=2"));
  EXPECT_THAT(transcript, Not(HasSubstr("check_program node=1")));
}

}  // namespace
}  // namespace troupe::gcs
