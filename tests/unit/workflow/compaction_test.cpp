#include "actors/workflow/compaction.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <random>

namespace troupe::workflow {
namespace {

using nlohmann::json;

// Steps take nested paths from each other, fail, and release them.
std::vector<std::string> generate_records(unsigned seed, int count) {
  std::mt19937 random(seed);
  auto pick = [&](const std::vector<std::string>& choices) { return choices[random() % choices.size()]; };
  std::vector<std::string> records;
  for (int i = 0; i < count; ++i) {
    std::string path = pick({"a", "a/x", "a/y", "b", "c"}), run = std::to_string(i);
    json entry = {{"step", pick({"one", "two", "three", "four"})},
                  {"state", pick({"running", "succeeded", "succeeded", "failed", "pending"})},
                  {"run", run},
                  {"job", run},
                  {"fingerprint", {{"the input i", run}}},
                  {"outputs", json::array({path})},
                  {"digests", {{path, run}}},
                  {"message", ""},
                  {"stale_reason", pick({"", "", "", "an input has changed"})},
                  {"origin", Origin::current},
                  {pick({"added", "reclaimed", "written"}), json::array({pick({"p", "q"})})}};
    if (random() % 6 == 0) entry = {{"released", path}};
    if (random() % 6 == 0) entry = {{"run", run}, {"success", true}};
    records.push_back(entry.dump());
  }
  return records;
}

History history_of(const std::vector<std::string>& records) {
  History history;
  for (const std::string& record : records) replay(history, record);
  return history;
}

json present_state(const History& history) {
  json state = {{"added", history.added}, {"written", history.written}};
  for (const auto& [name, record] : history.steps)
    state["steps"][name] = {record.job_name, record.stale_reason.empty()};
  for (const auto& [path, writer] : history.writers.entries()) state["writers"][path] = writer.step;
  return state;
}

TEST(JournalCompaction, KeepsTheStepsAndTheOwnersOfPaths) {
  int shortened = 0;
  for (unsigned seed = 0; seed < 60; ++seed) {
    std::vector<std::string> all = generate_records(seed, 150), compacted;
    for (std::size_t i = 0; i < all.size(); ++i) {
      compacted.push_back(all[i]);
      if (i % 50 == 49) compacted = essential_records(std::move(compacted), 0);
    }
    ASSERT_EQ(present_state(history_of(compacted)), present_state(history_of(all))) << "seed " << seed;
    shortened += essential_records(all, 0).size() < all.size() ? 1 : 0;
  }
  EXPECT_GE(shortened, 57);
}

TEST(JournalCompaction, KeepsOnlyTheLatestResultsAndReports) {
  std::vector<std::string> all = generate_records(1, 3000), compacted = essential_records(all, 3);
  History before = history_of(all), after = history_of(compacted);
  EXPECT_TRUE(is_due_for_compaction(before, all.size(), 3));
  EXPECT_FALSE(is_due_for_compaction(after, compacted.size(), 3));
  EXPECT_EQ(after.endings.size(), 10U);
  std::vector<int> versions;
  for (const auto& [path, digest] : before.good_outputs)
    if (path == "b") versions.push_back(std::stoi(digest));
  std::ranges::sort(versions, std::greater());
  for (int i = 0; i < 13; ++i) EXPECT_TRUE(after.good_outputs.contains({"b", std::to_string(versions[i])}));
  EXPECT_FALSE(after.good_outputs.contains({"b", std::to_string(versions.back())}));
}

}  // namespace
}  // namespace troupe::workflow
