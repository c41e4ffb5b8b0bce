// The command and the log of a trial.
#include "actors/sweep/trial/command_line.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "actors/sweep/trial/bounded_log.h"
#include "troupe/errors.h"

namespace troupe::sweep {
namespace {

using testing::ElementsAre;

TEST(TrialCommand, SupportsEachArgumentStyle) {
  auto command = [](const std::string& form) {
    std::string file =
        "{program: train.py, method: grid, parameters: {lr: 0.1, flag: true}, command: ['${program}', '";
    Plan of = read_plan({"sweep.yaml", file + form + "']}", "/", {}});
    return command_line(of, {of.space.values({}), "/p.json", "7", "/files", "20000"});
  };
  EXPECT_THAT(command("${args}"), ElementsAre("train.py", "--lr=0.1", "--flag=True"));
  EXPECT_THAT(command("${args_no_hyphens}"), ElementsAre("train.py", "lr=0.1", "flag=True"));
  EXPECT_THAT(command("${args_no_equals}"), ElementsAre("train.py", "--lr", "0.1", "--flag", "True"));
  EXPECT_THAT(command("${args_no_boolean_flags}"), ElementsAre("train.py", "--lr=0.1", "--flag"));
  EXPECT_THAT(command("${args_json}"), ElementsAre("train.py", "{\"lr\":0.1,\"flag\":true}"));
  EXPECT_THAT(command("--config=${args_json_file}"), ElementsAre("train.py", "--config=/p.json"));
  EXPECT_THAT(command("${args_append_hydra}"), ElementsAre("train.py", "+lr=0.1", "+flag=True"));
  EXPECT_THAT(command("${args_override_hydra}"), ElementsAre("train.py", "++lr=0.1", "++flag=True"));
  EXPECT_THAT(command("${trial}:${trial_dir}:${port}"), ElementsAre("train.py", "7:/files:20000"));
  EXPECT_THAT(command("dir=${now:%H}/${seed}"), ElementsAre("train.py", "dir=${now:%H}/${seed}"));
  EXPECT_THROW(command("${argz}"), InvalidArgument);
  EXPECT_THROW(command("run ${args}"), InvalidArgument);
}

// The expected strings are those of Python's str().
TEST(TrialCommand, FloatsAreFormattedAsInPython) {
  for (auto [value, text] : {std::pair(1.0, "1.0"), std::pair(1e5, "100000.0"), std::pair(1e-4, "0.0001"),
                             std::pair(1e-5, "1e-05"), std::pair(1e16, "1e+16"), std::pair(-0.0, "-0.0")})
    EXPECT_EQ(format_value(value), text);
}

TEST(TrialCommand, ListsAreFormattedAsInPython) {
  EXPECT_EQ(format_as_python(JsonText{R"([true,null,1.0,1e-5,"it's","a\\\n",{"b":[]}])"}),
            R"([True, None, 1.0, 1e-05, "it's", 'a\\\n', {'b': []}])");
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
