#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "core/control/loop.h"
#include "runtime/agent/line_reader.h"
#include "runtime/agent/log_file.h"
#include "runtime/agent/machine.h"

namespace troupe {
namespace {

using namespace std::chrono_literals;

class LogFileTest : public ::testing::Test {
 protected:
  LogFileTest() {
    std::string name = ::testing::TempDir() + "troupe_log_XXXXXX";
    folder_ = ::mkdtemp(name.data());
    path_ = folder_ + "/job-1.log";
  }
  ~LogFileTest() override { std::filesystem::remove_all(folder_); }
  std::string folder_, path_;
};

TEST_F(LogFileTest, RotatesAndStaysBounded) {
  LogFile file(path_, 1000, 3);
  for (int i = 0; i < 1000; ++i) {
    file.append("7 w: ", "line " + std::to_string(i));
    if (i % 7 == 0) file.flush();
  }
  file.flush();
  std::size_t total = 0, files = 0;
  for (const auto& entry : std::filesystem::directory_iterator(folder_)) {
    EXPECT_LE(entry.file_size(), 1000u) << entry.path();
    std::ifstream in(entry.path());
    for (std::string line; std::getline(in, line);) EXPECT_EQ(line.rfind("7 w: line ", 0), 0u);
    total += entry.file_size();
    ++files;
  }
  EXPECT_EQ(files, 3u);
  EXPECT_GT(total, 2000u);
  EXPECT_EQ(file.tail("", 2), "7 w: line 998\n7 w: line 999\n");
  std::string all = file.tail("", 100'000);
  EXPECT_EQ(all.size(), total);
}

TEST_F(LogFileTest, TailOfOneProcess) {
  LogFile file(path_);
  for (int i = 0; i < 10; ++i) {
    file.append("7 a: ", std::to_string(i));
    file.append("77 b: ", std::to_string(i));
  }
  EXPECT_EQ(file.tail("7 ", 3), "7 a: 7\n7 a: 8\n7 a: 9\n");
  EXPECT_EQ(file.tail("8 ", 3), "");
  EXPECT_EQ(LogFile(folder_ + "/none").tail("", 5), "");
}

TEST_F(LogFileTest, ContinuesAfterARestartAndSurvivesALineLongerThanTheFile) {
  {
    LogFile(path_, 100, 2).append("p ", "first");
  }
  LogFile file(path_, 100, 2);
  file.append("p ", std::string(500, 'x'));
  file.append("p ", "last");
  EXPECT_EQ(file.tail("", 1), "p last\n");
}

TEST_F(LogFileTest, AFullDiskLosesLinesOnly) {
  if (::access("/dev/full", W_OK) != 0) GTEST_SKIP();
  ::symlink("/dev/full", path_.c_str());
  LogFile file(path_);
  for (int i = 0; i < 100; ++i) {
    file.append("p ", "x");
    file.flush();
  }
}

class LineReaderTest : public ::testing::Test {
 protected:
  LineReaderTest() {
    int fds[2];
    if (::pipe2(fds, O_CLOEXEC) != 0) std::abort();
    pipe.reset(fds[1]);
    auto paf = kj::newPromiseAndFulfiller<void>();
    ended = kj::mv(paf.fulfiller);
    end = kj::mv(paf.promise);
    reader = std::make_unique<LineReader>(
        loop.io(), UniqueFd(fds[0]),
        [this](std::string_view line, bool finished) { (finished ? lines : unfinished).emplace_back(line); },
        [this] { ended->fulfill(); });
  }
  ~LineReaderTest() noexcept override {}
  void write(const std::string& text) {
    ASSERT_EQ(::write(pipe.get(), text.data(), text.size()), static_cast<ssize_t>(text.size()));
  }
  void wait_for_unfinished(std::size_t count) {
    for (int i = 0; i < 6000 && unfinished.size() < count; ++i)
      loop.timer().afterDelay(10 * kj::MILLISECONDS).wait(loop.scope());
    ASSERT_EQ(unfinished.size(), count);
  }
  ControlLoop loop;
  UniqueFd pipe;
  std::vector<std::string> lines, unfinished;
  kj::Own<kj::PromiseFulfiller<void>> ended;
  kj::Promise<void> end = nullptr;
  std::unique_ptr<LineReader> reader;
};

TEST_F(LineReaderTest, CutsAndKeepsTheLastLine) {
  write("one\n\ntwo\n" + std::string(LineReader::kLongest + 5, 'x') + "\nlast");
  pipe.reset();
  end.wait(loop.scope());
  ASSERT_EQ(lines.size(), 6u);
  EXPECT_EQ(lines[0], "one");
  EXPECT_EQ(lines[1], "");
  EXPECT_EQ(lines[2], "two");
  EXPECT_EQ(lines[3].size(), LineReader::kLongest);
  EXPECT_EQ(lines[4], "xxxxx");
  EXPECT_EQ(lines[5], "last");
}

TEST_F(LineReaderTest, TellsOfALineBeforeItIsFinished) {
  write("first\nloading ");
  wait_for_unfinished(1);
  write("... ");
  wait_for_unfinished(2);
  write("done\n");
  pipe.reset();
  end.wait(loop.scope());
  EXPECT_EQ(unfinished, (std::vector<std::string>{"loading ", "loading ... "}));
  EXPECT_EQ(lines, (std::vector<std::string>{"first", "loading ... done"}));
}

TEST_F(LineReaderTest, ACarriageReturnBeginsTheLineAnew) {
  write("10%\r");
  wait_for_unfinished(1);
  write("20%\r\r30%");
  wait_for_unfinished(2);
  write("\r" + std::string(LineReader::kLongest - 1, 'x') + "\rdone\r\nwindows\r\n");
  pipe.reset();
  end.wait(loop.scope());
  EXPECT_EQ(unfinished, (std::vector<std::string>{"10%", "\r30%"}));
  EXPECT_EQ(lines, (std::vector<std::string>{"\rdone", "windows"}));
}

TEST(MachineTest, HasCpuAndMemory) {
  auto resources = detect_resources();
  EXPECT_GE(resources.amount("cpu"), 1);
  EXPECT_GT(resources.amount("memory"), 1e6);
}

TEST(MachineTest, DevicesFollowWhatTheAgentSees) {
  EXPECT_EQ(devices_of({0, 2}, nullptr), "0,2");
  EXPECT_EQ(devices_of({0, 1}, "5,GPU-abc"), "5,GPU-abc");
  EXPECT_EQ(devices_of({}, "5"), "");
}

}  // namespace
}  // namespace troupe
