#include "actors/sweep/trial/report_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cmath>

#include "actors/sweep/trial/bounded_log.h"
#include "actors/sweep/trial/command_line.h"
#include "troupe/errors.h"

namespace troupe::sweep {
namespace {

using testing::ElementsAre;

Plan plan(const std::string& more = "") {
  return read_plan(
      {"sweep.yaml",
       "program: train.py\nmethod: random\nmetric: {name: loss}\nparameters:\n  lr: {value: 0.1}\n"
       "  flag: {value: true}\n" +
           more,
       "/",
       {}});
}

// What is found, as "1: loss=0.5 acc=0.9".
std::vector<std::string> reports(const std::vector<std::string>& pieces, const std::string& results = "") {
  std::vector<std::string> out;
  Plan of = plan();
  ReportReader reader(of, [&](std::int64_t step, const Metrics& metrics) {
    std::string line = std::to_string(step) + ":";
    for (const auto& [name, value] : metrics) line += " " + name + "=" + show_number(value);
    out.push_back(line);
  });
  for (const std::string& piece : pieces) reader.output(piece);
  reader.results(results);
  reader.end();
  return out;
}

TEST(Reports, InLinesAsProgramsPrintThem) {
  EXPECT_THAT(reports({"epoch 1 loss=0.5, acc=0.9\n", "loss = 0.25\n"}),
              ElementsAre("1: loss=0.5 acc=0.9", "2: loss=0.25"));
  EXPECT_THAT(reports({"loss: 0.25 - accuracy: 0.5\n"}), ElementsAre("1: loss=0.25"));
  EXPECT_THAT(reports({"started at 10:30, lr=0.1, val_loss=3\n", "loss=nan\n"}),
              ElementsAre("1: val_loss=3 loss=nan"));
  EXPECT_THAT(reports({"lo", "ss=1", "e-3"}), ElementsAre("1: loss=0.001"));
  EXPECT_THAT(reports({"loss=fine\nmyloss=3\n"}), ElementsAre("0: myloss=3"));
}

TEST(Reports, InTheLogsOfWellKnownLibraries) {
  EXPECT_THAT(reports({"{'loss': 0.5, 'epoch': 1.0}\n"}), ElementsAre("1: loss=0.5"));
  EXPECT_THAT(reports({"{\"loss\": 0.25, \"epoch\": 2}\n"}), ElementsAre("2: loss=0.25"));
  EXPECT_THAT(reports({"Train Epoch: 1 [0/60000 (0%)]\tLoss: 2.25\n"}), ElementsAre("1: loss=2.25"));
  EXPECT_THAT(reports({"Average loss: 0.5, Accuracy: 9913/10000 (99%)\n"}), ElementsAre("1: loss=0.5"));
  EXPECT_THAT(reports({"loss: 9913/10000\n"}), ElementsAre("1: loss=0.9913"));
  EXPECT_THAT(reports({"loss: tensor(0.5)\n", "\x1b[31mloss\x1b[0m: 0.25\n"}),
              ElementsAre("1: loss=0.5", "2: loss=0.25"));
  EXPECT_THAT(reports({"train loss: 0.5, val loss: 0.1\nbest loss: 0.01\n"}), ElementsAre("1: loss=0.5"));
  EXPECT_THAT(reports({"Namespace(loss=0.001, n=3)\n"}), ElementsAre());
}

TEST(Reports, StepsCountFromOne) {
  EXPECT_THAT(reports({"epoch=0 loss=3\nepoch=1 loss=2\nepoch=5 loss=1\n"}),
              ElementsAre("1: loss=3", "2: loss=2", "6: loss=1"));
  EXPECT_THAT(reports({"epoch: 3\nacc=1\nloss=3\n", "epoch=3 loss=2\n"}),
              ElementsAre("3: acc=1 loss=3", "4: loss=2"));
}

TEST(Reports, ABarOfProgressIsOneLine) {
  EXPECT_THAT(reports({"10% loss=9\r50% loss=8\r100% loss=7\r\n"}), ElementsAre("1: loss=7"));
}

TEST(Reports, AsJson) {
  EXPECT_THAT(reports({"[tune-metric]: {\"loss\": 0.5, \"epoch\": 2}\n"}), ElementsAre("2: loss=0.5"));
  EXPECT_THAT(reports({}, "{\"loss\": 0.5, \"good\": true, \"_step\": 1}\nno json\n{\"loss\": \"nan\"}"),
              ElementsAre("1: good=1 loss=0.5", "2: loss=nan"));
}

TEST(Command, EachFormOfArguments) {
  auto command = [](const std::string& form) {
    Plan of = plan("command: [\"${program}\", \"" + form + "\"]\n");
    return command_line(of, of.space.values({}), "/p.json");
  };
  EXPECT_THAT(command("${args}"), ElementsAre("train.py", "--lr=0.1", "--flag=True"));
  EXPECT_THAT(command("${args_no_hyphens}"), ElementsAre("train.py", "lr=0.1", "flag=True"));
  EXPECT_THAT(command("${args_no_equals}"), ElementsAre("train.py", "--lr", "0.1", "--flag", "True"));
  EXPECT_THAT(command("${args_no_boolean_flags}"), ElementsAre("train.py", "--lr=0.1", "--flag"));
  EXPECT_THAT(command("${args_json}"), ElementsAre("train.py", "{\"lr\":0.1,\"flag\":true}"));
  EXPECT_THAT(command("--config=${args_json_file}"), ElementsAre("train.py", "--config=/p.json"));
  EXPECT_THROW(command("${argz}"), InvalidArgument);
}

TEST(TrialLog, KeepsItsBeginningAndItsEnd) {
  std::string path = testing::TempDir() + "/log-" + std::to_string(::getpid()), line(1023, 'x');
  std::remove(path.c_str());
  BoundedLog log(path);
  for (int i = 0; i < 20'000; ++i) log.write(std::to_string(i % 10) + line.substr(1) + "\n");
  log.write("the last\n");
  EXPECT_EQ(log.last_lines(1), "the last");
  log.close();
  std::ifstream in(path);
  std::string text((std::istreambuf_iterator<char>(in)), {});
  EXPECT_LE(text.size(), BoundedLog::kBeginning + 2 * BoundedLog::kEnd + 100);
  EXPECT_EQ(text.substr(text.size() - 9), "the last\n");
  EXPECT_NE(text.find("bytes omitted"), text.npos);
}

}  // namespace
}  // namespace troupe::sweep
