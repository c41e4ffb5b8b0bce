#include <gtest/gtest.h>

#include "core/s3/credential_cache.h"
#include "core/s3/response.h"
#include "core/s3/retry.h"

namespace troupe::s3 {
namespace {

using std::chrono::milliseconds;

// Issues the keys "1", "2" and so on, each of which is valid for an hour.
class S3CredentialCache : public testing::Test {
 protected:
  Result<Credentials> issue() {
    ++fetches;
    during_fetch();
    if (is_down) return Error(ErrorKind::unavailable, "down");
    return Credentials{std::to_string(fetches), "s", "t", now + 3600};
  }
  std::string key_at(std::int64_t time) {
    now = time;
    auto credentials = cache.get(source);
    return credentials ? credentials->key : credentials.error().message;
  }

  std::int64_t now = 0;
  int fetches = 0;
  bool is_down = false;
  std::function<void()> during_fetch = [] {};
  CredentialSource source{"test", CredentialProcess{{"login"}}};
  CredentialCache cache{[this](const CredentialSource&) { return issue(); }, [this] { return now; }};
};

TEST_F(S3CredentialCache, RenewsBeforeExpiry) {
  EXPECT_EQ(key_at(0), "1");
  EXPECT_EQ(key_at(2699), "1");
  EXPECT_EQ(key_at(2700), "2");
}

TEST_F(S3CredentialCache, OutlastsAnOutageWhileCredentialsAreValid) {
  EXPECT_EQ(key_at(0), "1");
  is_down = true;
  EXPECT_EQ(key_at(3000), "1");
  EXPECT_EQ(key_at(3001), "1");
  EXPECT_EQ(fetches, 2);
  EXPECT_EQ(key_at(3600), "down");
  is_down = false;
  EXPECT_EQ(key_at(3601), "4");
}

TEST_F(S3CredentialCache, ServesValidCredentialsDuringARenewal) {
  EXPECT_EQ(key_at(0), "1");
  during_fetch = [this] { EXPECT_EQ(key_at(3000), "1"); };
  EXPECT_EQ(key_at(3000), "2");
}

TEST_F(S3CredentialCache, ReplacesRejectedCredentialsOnce) {
  Credentials first = *cache.get(source);
  cache.discard(first);
  EXPECT_EQ(key_at(0), "2");
  cache.discard(first);
  EXPECT_EQ(key_at(0), "2");
}

TEST_F(S3CredentialCache, KeepsSourcesApart) {
  EXPECT_EQ(key_at(0), "1");
  EXPECT_EQ(cache.get({"test", CredentialProcess{{"other"}}})->key, "2");
  EXPECT_EQ(key_at(0), "1");
}

TEST(S3Renewal, ShortLivedCredentialsAreNotFetchedForEveryRequest) {
  EXPECT_EQ(renewal_time({"k", "s", "t", 1600}, 1000), 1300);
  EXPECT_EQ(renewal_time({"k", "s", "t", 900}, 1000), 1030);
}

Answer error_answer(int status, const std::string& code) {
  return {status, "<Error><Code>" + code + "</Code></Error>"};
}

TEST(S3Response, IsClassifiedByStatusAndCode) {
  EXPECT_EQ(classify(error_answer(404, "NoSuchKey")), Outcome::accepted);
  EXPECT_EQ(classify(error_answer(200, "SlowDown")), Outcome::accepted);  // An object can hold any text.
  EXPECT_EQ(classify(error_answer(400, "RequestTimeout")), Outcome::transient);
  EXPECT_EQ(classify(error_answer(502, "")), Outcome::transient);
  EXPECT_EQ(classify(error_answer(503, "SlowDown")), Outcome::throttled);
  EXPECT_EQ(classify(error_answer(400, "ExpiredToken")), Outcome::stale_credentials);
  EXPECT_EQ(classify({400}), Outcome::stale_credentials);
  EXPECT_EQ(classify(error_answer(403, "AccessDenied")), Outcome::rejected);
  EXPECT_EQ(classify(error_answer(501, "NotImplemented")), Outcome::rejected);
}

TEST(S3Response, RedirectsOnlyToAnotherValidRegion) {
  EXPECT_EQ(redirected_region({301, "", "", "eu-west-1"}, "us-east-1"), "eu-west-1");
  EXPECT_EQ(redirected_region({400, "<Region>eu-west-1</Region>"}, "us-east-1"), "eu-west-1");
  EXPECT_EQ(redirected_region({400, "", "", "us-east-1"}, "us-east-1"), "");
  EXPECT_EQ(redirected_region({301, "", "", "other.test/"}, "us-east-1"), "");
}

TEST(S3Retry, PausesHaveFullJitterAndLimits) {
  RetryPolicy policy{1000};
  EXPECT_EQ(retry_pause(policy, {3}, 0), milliseconds(0));
  EXPECT_EQ(retry_pause(policy, {3}, 1), milliseconds(1000));
  EXPECT_EQ(retry_pause(policy, {3, {}, true}, 0.5), milliseconds(2000));
  EXPECT_EQ(retry_pause(policy, {999}, 1), milliseconds(20'000));
  EXPECT_EQ(retry_pause(policy, {9, policy.max_time - milliseconds(5)}, 1), milliseconds(5));
  EXPECT_FALSE(retry_pause(policy, {9, policy.max_time}, 1));
  EXPECT_FALSE(retry_pause(policy, {1000}, 1));
}

}  // namespace
}  // namespace troupe::s3
