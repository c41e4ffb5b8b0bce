// A head whose store fails, a node and a program that goes on meanwhile and is asked by lines.
#pragma once

#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>

#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include "redis_servers.h"

namespace troupe::test {

// For machines that do much else. Where a node must not be lost the store is away for longer.
inline constexpr const char* kHeartbeat = "4000";
inline constexpr int kLongAway = 6;  // seconds

class StoreOutage : public ::testing::Test {
 protected:
  void start_head(const std::string& url, const std::string& state = "") {
    std::vector<std::string> words{bin("troupe"), "head", "--grace", "20", "--heartbeat-timeout", kHeartbeat};
    if (!url.empty()) words.insert(words.end(), {"--redis", url});
    if (!state.empty()) words.insert(words.end(), {"--state", state});
    head_ = scene_.start(words);
    ASSERT_TRUE(head_.wait_for("listening on", 120)) << "head: " << head_.seen;
  }
  // For the tests that wait until a spawn is given up. The store is then still away for longer than
  // kLongAway.
  void give_up_spawns_sooner() { scene_.set("TROUPE_TEST_REPEAT_SECONDS", "12"); }
  void kill_head() {
    ::kill(head_.pid, SIGKILL);
    head_.finish();
  }
  void start_load(const std::string& name, const std::string& ready) {
    node_ = scene_.start({bin("troupe"), "node", "--name", "n1", "--cpus", "8"});
    ASSERT_TRUE(node_.wait_for("node: joined")) << node_.seen;
    driver_ = scene_.start({bin("probe"), name});
    ASSERT_TRUE(driver_.wait_for("probe: " + ready, 120)) << driver_.seen << "\nhead: " << words_of(head_);
  }
  // Sends a line to the driver and waits for its answer.
  void ask(const std::string& what, const std::string& answer, int seconds = 120) {
    driver_.seen.clear();
    if (!what.empty()) driver_.write(what + "\n");
    ASSERT_TRUE(driver_.wait_for("probe: " + answer, seconds))
        << what << ": " << driver_.seen << "\nhead: " << words_of(head_);
    driver_.wait_for("\n", 5);
  }
  std::string words_of(Scene::Process& process) {
    process.wait_for("this never comes", 1);
    return process.seen;
  }
  void expect_head_lives() { EXPECT_EQ(::waitpid(head_.pid, nullptr, WNOHANG), 0) << words_of(head_); }
  std::string status(bool json = false) {
    std::vector<std::string> words{bin("troupe"), "status"};
    if (json) words.push_back("--json");
    auto outcome = scene_.run(words);
    EXPECT_EQ(outcome.status, 0) << outcome.output;
    return outcome.output;
  }
  // Seconds; -1: it is not.
  int store_away() {
    std::string seen = status();
    auto at = seen.find("store unavailable for ");
    return at == seen.npos ? -1 : std::atoi(seen.c_str() + at + 22);
  }
  void expect_no_node_was_lost() {
    auto list = scene_.run({bin("troupe"), "list", "nodes"});
    EXPECT_EQ(list.status, 0) << list.output;
    EXPECT_NE(list.output.find("alive"), list.output.npos) << list.output;
    EXPECT_EQ(list.output.find("gone"), list.output.npos) << list.output;
  }
  void end() {
    driver_.write("end\n");
    auto outcome = driver_.finish(120);
    EXPECT_EQ(outcome.status, 0) << outcome.output;
    std::printf("%s", outcome.output.c_str());
  }

  Scene scene_;
  Scene::Process head_, node_, driver_;
};

}  // namespace troupe::test
