// Responses that a real API server rarely gives. tests/autoscaler/kubernetes_test.py uses a real server.
#include "gcs/providers/kubernetes/pods.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>

#include "gcs/providers/kubernetes/manifests.h"

namespace troupe::gcs::kubernetes {
namespace {

class PodsTest : public testing::Test {
 protected:
  static std::string pod(const std::string& node) {
    return R"({"metadata":{"resourceVersion":"8","name":"troupe-m-)" + node + "\"}}";
  }
  static Answer page(const std::string& node, const std::string& next = "") {
    return {200, R"({"metadata":{"resourceVersion":"7","continue":")" + next + R"("},"items":[)" + pod(node) +
                     "]}"};
  }
  std::string list(std::deque<Answer> given) {
    answers = std::move(given);
    auto all = pods.list();
    EXPECT_TRUE(answers.empty());
    if (!all) return all.error().message;
    std::string names;
    for (const Machine& one : *all) names += one.name;
    return names;
  }

  std::deque<Answer> answers;
  Request last{""};
  NodeType type{.settings = {{"image", "i"}, {"container", R"({"env":[{"name":"MINE"}]})"}}};
  Pods pods{{"m", "head:1", "not for all"}, [this](const Request& request) -> Result<Answer> {
              last = request;
              if (answers.empty()) return Error(ErrorKind::unavailable, "no answer");
              Answer next = answers.front();
              answers.pop_front();
              return next;
            }};
};

TEST_F(PodsTest, AnExpiredListIsRestarted) {
  EXPECT_EQ(list({page("x", "1"), {410, ""}, page("a", "n="), page("b")}), "ab");
  EXPECT_THAT(last.path, testing::EndsWith("continue=n%3D"));
}

TEST_F(PodsTest, AWatchResumesOrRelists) {
  EXPECT_EQ(list({page("a")}), "a");
  EXPECT_EQ(list({{200, R"({"type":"DELETED","object":)" + pod("a") + "}\n"}}), "");
  EXPECT_EQ(list({{200, ""}}), "");
  EXPECT_THAT(last.path, testing::EndsWith("resourceVersion=8"));
  EXPECT_EQ(list({{200, R"({"type":"ERROR","object":{"code":410}})"}, page("b")}), "b");
  EXPECT_EQ(list({{410, ""}, page("c")}), "c");
  EXPECT_THAT(list({{200, "<html>"}}), testing::HasSubstr("cannot parse the Kubernetes response"));
  EXPECT_EQ(list({page("d")}), "d");
}

TEST_F(PodsTest, CreatedPodsAreInTheNextList) {
  EXPECT_EQ(list({page("a")}), "a");
  answers = {{409, ""}, {201, ""}};
  EXPECT_TRUE(pods.create("b", type));
  EXPECT_THAT(last.body, testing::ContainsRegex("secretKeyRef.*MINE"));
  EXPECT_THAT(last.body, testing::Not(testing::HasSubstr("not for all")));
  EXPECT_EQ(list({{200, ""}}), "ab");
  answers = {{409, ""}};
  EXPECT_EQ(pods.create("c", type).error().kind, ErrorKind::unavailable);
  EXPECT_EQ(list({page("c")}), "c");
  answers = {{409, ""}, {409, ""}};
  EXPECT_TRUE(pods.create("c", type));
}

TEST_F(PodsTest, APodGetsSharedMemoryUnlessItsTemplateProvidesIt) {
  auto manifest = [&] { return pod_manifest({"m", "head:1", "token"}, "a", type); };
  EXPECT_THAT(manifest(),
              testing::HasSubstr(R"("volumeMounts":[{"mountPath":"/dev/shm","name":"troupe-shm"}])"));
  type.settings["pod"] = R"({"volumes":[{"name":"data"}]})";
  type.settings["container"] = R"({"volumeMounts":[{"name":"data","mountPath":"/data"}]})";
  EXPECT_THAT(manifest(),
              testing::HasSubstr(R"("name":"data"},{"mountPath":"/dev/shm","name":"troupe-shm"}])"));
  EXPECT_THAT(manifest(), testing::HasSubstr(
                              R"([{"name":"data"},{"emptyDir":{"medium":"Memory"},"name":"troupe-shm"}])"));
  type.settings["container"] = R"({"volumeMounts":[{"name":"data","mountPath":"/dev/shm"}]})";
  EXPECT_THAT(manifest(), testing::Not(testing::HasSubstr("troupe-shm")));
  type.settings.erase("container");
  type.settings["pod"] = R"({"hostIPC":true})";
  EXPECT_THAT(manifest(), testing::Not(testing::HasSubstr("troupe-shm")));
}

}  // namespace
}  // namespace troupe::gcs::kubernetes
