#include "core/blobs/blob_directory.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace troupe {
namespace {

namespace fs = std::filesystem;

class BlobDirectoryTest : public ::testing::Test {
 protected:
  ~BlobDirectoryTest() override { fs::remove_all(place_); }

  std::string place_ = (fs::temp_directory_path() / "blobs-XXXXXX").string();
  BlobDirectory blobs_ = *BlobDirectory::open(::mkdtemp(place_.data()));
};

TEST_F(BlobDirectoryTest, NothingIsRemovedWhileANameCannotBeRead) {
  std::string blob = *blobs_.add("it");
  fs::create_symlink("loop", place_ + "/names/loop");
  EXPECT_FALSE(blobs_.collect({blob}));
  EXPECT_TRUE(blobs_.has(blob));
}

TEST_F(BlobDirectoryTest, AnUnreadableNameIsAnErrorInsteadOfBeingAbsent) {
  std::string blob = *blobs_.add("content");
  ASSERT_TRUE(blobs_.bind("steps/1", blob, std::nullopt, {}));
  EXPECT_EQ(blobs_.find("steps").error().kind, ErrorKind::not_found);
  EXPECT_TRUE(blobs_.list("absent")->empty());
  fs::create_symlink("2", place_ + "/names/steps/2");
  ASSERT_FALSE(blobs_.list("steps"));
  EXPECT_NE(blobs_.list("steps").error().message.find("names/steps/2"), std::string::npos);
  EXPECT_NE(blobs_.find("steps/2").error().kind, ErrorKind::not_found);
  EXPECT_FALSE(blobs_.bind("steps/2", blob, "", {}));
}

TEST_F(BlobDirectoryTest, AnUnreadableBlobIsNotReportedAsMissing) {
  std::string blob = *blobs_.add("content");
  fs::remove(blobs_.path_of(blob));
  EXPECT_EQ(blobs_.read(blob).error().kind, ErrorKind::not_found);
  fs::create_symlink(blobs_.path_of(blob), blobs_.path_of(blob));
  Error error = blobs_.read(blob).error();
  EXPECT_NE(error.kind, ErrorKind::not_found);
  EXPECT_NE(error.message.find("cannot read " + blobs_.path_of(blob)), std::string::npos) << error.message;
}

TEST_F(BlobDirectoryTest, LeftoversOfKilledWritersAreRemovedAfterADay) {
  auto writer = blobs_.write();
  ASSERT_TRUE(writer);
  fs::path partial = fs::directory_iterator(place_ + "/new")->path();
  ASSERT_TRUE(blobs_.collect({}));
  EXPECT_TRUE(fs::exists(partial));

  fs::path of_user = place_ + "/new/README";
  std::ofstream(of_user) << "notes";
  for (const fs::path& file : {partial, of_user})
    fs::last_write_time(file, fs::file_time_type::clock::now() - std::chrono::hours(25));
  ASSERT_TRUE(blobs_.collect({}));
  EXPECT_FALSE(fs::exists(partial));
  EXPECT_TRUE(fs::exists(of_user));
}

TEST_F(BlobDirectoryTest, ANameWhoseBlobsWereRemovedIsRejected) {
  std::string first = *blobs_.add("first"), second = *blobs_.add("second");
  ASSERT_TRUE(blobs_.bind("a", first, std::nullopt, {second}));
  ASSERT_TRUE(blobs_.unbind("a"));
  ASSERT_TRUE(blobs_.collect({second}));
  auto bound = blobs_.bind("b", first, std::nullopt, {second});
  ASSERT_FALSE(bound);
  EXPECT_EQ(bound.error().kind, ErrorKind::not_found);
  EXPECT_FALSE(blobs_.find("b"));
  EXPECT_TRUE(blobs_.bind("b", first));
}

TEST_F(BlobDirectoryTest, ABlobThatIsBoundInAdvanceIsNotCollected) {
  std::string blob = *blobs_.add("it");
  ASSERT_TRUE(blobs_.collect({blob}));
  ASSERT_TRUE(blobs_.bind_ahead("a", {blob}));
  ASSERT_TRUE(blobs_.add("it"));
  ASSERT_TRUE(blobs_.collect({blob}));
  EXPECT_TRUE(blobs_.has(blob));
}

}  // namespace
}  // namespace troupe
