// Staging decisions that need no cluster. tests/shipping covers the rest.
#include "runtime/agent/stage_program.h"

#include <elf.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

#include "core/programs/elf_file.h"

namespace troupe {
namespace {

class StageProgram : public testing::Test {
 protected:
  void SetUp() override {
    auto file = read_elf_file("/bin/true");
    ASSERT_TRUE(file);
    request_.manifest = {file->machine, {{"/missing/program", file->build, file->size}}};
  }
  void TearDown() override { std::filesystem::remove_all(blobs_); }

  Result<StagedProgram> stage() {
    auto download = [this](std::size_t, const BlobDirectory& to) -> Result<std::string> {
      ++downloads_;
      if (!has_source_) return Error(ErrorKind::not_found, "the driver has exited");
      return to.add_file("/bin/true");
    };
    return stage_program(request_, {blobs_, download, [] { return false; }});
  }

  std::string blobs_ = testing::TempDir() + "stage." + std::to_string(::getpid());
  StageRequest request_;
  int downloads_ = 0;
  bool has_source_ = true;
};

TEST_F(StageProgram, AnotherArchitectureIsNamedBeforeAnyDownload) {
  request_.manifest.machine = EM_PPC64;
  auto staged = stage();
  ASSERT_FALSE(staged);
  EXPECT_THAT(staged.error().message,
              testing::HasSubstr("the program is built for PowerPC 64, and the node is"));
  EXPECT_EQ(downloads_, 0);
}

TEST_F(StageProgram, AnotherBuildAtTheSamePathServesOnlySharedClasses) {
  request_.manifest.files[0].path = "/bin/false";
  has_source_ = false;
  EXPECT_FALSE(stage());
  request_.accepts_any_build = true;
  EXPECT_EQ(stage()->executable, "/bin/false");
  has_source_ = true;
  EXPECT_TRUE(has_build(stage()->executable, request_.manifest.files[0].build));
  request_.driver_exited = true;
  EXPECT_EQ(stage()->executable, "/bin/false");
  EXPECT_THAT(stage()->warning, testing::HasSubstr("installed after the job had started"));
  request_.job_started_unix_ms = std::time(nullptr) * 1000;
  EXPECT_TRUE(has_build(stage()->executable, request_.manifest.files[0].build));
}

TEST_F(StageProgram, OldProgramsAreEvictedUnlessTheyAreInUse) {
  auto in_use = stage();
  request_.host_id = "unused";
  std::string unused = stage()->executable;
  auto long_ago = std::filesystem::file_time_type::clock::now() - std::chrono::hours(1);
  for (std::filesystem::path program : {in_use->executable, unused})
    std::filesystem::last_write_time(program.parent_path().parent_path() / "lock", long_ago);
  for (int i = 0; i < 20; ++i) {
    request_.host_id = std::to_string(i);
    ASSERT_TRUE(stage());
  }
  EXPECT_TRUE(std::filesystem::exists(in_use->executable));
  EXPECT_FALSE(std::filesystem::exists(unused));
  EXPECT_EQ(downloads_, 1);
}

}  // namespace
}  // namespace troupe
