#include "actors/train/report/metrics_log.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

namespace troupe::train {
namespace {

class MetricsLogTest : public testing::Test {
 protected:
  MetricsLogTest() {
    settings_.log_dir = directory_;
    std::filesystem::create_directories(directory_);
  }
  ~MetricsLogTest() override { std::filesystem::remove_all(directory_); }

  static void add_steps(MetricsLog& log, std::uint64_t first, std::uint64_t last) {
    for (std::uint64_t step = first; step <= last; ++step)
      log.add_steps({{step, 0.5, 0.1, 1, 8, 8, 1, {}}}, 0);
  }
  // Returns the step of each line. That of an evaluation is followed by "e".
  std::string logged() const {
    std::ifstream in(path_);
    std::string steps;
    for (std::string text; std::getline(in, text);) {
      auto line = MetricsFile::Line::parse(text);
      steps += (steps.empty() ? "" : " ") + line["step"].dump() + (line.contains("eval/loss") ? "e" : "");
    }
    return steps;
  }

  std::string directory_ = testing::TempDir() + "troupe-metrics-" + std::to_string(::getpid());
  std::string path_ = directory_ + "/metrics.jsonl";
  Settings settings_;
};

TEST_F(MetricsLogTest, ARollbackLeavesEachStepAndEvaluationOnce) {
  MetricsLog log(settings_);
  add_steps(log, 1, 2);
  log.add_evaluation(2, {{"loss", 1}});
  add_steps(log, 3, 4);
  log.continue_after(2);
  EXPECT_EQ(logged(), "1 2 2e");
  log.add_evaluation(2, {{"loss", 1}});
  add_steps(log, 3, 3);
  EXPECT_EQ(logged(), "1 2 2e 3");
}

TEST_F(MetricsLogTest, AResumeRemovesLaterStepsAndAnIncompleteLine) {
  std::ofstream(path_) << "{\"step\": 1, \"train/loss\": null}\n{\"step\": 2, \"" << std::string(5000, 'x')
                       << "\": 1}\n{\"step\": 3, \"tr";
  MetricsLog log(settings_);
  log.continue_after(1);
  add_steps(log, 2, 2);
  EXPECT_EQ(logged(), "1 2");
}

TEST_F(MetricsLogTest, TheLinesOfAnEarlierTrainingStay) {
  std::ofstream(path_) << "{\"step\": 8}\n{\"step\": 9}\n";
  MetricsLog log(settings_);
  log.start_new_run();
  log.continue_after(0);
  add_steps(log, 1, 2);
  EXPECT_EQ(logged(), "8 9 1 2");
  MetricsLog(settings_).continue_after(0);
  EXPECT_EQ(logged(), "8 9");
}

TEST_F(MetricsLogTest, TruncationReturnsTheLinesOfItsStep) {
  MetricsFile file(directory_);
  for (std::uint64_t step : {1, 2, 3}) file.append({{"step", step}, {"loss", 10 * step}});
  std::vector<MetricsFile::Line> removed = file.truncate(2);
  ASSERT_EQ(removed.size(), 1);
  EXPECT_EQ(removed[0]["loss"], 20);
  EXPECT_EQ(logged(), "1");
}

}  // namespace
}  // namespace troupe::train
