#include "runtime/agent/tasks/task_log.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "runtime/agent/tasks/task_files.h"

namespace troupe::node_tasks {
namespace {

class TaskFilesTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(::mkdtemp(directory.data()), nullptr); }
  void TearDown() override { remove_tree(directory); }

  // Returns "START:BYTES", with standard error in brackets.
  std::string read(std::uint64_t position, std::uint32_t last_lines = 0) const {
    auto chunk = read_log(directory, position, last_lines);
    if (!chunk) return chunk.error().message;
    std::string text = std::to_string(chunk->start) + ":";
    for (const auto& piece : chunk->pieces) text += piece.is_error ? "[" + piece.bytes + "]" : piece.bytes;
    return text;
  }

  std::string directory = ::testing::TempDir() + "task-XXXXXX";
};

TEST_F(TaskFilesTest, KeepsStreamsAndOrderAcrossSegments) {
  EXPECT_EQ(read(0), "0:");
  LogWriter log(directory, {.segment_bytes = 4});
  log.append(false, "abcdef");
  log.append(true, "\xe9");
  log.append(false, "gh");
  EXPECT_EQ(read(0), "0:abcdef[\xe9]gh");
  EXPECT_EQ(read(5), "5:f[\xe9]gh");
  EXPECT_EQ(read(9), "9:");
  EXPECT_EQ(read_log_tail(directory, 3)->bytes, "def\xe9gh");
  EXPECT_EQ(read_log_tail(directory, 3)->size, 9U);
}

TEST_F(TaskFilesTest, KeepsTheBeginningAndTheEnd) {
  LogWriter log(directory, {.segment_bytes = 2, .kept_bytes = 4});
  log.append(false, "abcdefghijklm");
  EXPECT_EQ(read(0), "0:ab");
  EXPECT_EQ(read(2), "8:ijklm");
  EXPECT_EQ(read_log_tail(directory, 0)->bytes, "ijklm");
}

TEST_F(TaskFilesTest, FindsTheLastLines) {
  LogWriter log(directory, {.segment_bytes = 3});
  log.append(false, "a\nb\nc\n");
  EXPECT_EQ(read(0, 2), "2:b\nc\n");
  EXPECT_EQ(read(0, 9), "0:a\nb\nc\n");
  log.append(false, "d");
  EXPECT_EQ(read(0, 1), "6:d");
}

TEST_F(TaskFilesTest, ToleratesAPartlyWrittenFrame) {
  LogWriter log(directory);
  log.append(false, "ab");
  log.append(true, "cde");
  std::filesystem::resize_file(segment_path(directory, 0), 2 * kFrameHeaderBytes + 3);
  EXPECT_EQ(read(0), "0:ab[c]");
  std::filesystem::resize_file(segment_path(directory, 0), kFrameHeaderBytes + 4);
  EXPECT_EQ(read(0), "0:ab");
}

TEST_F(TaskFilesTest, BytesThatDoNotFitOnTheDiskBecomeAGap) {
  LogWriter log(directory, {.segment_bytes = 4});
  std::filesystem::create_symlink("/dev/full", segment_path(directory, 4));
  log.append(false, "abcdefg");
  ASSERT_FALSE(std::filesystem::is_symlink(segment_path(directory, 4)));
  EXPECT_EQ(read(4), "7:");
  log.append(false, "h");
  EXPECT_EQ(read(0), "0:abcd");
  EXPECT_EQ(read(4), "7:h");
}

TEST_F(TaskFilesTest, AMissingLogIsNotFound) {
  EXPECT_EQ(read_log(directory + "/none", 0, 0).error().kind, ErrorKind::not_found);
}

TEST_F(TaskFilesTest, StoresAResultInTheReservedSpace) {
  reserve_result(directory);
  EXPECT_EQ(read_result(directory).error().kind, ErrorKind::not_found);
  ASSERT_TRUE(write_result(directory, {wire::AttemptCause::TIME_LIMIT, 143, " r\xe9s", "\nlast\n", 12}));
  auto result = read_result(directory);
  ASSERT_TRUE(result);
  EXPECT_TRUE(result->cause == wire::AttemptCause::TIME_LIMIT);
  EXPECT_EQ(result->status, 143);
  EXPECT_EQ(result->message, " r\xEF\xBF\xBDs");
  EXPECT_EQ(result->last_lines, "\nlast\n");
  EXPECT_EQ(result->duration_ms, 12);
}

TEST_F(TaskFilesTest, StoresADescription) {
  TaskId id{7, 2, 1, 1234};
  ASSERT_TRUE(write_description(directory, {id, 20001, 500, {1, 3}}));
  TaskDescription description = read_description(directory).value_or(TaskDescription());
  EXPECT_TRUE(description.id == id);
  EXPECT_EQ(description.port, 20001);
  EXPECT_EQ(description.gpus, (std::vector<unsigned>{1, 3}));
  EXPECT_FALSE(TaskId::parse("lock"));
}

}  // namespace
}  // namespace troupe::node_tasks
