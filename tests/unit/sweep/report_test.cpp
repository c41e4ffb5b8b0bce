#include "actors/sweep/report/report.h"
#include "actors/support/tensorboard/events.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

#include "actors/sweep/storage/directory.h"

namespace troupe::sweep {
namespace {

// 60 trials, whose loss depends on x, and a little on y.
void run_reported_sweep(SweepState& state) {
  for (std::uint32_t i = 1; i <= 60; ++i) {
    auto record = state.next();
    state.apply(*record);
    state.judge(i, record->attempt, {1, {{"loss", record->at[0] + record->at[1] / 10}}}, 0);
  }
}

TEST(Report, RanksParametersByImportance) {
  Plan plan =
      read_plan({"s",
                 "program: a\nmethod: random\nmetric: {name: loss}\nparameters:\n  x: {min: 0.0, max: 1.0}\n"
                 "  y: {min: 0.0, max: 1.0}\n  z: {values: [a, b, c]}\n",
                 "/",
                 {}});
  SweepState state(plan);
  run_reported_sweep(state);
  auto parts = importance(plan, state);
  ASSERT_EQ(parts.size(), 3U);
  EXPECT_GT(parts[0], 0.9);
  EXPECT_LT(parts[1], 0.2);
  EXPECT_LT(parts[2], 0.2);
}

TEST(Report, EscapesUserText) {
  std::string directory = testing::TempDir() + "/report-" + std::to_string(::getpid());
  std::filesystem::remove_all(directory);
  begin_sweep(
      directory,
      {"s", "name: '</script><b>%DATA%'\nprogram: a\nmethod: random\nparameters: {x: [1, 2]}\n", "/", {}});
  std::string page = report_page(directory);
  EXPECT_EQ(page.find("</script><b>"), page.npos);
  EXPECT_NE(page.find("\\u003c/script>\\u003cb>%DATA%"), page.npos);
}

// The value 0.5 of "loss" at step 3, as TensorFlow writes it.
TEST(TensorBoard, RecordsMatchTensorFlow) {
  EXPECT_EQ(tensorboard::crc32c("123456789"), 0xe3069283);
  std::string record = tensorboard::scalar_event(0, 3, "loss", 0.5F);
  ASSERT_EQ(record.size(), 8 + 4 + 26 + 4U);
  EXPECT_EQ(record.substr(12, 26),
            std::string("\x09\0\0\0\0\0\0\0\0\x10\x03\x2a\x0d\x0a\x0b\x0a\x04loss\x15\0\0\0\x3f", 26));
}

}  // namespace
}  // namespace troupe::sweep
