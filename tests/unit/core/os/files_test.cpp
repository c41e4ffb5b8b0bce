#include "core/os/files.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <thread>

namespace troupe {
namespace {

class Files : public testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(::mkdtemp(directory_.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(directory_); }
  std::string path(const char* name) const { return directory_ + "/" + name; }
  std::ptrdiff_t count_entries() const {
    return std::distance(std::filesystem::directory_iterator(directory_), {});
  }

 private:
  std::string directory_ = testing::TempDir() + "files-XXXXXX";
};

TEST_F(Files, EverySizeAndRangeReadsBack) {
  for (std::size_t size : {0, 1, 4095, 4096, 4097, 100'000}) {
    std::string content(size, 0);
    for (std::size_t i = 0; i < size; ++i) content[i] = static_cast<char>(i % 251);
    ASSERT_TRUE(replace_file(path("file"), content, {.syncs = false}));
    EXPECT_EQ(*read_file(path("file"), size), content);
    EXPECT_EQ(*read_file_part(path("file"), size / 2, 4096), content.substr(size / 2, 4096));
    EXPECT_EQ(*read_file_part(path("file"), size + 1, 10), "");
    EXPECT_EQ(size > 0, !read_file(path("file"), size - 1));
  }
}

TEST_F(Files, FilesWithoutASizeAreReadToTheirEndOrLimit) {
  EXPECT_TRUE(read_file("/proc/self/status")->starts_with("Name:"));
  EXPECT_EQ(read_file("/dev/zero", 1 << 20).error().kind, ErrorKind::invalid_argument);
}

TEST_F(Files, ErrorsCarryTheirErrno) {
  EXPECT_EQ(read_file(path("missing")).error().kind, ErrorKind::not_found);
  EXPECT_EQ(read_file(path("")).error().error_number, EISDIR);
  EXPECT_EQ(replace_file(path("missing/file"), "").error().error_number, ENOENT);
}

TEST_F(Files, AReplacementThatFailsOrIsDroppedLeavesNothing) {
  ASSERT_TRUE(replace_file(path("file"), "old"));
  ASSERT_TRUE(FileReplacement::begin(path("file"))->append("new"));
  std::filesystem::create_directory(path("directory"));
  EXPECT_EQ(replace_file(path("directory"), "new").error().error_number, EISDIR);
  EXPECT_EQ(*read_file(path("file")), "old");
  EXPECT_EQ(count_entries(), 2);
}

TEST_F(Files, ConcurrentReplacementsAreNeverMixed) {
  auto replace_often = [&](char letter) {
    for (int i = 0; i < 100; ++i) {
      ASSERT_TRUE(replace_file(path("file"), std::string(10'000, letter), {.syncs = false}));
      std::string seen = *read_file(path("file"));
      ASSERT_EQ(seen, std::string(10'000, seen.at(0)));
    }
  };
  std::jthread other(replace_often, 'a');
  replace_often('b');
}

}  // namespace
}  // namespace troupe
