#include "troupe/record_file.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <vector>

#include "troupe/errors.h"

namespace troupe {
namespace {

class RecordFileTest : public testing::Test {
 protected:
  RecordFileTest() { std::filesystem::remove(path_); }
  RecordFile open(const std::string& kind = "test 1") {
    seen_.clear();
    return RecordFile(path_, kind, [this](std::string_view text) { seen_.emplace_back(text); });
  }
  std::string path_ = testing::TempDir() + "/records-" + std::to_string(::getpid());
  std::vector<std::string> seen_;
};

TEST_F(RecordFileTest, WrittenRecordsAreReadBack) {
  {
    RecordFile file = open();
    file.add("one");
    file.add("");
    file.write();
    file.add("three");
    file.write();
    file.add("never written");
  }
  (void)open();
  EXPECT_EQ(seen_, (std::vector<std::string>{"one", "", "three"}));
}

TEST_F(RecordFileTest, ATruncatedFileKeepsAllCompleteRecords) {
  {
    RecordFile file = open();
    for (int i = 0; i < 5; ++i) {
      file.add("a" + std::to_string(i));
      file.add("b" + std::to_string(i));
      file.write();
    }
  }
  std::string copy = path_ + ".whole";
  std::filesystem::copy_file(path_, copy, std::filesystem::copy_options::overwrite_existing);
  for (std::uintmax_t size = std::filesystem::file_size(copy); size-- > 0;) {
    std::filesystem::copy_file(copy, path_, std::filesystem::copy_options::overwrite_existing);
    std::filesystem::resize_file(path_, size);
    RecordFile file = open();
    ASSERT_EQ(seen_.size() % 2, 0U) << size;
    std::size_t before = seen_.size();
    file.add("later");
    file.write();
    RecordFollower follower(path_, "test 1");
    ASSERT_EQ(follower.poll([](std::string_view) {}), before + 1) << size;
  }
}

TEST_F(RecordFileTest, ASecondWriterIsRejectedButAReaderIsNot) {
  RecordFile file = open();
  file.add("one");
  file.write();
  EXPECT_THROW((void)open(), AlreadyExists);
  RecordFollower follower(path_, "test 1");
  EXPECT_EQ(follower.poll([](std::string_view text) { EXPECT_EQ(text, "one"); }), 1U);
  EXPECT_EQ(follower.poll([](std::string_view) {}), 0U);
  file.add("two");
  file.write();
  EXPECT_EQ(follower.poll([](std::string_view text) { EXPECT_EQ(text, "two"); }), 1U);
}

TEST_F(RecordFileTest, AFileOfAnotherKindIsRejected) {
  (void)open();
  EXPECT_THROW((void)open("test 2"), InvalidArgument);
  EXPECT_THROW((void)RecordFollower(path_ + "none", "test 1"), NotFound);
}

}  // namespace
}  // namespace troupe
