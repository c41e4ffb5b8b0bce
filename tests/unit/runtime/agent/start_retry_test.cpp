// Starts of workers that fail: when the next one is, and when it is enough.
#include "runtime/agent/start_retry.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <string>

#include "core/os/process.h"

namespace troupe {
namespace {

constexpr auto kBegin = kj::origin<kj::TimePoint>() + 100 * kj::SECONDS;

// What it says to failures at the times it asked for, as "+wait" in milliseconds or "enough".
class Transcript {
 public:
  void fail() {
    text_ += text_.empty() ? "" : " ";
    KJ_IF_MAYBE (wait, retry_.failed(now_)) {
      text_ += "+" + std::to_string(*wait / kj::MILLISECONDS);
      now_ += *wait;
    } else {
      text_ += "enough";
    }
  }
  void pass(kj::Duration time) { now_ += time; }
  void succeed() { retry_.succeeded(); }
  StartRetry& retry() { return retry_; }
  std::string take() { return std::exchange(text_, ""); }

 private:
  StartRetry retry_;
  kj::TimePoint now_ = kBegin;
  std::string text_;
};

TEST(StartRetryTest, BacksOffUntilPatienceIsOver) {
  Transcript t;
  EXPECT_FALSE(t.retry().in_trouble());
  for (int i = 0; i < 10; ++i) t.fail();
  EXPECT_EQ(t.take(), "+50 +100 +200 +400 +800 +1000 +1000 +1000 +450 enough");
  EXPECT_FALSE(t.retry().in_trouble());
  t.fail();  // of another worker, later: patience begins anew
  EXPECT_EQ(t.take(), "+50");
  EXPECT_TRUE(t.retry().in_trouble());
}

TEST(StartRetryTest, ASuccessEndsATrouble) {
  Transcript t;
  for (int i = 0; i < 6; ++i) t.fail();
  t.succeed();
  EXPECT_FALSE(t.retry().in_trouble());
  t.pass(1 * kj::HOURS);
  for (int i = 0; i < 3; ++i) t.fail();
  EXPECT_EQ(t.take(), "+50 +100 +200 +400 +800 +1000 +50 +100 +200");
}

TEST(StartRetryTest, AnAnswerThatComesLateIsTheLast) {
  Transcript t;
  t.fail();
  t.pass(StartRetry::kPatience);
  t.fail();
  EXPECT_EQ(t.take(), "+50 enough");
}

TEST(StartRetryTest, OnlyWhatMayPassIsTriedAgain) {
  for (int number : {EAGAIN, ENOMEM, EMFILE, ENFILE, ENOSPC, ENOBUFS})
    EXPECT_TRUE(StartRetry::may_pass(fork_error(number, "cannot fork"))) << number;
  for (int number : {ENOENT, EACCES, EPERM, ENOEXEC, EINVAL, ENOTDIR})
    EXPECT_FALSE(StartRetry::may_pass(fork_error(number, "cannot execute"))) << number;
}

TEST(StartRetryTest, TheLastErrorNamesTheCause) {
  Error why = StartRetry::given_up(fork_error(EAGAIN, "cannot fork a worker"));
  EXPECT_EQ(why.kind, ErrorKind::resource_exhausted);
  EXPECT_NE(why.message.find("EAGAIN: the process limit was reached"), std::string::npos) << why.message;
  EXPECT_NE(why.message.find("for 5 s"), std::string::npos) << why.message;
}

}  // namespace
}  // namespace troupe
