#include "actors/sweep/metrics/report_reader.h"
#include "actors/support/tensorboard/events.h"

#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cmath>
#include <filesystem>
#include <fstream>

#include "actors/sweep/metrics/event_files.h"
#include "troupe/errors.h"

namespace troupe::sweep {
namespace {

using testing::ElementsAre;

Plan reader_plan(const std::string& more = "") {
  return read_plan(
      {"sweep.yaml",
       "program: train.py\nmethod: random\nmetric: {name: loss}\nparameters:\n  lr: {value: 0.1}\n"
       "  flag: {value: true}\n" +
           more,
       "/",
       {}});
}

// Returns the reports in the form "1: loss=0.5 acc=0.9".
std::vector<std::string> reports(const std::vector<std::string>& pieces, const std::string& results = "",
                                 const std::string& more = "", const Attempt& attempt = {}) {
  std::vector<std::string> out;
  Plan of = reader_plan(more);
  auto on_report = [&](const Report& report) {
    std::string line = std::to_string(report.step) + ":";
    for (const auto& [name, value] : report.metrics) line += " " + name + "=" + show_number(value);
    out.push_back(line);
  };
  ReportReader reader(of, attempt, {on_report});
  for (const std::string& piece : pieces) reader.output(piece);
  reader.results(results);
  reader.end(true);
  return out;
}

TEST(ReportReader, ReadsPrintedLines) {
  EXPECT_THAT(reports({"epoch 1 loss=0.5, acc=0.9\n", "loss = 0.25\n"}),
              ElementsAre("1: loss=0.5 acc=0.9", "2: loss=0.25"));
  EXPECT_THAT(reports({"loss: 0.25 - accuracy: 0.5\n"}), ElementsAre("1: loss=0.25 accuracy=0.5"));
  EXPECT_THAT(reports({"[3]\tloss:0.25\tvalidation_0-auc:0.5, val acc: 0.7\nparameters: 100\n"}),
              ElementsAre("1: loss=0.25 validation_0-auc=0.5 val acc=0.7"));
  EXPECT_THAT(reports({"started at 10:30, lr=0.1, val_loss=3\n", "loss=nan\n"}),
              ElementsAre("1: val_loss=3 loss=nan"));
  EXPECT_THAT(reports({"lo", "ss=1", "e-3"}), ElementsAre("1: loss=0.001"));
  EXPECT_THAT(reports({"loss=fine\nmyloss=3\n"}), ElementsAre("0: myloss=3"));
}

TEST(ReportReader, ReadsTheLogsOfWellKnownLibraries) {
  EXPECT_THAT(reports({"{'loss': 0.5, 'epoch': 1.0}\n"}), ElementsAre("1: loss=0.5"));
  EXPECT_THAT(reports({"{\"loss\": 0.25, \"epoch\": 2}\n"}), ElementsAre("2: loss=0.25"));
  EXPECT_THAT(reports({"Train Epoch: 1 [0/60000 (0%)]\tLoss: 2.25\n"}), ElementsAre("1: loss=2.25"));
  EXPECT_THAT(reports({"Average loss: 0.5, Accuracy: 9913/10000 (99%)\n"}),
              ElementsAre("1: loss=0.5 Accuracy=0.9913"));
  EXPECT_THAT(reports({"loss: 9913/10000\n"}), ElementsAre("1: loss=0.9913"));
  EXPECT_THAT(reports({"loss: tensor(0.5)\n", "\x1b[31mloss\x1b[0m: 0.25\n"}),
              ElementsAre("1: loss=0.5", "2: loss=0.25"));
  EXPECT_THAT(reports({"train loss: 0.5, val loss: 0.1\nbest loss: 0.01\n"}), ElementsAre("1: loss=0.5"));
  EXPECT_THAT(reports({"Namespace(loss=0.001, n=3)\n"}), ElementsAre());
}

TEST(ReportReader, StepsCountFromOne) {
  EXPECT_THAT(reports({"epoch=0 loss=3\nepoch=1 loss=2\nepoch=5 loss=1\n"}),
              ElementsAre("1: loss=3", "2: loss=2", "6: loss=1"));
  EXPECT_THAT(reports({"epoch: 3\nacc=1\nloss=3\n", "epoch=3 loss=2\n"}),
              ElementsAre("1: acc=1 loss=3", "3: loss=2"));
}

TEST(ReportReader, AProgressBarIsOneLine) {
  EXPECT_THAT(reports({"10% loss=9\r50% loss=8\r100% loss=7\r\n"}), ElementsAre("1: loss=7"));
}

TEST(ReportReader, ReadsJson) {
  EXPECT_THAT(reports({"[tune-metric]: {\"loss\": 0.5, \"epoch\": 2}\n"}), ElementsAre("2: loss=0.5"));
  EXPECT_THAT(reports({}, "{\"loss\": 0.5, \"good\": true, \"_step\": 1}\nno json\n{\"loss\": \"nan\"}"),
              ElementsAre("1: loss=0.5 good=1", "2: loss=nan"));
}

TEST(ReportReader, OtherNumbersAreNotTheMetric) {
  for (const char* line :
       {"best loss=0", "Config(loss=0.0, lr=1)", "Arguments(\nloss=0.0,\n)", "train.py --loss=0",
        "config: {'loss': 0}", "loss: 0,25", "loss 3 times", "loss: 10:30"})
    EXPECT_THAT(reports({line + std::string("\nloss=0.5\n")}), ElementsAre("1: loss=0.5")) << line;
}

TEST(ReportReader, ReadsOtherNumberFormats) {
  for (const char* line : {"epoch 1 loss 1234.5", "loss:\t1234.5", "loss: 1,234.5", "loss=np.float64(1234.5)",
                           "{'loss': '1234.5'}", "Loss = 1.2345e3."})
    EXPECT_THAT(reports({line}), ElementsAre("1: loss=1234.5")) << line;
  EXPECT_THAT(reports({"loss=1e999\nloss=1e-999"}), ElementsAre("1: loss=inf", "2: loss=0"));
  EXPECT_THAT(reports({R"({"eval": {"loss": 2}})"}), ElementsAre("1: eval.loss=2 loss=2"));
  EXPECT_THAT(reports({}, R"({"loss": NaN, "note": "NaN \" Infinity x", "x": -Infinity})"),
              ElementsAre(testing::HasSubstr("loss=nan")));
}

TEST(ReportReader, OtherNumbersAreNotTheStep) {
  EXPECT_THAT(reports({"epoch: 10\nloss=3\nloss=2\n"}), ElementsAre("1: loss=3", "2: loss=2"));
  EXPECT_THAT(reports({"step=100\nloss=3\nstep=200\nloss=2\n"}), ElementsAre("1: loss=3", "200: loss=2"));
  EXPECT_THAT(reports({"epoch=1 step=500 loss=3\n"}), ElementsAre("1: loss=3"));
  EXPECT_THAT(reports({"step=50 loss=3\n"}, "", "  step: [50]\n"), ElementsAre("1: loss=3"));
  EXPECT_THAT(reports({"step=500 loss=3\n"}, "", "troupe: {stopping: {type: asha, max: 9}}"),
              ElementsAre("1: loss=3"));
  EXPECT_THAT(reports({"step=500 loss=3\n"}, "", "early_terminate: {type: hyperband, min_iter: 3}"),
              ElementsAre("1: loss=3"));
  std::string call = R"json({"loss": 3, "_step": 50, "_source": "wandb.log()"})json";
  EXPECT_THAT(reports({}, call), ElementsAre("1: loss=3"));
  EXPECT_THAT(reports({}, call, "troupe: {step_key: _step}"), ElementsAre("50: loss=3"));
}

TEST(ReportReader, AProgressBarGivesOneReportPerEpoch) {
  EXPECT_THAT(
      reports({"\rEpoch 0: 100%|#| 4/4 [loss=9]\n\rValidation: 50%|#|\x1b[A\rEpoch 0: 100%|#| 4/4 [loss=8]",
               "\rEpoch 1: 0%| | 0/4 [loss=8]\rEpoch 1: 100%|#| 4/4 [loss=7]\n"}),
      ElementsAre("1: loss=8", "2: loss=7"));
  EXPECT_THAT(
      reports({"\rEpochs: 0%| | 0/2 [loss=9]\rEpochs: 50%|#| 1/2 [loss=9]\rEpochs: 50%|#| 1/2 [loss=8]",
               "\rEpochs: 100%|#| 2/2 [loss=8]\n"}),
      ElementsAre("1: loss=9", "2: loss=8"));
  EXPECT_THAT(reports({"epoch=1 loss=3\r", "\nepoch=2 loss=2\r\n"}), ElementsAre("1: loss=3", "2: loss=2"));
}

TEST(ReportReader, LinesOfTheSameEpochShareItsStep) {
  EXPECT_THAT(reports({"epoch=1 loss=5\nepoch=1 loss=4\nepoch=2 loss=3\nepoch=1 loss=2\nepoch=3 loss=1"}),
              ElementsAre("1: loss=5", "1: loss=4", "2: loss=3", "2: loss=2", "3: loss=1"));
  EXPECT_THAT(reports({"{'loss': 2, 'epoch': 0.5}\n{'loss': 1, 'epoch': 1.0}"}),
              ElementsAre("1: loss=2", "2: loss=1"));
}

TEST(ReportReader, ReadsLinesPrintedBesideAProgressBar) {
  EXPECT_THAT(reports({"\r 0%| | 0/2 [00:00<?, ?it/s]epoch=1 loss=2\nepoch=2 loss=1\n"}),
              ElementsAre("1: loss=2", "2: loss=1"));
}

TEST(ReportReader, PrintedValuesDoNotReplaceTheLoggedOnesOfOtherTrials) {
  EXPECT_THAT(reports({"loss=0.01"}, "", "", {.usual_source = Source::logged}), ElementsAre());
  EXPECT_THAT(reports({"Train loss: 0.5"}, "", "", {.usual_source = Source::printed}),
              ElementsAre("1: loss=0.5"));
}

TEST(ReportReader, ValidationEventsOutrankTrainingEvents) {
  Plan of = reader_plan();
  std::vector<double> found;
  ReportReader reader(of, {.usual_source = Source::tensorboard},
                      {[&](const Report& report) { found.push_back(report.metrics.back().second); }});
  for (int epoch = 0; epoch < 2; ++epoch) {
    reader.tensorboard_scalar("train", "loss", 0.1, epoch);
    reader.tensorboard_scalar("validation", "loss", 0.5, epoch);
  }
  reader.end(true);
  EXPECT_THAT(found, ElementsAre(0.5, 0.5));
}

TEST(ReportReader, TestLinesOutrankTrainingLines) {
  Attempt later{.usual_source = Source::printed};
  for (const char* output :
       {"Train Epoch: 1 [0/60 (0%)]\tLoss: 0.1\nTest set: Average loss: 0.5, Accuracy: 9/10",
        "[train] epoch 1 loss: 0.1\n[valid] epoch 1 loss: 0.5", "training's loss: 0.1\tvalid_1's loss: 0.5"})
    EXPECT_THAT(reports({output}, "", "", later), ElementsAre(testing::StartsWith("1: loss=0.5"))) << output;
  EXPECT_THAT(reports({"Epoch [1/3], Step [100/400], Loss: 2\nEpoch [1/3], Step [200/400], Loss: 1"}),
              ElementsAre("1: loss=2", "1: loss=1"));
}

TEST(ReportReader, DifferentKindsOfLinesGetAWarning) {
  Plan of = reader_plan();
  std::vector<std::string> notices;
  ReportReader reader(of, {},
                      {[](const Report&) {}, [&](const std::string& text) { notices.push_back(text); }});
  reader.output("batch 1 loss=0.1\nbatch 2 loss=0.2\naverage loss=0.5\n");
  reader.end(true);
  EXPECT_THAT(notices, ElementsAre(testing::AllOf(
                           testing::HasSubstr("0.1 from the output line \"batch 1 loss=0.1\""),
                           testing::EndsWith("0.5 from the output line \"average loss=0.5\""))));
}

std::string notices_of(const std::string& metric, const std::string& output,
                       const std::string& results = "") {
  Plan of = reader_plan();
  of.metric.name = metric;
  std::string notices;
  ReportReader reader(of, {}, {[](const Report&) {}, [&](const std::string& text) { notices += text; }});
  reader.output(output);
  reader.results(results);
  reader.end(true);
  return notices;
}

TEST(ReportReader, TwoValuesUnderOneHeadingGetAWarning) {
  EXPECT_THAT(notices_of("loss", "Epoch 1\nTrain:\nloss: 0.1\nValidation:\nloss: 0.7\n"),
              testing::AllOf(testing::HasSubstr("0.1 from"), testing::HasSubstr("0.7 from")));
  EXPECT_EQ(notices_of("loss", "Epoch 1\nloss: 0.7\nEpoch 2\nloss: 0.1\n"), "");
}

TEST(ReportReader, TheSameValueWithFewerDigitsIsNoRival) {
  EXPECT_EQ(notices_of("loss", "{'loss': '0.693', 'epoch': '1'}\nfinal loss: 0.69304\n"), "");
  EXPECT_NE(notices_of("loss", "{'loss': '0.693', 'epoch': '1'}\nfinal loss: 0.6936\n"), "");
}

TEST(ReportReader, AReturnedValueCountsOnlyWithoutAnotherSource) {
  std::string returned = R"({"loss": 0.5, "_source": "the return value", "_returned": ""})";
  EXPECT_THAT(reports({"training\n"}, returned), ElementsAre("1: loss=0.5"));
  EXPECT_THAT(reports({"loss=0.1\n"}, returned), ElementsAre("1: loss=0.1"));
  EXPECT_THAT(notices_of("loss", "loss=0.1\n", returned),
              testing::HasSubstr("0.5 (ignored) from the return"));
  EXPECT_THAT(notices_of("loss", "epoch 1 train loss: 0.1\n", returned),
              testing::HasSubstr("name the metric return_value"));
  EXPECT_EQ(notices_of("loss", "loss=0.1\nloss=0.5\n", returned), "");
}

TEST(ReportReader, SummariesOfSeveralRunsGetAWarning) {
  std::string init = "{\"_logger\": \"wandb\"}\n";
  std::string first = "{\"loss\": 0.1, \"_source\": \"wandb.summary at a.py:1\"}\n";
  std::string second = "{\"loss\": 0.7, \"_source\": \"wandb.summary at a.py:1\"}\n";
  EXPECT_THAT(
      notices_of("loss", "", init + first + init + second),
      testing::AllOf(testing::HasSubstr("0.1 from wandb.summary at a.py:1 in an earlier run (ignored)"),
                     testing::HasSubstr("0.7 from")));
  EXPECT_EQ(notices_of("loss", "", init + first + second), "");
}

TEST(ReportReader, AnUnusualNameHasQualifiersAndRivals) {
  Plan of = reader_plan();
  for (const char* name : {"mAP(B)", "top 1 score"}) {
    of.metric.name = name;
    for (const std::string& line :
         {fmt::format("mean {0}: 0.90, std {0}: 0.01", name), fmt::format("val {}: 0.9", name)})
      EXPECT_EQ(read_text(of, line).metrics, (Metrics{{name, 0.9}})) << line;
    for (const char* separator : {", ", "\n"})
      EXPECT_THAT(notices_of(name, fmt::format("small {0}: 0.1{1}large {0}: 0.7", name, separator)),
                  testing::AllOf(testing::HasSubstr("  0.1 "), testing::HasSubstr("0.7 from")));
    EXPECT_EQ(notices_of(name, fmt::format("epoch 1 {0}: 0.7\nepoch 2 {0}: 0.1", name)), "");
  }
}

TEST(ReportReader, AWholeNumberIsAValueUnlessItIsProse) {
  for (const char* line : {"loss 1", "loss 1%", "epoch 1 loss 1 so far", "loss 1 lr 0.1", "loss 1, done"})
    EXPECT_THAT(reports({line}), ElementsAre("1: loss=1")) << line;
  EXPECT_THAT(reports({"loss 0.5 on the test set\nloss 0 on the test set"}),
              ElementsAre("1: loss=0.5", "2: loss=0"));
}

TEST(ReportReader, SummariesOutrankBatchesAndDeviations) {
  EXPECT_EQ(reports({"Epoch: [0][ 1/50]\tLoss 0.1 (0.2)\nTest: [ 0/9]\tLoss 0.2\n * Loss 0.5"}, "", "",
                    {.usual_source = Source::loose}),
            std::vector<std::string>{"1: loss=0.5"});
  EXPECT_THAT(reports({"mean loss: 0.9, std loss: 0.01"}), ElementsAre("1: loss=0.9"));
}

TEST(ReportReader, ReadsTablesAndThePhaseOfALine) {
  Plan of = reader_plan();
  of.metric.name = "val Acc";
  EXPECT_EQ(read_text(of, "val Loss: 0.5 Acc: 0.70").metrics, (Metrics{{"val Acc", 0.7}, {"val Loss", 0.5}}));
  EXPECT_EQ(read_text(of, "train Loss: 0.5 Acc: 0.70").source, Source::none);
  for (const char* name : {"ep_rew_mean", "rollout/ep_rew_mean"}) {
    of.metric.name = name;
    std::string section;
    (void)text_of_table_row(of, "| rollout/        |      |", section);
    EXPECT_EQ(read_text(of, text_of_table_row(of, "|    ep_rew_mean  | 21   |", section)).metrics,
              (Metrics{{name, 21}}));
  }
}

TEST(ReportReader, ASummaryCountsOnlyWithItsFinalValue) {
  auto row = [](const char* value, const char* call) {
    return std::string("{\"loss\": ") + value + ", \"_source\": \"wandb." + call + " at a.py:1\"}\n";
  };
  EXPECT_THAT(reports({}, row("0", "summary") + row("0.5", "log()")), ElementsAre("1: loss=0.5"));
  EXPECT_THAT(reports({}, row("0", "summary") + row("0.4", "summary")), ElementsAre("1: loss=0.4"));
}

TEST(ReportReader, ReadsAMetricWithAnUnusualName) {
  Plan of = reader_plan();
  of.metric.name = "valid_1's l2";
  EXPECT_EQ(read_text(of, "[1]\ttraining's l2: 0.4\tvalid_1's l2: 0.5").metrics,
            (Metrics{{"valid_1's l2", 0.5}}));
}

TEST(ReportReader, AppliesAUsersPattern) {
  EXPECT_THAT(reports({"loss=1\nround 4 scored 0.5\n"}, "",
                      R"(troupe: {metric_pattern: 'round (?<step>\d+) scored (\S+)'})"),
              ElementsAre("4: loss=0.5"));
  EXPECT_THROW(MetricPattern("no group"), InvalidArgument);
  EXPECT_THROW(MetricPattern("(unclosed"), InvalidArgument);
}

TEST(ReportReader, PrintedValuesWaitForAnAnnouncedLogger) {
  Plan of = reader_plan();
  for (bool logs : {true, false}) {
    std::vector<Report> found;
    ReportReader reader(of, {}, {[&](Report report) { found.push_back(std::move(report)); }});
    reader.results("{\"_logger\": \"wandb\"}\n");
    reader.output("loss=9\n");
    EXPECT_TRUE(found.empty());
    if (logs) reader.results("{\"loss\": 1, \"_source\": \"wandb.log() at a.py:3\"}\n");
    reader.end(true);
    ASSERT_EQ(found.size(), 1U);
    EXPECT_EQ(found[0].origin, logs ? "wandb.log() at a.py:3" : "the output line \"loss=9\"");
  }
}

TEST(ReportReader, ThinningKeepsTheBestAndTheLast) {
  std::string output;
  for (int step = 1; step <= 1234; ++step) output += step == 1111 ? "loss=1\n" : "loss=2\n";
  std::vector<std::string> found = reports({output});
  found.erase(found.begin(), found.begin() + 1000);
  EXPECT_THAT(found, ElementsAre("1100: loss=2", "1111: loss=1", "1200: loss=2", "1234: loss=2"));
}

TEST(ReportReader, ALaterAttemptContinuesOrStartsOver) {
  Attempt paused{.progress = {{3, 2}, {3, 2}, true}, .has_files = true};
  EXPECT_THAT(reports({"epoch=3 loss=1"}, "", "", paused), ElementsAre("4: loss=1"));
  EXPECT_THAT(reports({"epoch=0 loss=1"}, "", "", paused), ElementsAre("1: loss=1"));

  paused.until = 6;
  EXPECT_THAT(reports({"loss=3\nloss=2\nloss=1"}, "", "", paused),
              ElementsAre("4: loss=3", "5: loss=2", "6: loss=1"));
  EXPECT_EQ(reports({"loss=4\nloss=3\nloss=2\nloss=1"}, "", "", paused).back(), "4: loss=1");
  paused.has_files = false;
  EXPECT_THAT(reports({"loss=1"}, "", "", paused), ElementsAre("1: loss=1"));
}

TEST(EventFiles, OnlyNewAndCompleteRecordsAreRead) {
  std::string directory = testing::TempDir() + "/events-" + std::to_string(::getpid());
  std::filesystem::create_directories(directory + "/logs");
  std::ofstream file(directory + "/logs/events.out.tfevents.1", std::ios::binary);
  file << tensorboard::scalar_event(0, 1, "earlier", 9) << std::flush;
  EventFiles files;
  files.watch(directory, true);
  std::string record = tensorboard::scalar_event(0, 300, "val/loss", 0.5F);
  std::string found;
  for (const std::string& piece : {record.substr(0, 20), record.substr(20)}) {
    EXPECT_EQ(found, "");
    file << piece << std::flush;
    files.read([&](const std::string& run, const std::string& tag, double value, std::int64_t step) {
      found += fmt::format("{} {}={}@{}", run, tag, value, step);
    });
  }
  EXPECT_EQ(found, "logs val/loss=0.5@300");
  std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace troupe::sweep
