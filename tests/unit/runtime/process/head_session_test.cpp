// Requests to a head that is away: bounded in number and time, sent in order when one is back. Time is the
// test's own.

#include "runtime/process/head_session.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/unit/runtime/hand_loop.h"

namespace troupe {
namespace {

class Session final : public wire::Session::Server {
 public:
  explicit Session(std::vector<std::uint64_t>& asked) : asked_(asked) {}
  kj::Promise<void> kill(KillContext context) override {
    asked_.push_back(context.getParams().getActor());
    return kj::READY_NOW;
  }

 private:
  std::vector<std::uint64_t>& asked_;
};

class HeadSessionTest : public ::testing::Test {
 public:
  ~HeadSessionTest() noexcept override {}  // its members' may throw, gtest's must not

 protected:
  // `number` is what it asks the head with; `held_` counts what has not been dropped.
  void request(std::uint64_t number) {
    session_.request(
        [number, held = held_](wire::Session::Client& to) {
          auto request = to.killRequest();
          request.setActor(number);
          return request.send().ignoreResult();
        },
        [this, held = held_](const Error& why) { failures_.push_back(why); });
  }
  void back() {
    session_.use(kj::heap<Session>(asked_));
    loop_.settle();
  }
  long held() const { return held_.use_count() - 1; }

  HandLoop loop_;
  std::vector<std::uint64_t> asked_;
  std::vector<Error> failures_, given_up_;
  std::shared_ptr<int> held_ = std::make_shared<int>();
  HeadSession session_{loop_, [this](const Error& why) { given_up_.push_back(why); }};
};

TEST_F(HeadSessionTest, WhatWaitsForADeadHeadIsBoundedAndSentInOrder) {
  back();
  session_.lost();
  for (std::uint64_t i = 0; i < HeadSession::kMostWaiting; ++i) request(i);
  loop_.settle();
  EXPECT_TRUE(failures_.empty());
  long waiting = held();

  for (int i = 0; i < 3; ++i) request(HeadSession::kMostWaiting);
  ASSERT_EQ(failures_.size(), 3u);  // at once
  for (const Error& why : failures_) {
    EXPECT_EQ(why.kind, ErrorKind::overloaded);
    EXPECT_NE(why.message.find("100000 requests are already waiting for the head"), std::string::npos)
        << why.message;
    EXPECT_NE(why.message.find("troupe status"), std::string::npos) << why.message;
  }
  EXPECT_EQ(held(), waiting);  // what was refused is not kept

  back();
  ASSERT_EQ(asked_.size(), HeadSession::kMostWaiting);
  for (std::uint64_t i = 0; i < asked_.size(); ++i) ASSERT_EQ(asked_[i], i);
  EXPECT_EQ(failures_.size(), 3u);
  EXPECT_EQ(held(), 0);

  request(7);  // there is room again
  loop_.settle();
  EXPECT_EQ(asked_.back(), 7u);
}

TEST_F(HeadSessionTest, AHeadThatStaysAwayEndsWhatWaitsAndWhatComesAfter) {
  back();
  session_.lost();
  for (std::uint64_t i = 0; i < 100; ++i) request(i);
  loop_.pass(HeadSession::kPatience - 1 * kj::SECONDS);
  EXPECT_TRUE(failures_.empty());
  EXPECT_FALSE(session_.hopeless());

  loop_.pass(1 * kj::SECONDS);
  ASSERT_EQ(failures_.size(), 100u);
  request(100);
  ASSERT_EQ(failures_.size(), 101u);  // at once
  for (const Error& why : failures_) {
    EXPECT_EQ(why.kind, ErrorKind::unavailable);
    EXPECT_NE(why.message.find("was unreachable for 30 s; check `troupe status`"), std::string::npos)
        << why.message;
  }
  EXPECT_EQ(given_up_.size(), 1u);
  EXPECT_TRUE(session_.hopeless());
  EXPECT_EQ(held(), 0);

  // A head that comes later serves what comes then, and none of what was told to have failed.
  back();
  EXPECT_TRUE(asked_.empty());
  request(101);
  loop_.settle();
  EXPECT_EQ(asked_, std::vector<std::uint64_t>{101});
}

TEST_F(HeadSessionTest, PatienceBeginsAnewWithEachOutage) {
  back();
  session_.lost();
  loop_.pass(HeadSession::kPatience - 1 * kj::SECONDS);
  back();
  session_.lost();
  request(1);
  loop_.pass(HeadSession::kPatience - 1 * kj::SECONDS);  // the first outage's time is over
  EXPECT_TRUE(failures_.empty());
  back();
  loop_.pass(1 * kj::SECONDS);
  EXPECT_EQ(asked_, std::vector<std::uint64_t>{1});
  EXPECT_TRUE(given_up_.empty());
}

// Those whose answers broke off with the connection keep their places before those that came after.
TEST_F(HeadSessionTest, WhatWasOnItsWayGoesAgainBeforeWhatWaits) {
  std::vector<kj::Own<kj::PromiseFulfiller<void>>> answers;
  std::vector<int> tries;
  back();
  for (int i = 0; i < 3; ++i) {
    session_.request(
        [&, i](wire::Session::Client&) {
          tries.push_back(i);
          auto pair = kj::newPromiseAndFulfiller<void>();
          answers.push_back(kj::mv(pair.fulfiller));
          return kj::mv(pair.promise);
        },
        [&](const Error& why) { failures_.push_back(why); }, i != 1);
  }
  session_.lost();
  session_.request(
      [&](wire::Session::Client&) -> kj::Promise<void> {
        tries.push_back(3);
        return kj::READY_NOW;
      },
      [&](const Error& why) { failures_.push_back(why); });
  for (auto& answer : std::exchange(answers, {})) answer->reject(KJ_EXCEPTION(DISCONNECTED, "it broke"));
  loop_.settle();
  ASSERT_EQ(failures_.size(), 1u);  // the one that may not be repeated
  EXPECT_EQ(failures_[0].kind, ErrorKind::unavailable);
  back();
  EXPECT_EQ(tries, (std::vector<int>{0, 1, 2, 0, 2, 3}));
  for (auto& answer : answers) answer->fulfill();
  loop_.settle();
}

}  // namespace
}  // namespace troupe
