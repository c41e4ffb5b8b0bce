// Optimizer steps, and the saving and restoring of checkpoints.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <filesystem>
#include <fstream>

#include "actors/train/checkpoint/checkpoints.h"
#include "actors/train/checkpoint/chunk.h"
#include "actors/train/rank/saver.h"
#include "troupe/errors.h"

namespace troupe::train {
namespace {

namespace fs = std::filesystem;

// Steps towards 3 from 1: the loss is (p - 3)².
float after(int steps, const Settings& settings) {
  State state({{"p", Tensor::from(std::vector<float>{1})}}, settings);
  float& p = state.parameters()[0].value.span<float>()[0];
  for (int i = 0; i < steps; ++i) {
    float sum = 4 * 2 * (p - 3);  // of four samples
    state.step({&sum, 1}, 4, settings.rate);
  }
  EXPECT_EQ(state.position, static_cast<std::uint64_t>(4 * steps));
  return p;
}

// Computed by the formulas of the papers, in double precision.
TEST(TrainState, OptimizerStepsMatchThePapers) {
  Settings settings;
  settings.rate = 0.1;
  settings.decay = 0.01;
  EXPECT_NEAR(after(10, settings), 1.9614764, 1e-5);
  settings.has_second = false;
  settings.rate = 0.01;
  settings.decay = 0.001;
  EXPECT_NEAR(after(10, settings), 2.3852888, 1e-5);
  settings.momentum = settings.decay = 0;
  settings.clip = 1;  // the gradient is 4
  EXPECT_NEAR(after(1, settings), 1.01, 1e-6);
}

TEST(TrainState, TensorsThatCannotBeTrainedAreRejected) {
  EXPECT_THROW(State({{"p", Tensor::zeros(DType::f64, {2})}}, {}), InvalidArgument);
  EXPECT_THROW(State({{"p", Tensor()}}, {}), InvalidArgument);
  EXPECT_THROW(State({}, {}), InvalidArgument);
}

TEST(TrainState, TheDigestDependsOnEveryBit) {
  State state({{"p", Tensor::zeros(DType::f32, {19})}}, {});
  auto numbers = state.parameters()[0].value.span<float>();
  auto digest = [&] { return State::digest(state.parameters()); };
  auto before = state.digest();
  for (float& one : numbers) {
    one = std::ldexp(1.0f, -149);
    EXPECT_NE(digest(), before);
    one = -0.0f;
    EXPECT_NE(digest(), before);
    one = 0;
  }
  EXPECT_EQ(digest(), before);
}

TEST(TrainChunk, ValuesRoundTripAndAreCompressed) {
  std::vector<float> numbers(10'000);
  for (std::size_t i = 0; i < numbers.size(); ++i) numbers[i] = 0.02f * std::sin(static_cast<float>(i));
  numbers[7] = -0.0f;
  std::string bytes = pack(numbers);
  EXPECT_LT(bytes.size(), numbers.size() * 4 * 9 / 10);
  std::vector<float> back(numbers.size());
  ASSERT_TRUE(unpack(bytes, back));
  EXPECT_EQ(back, numbers);
  back.pop_back();
  EXPECT_FALSE(unpack(bytes, back));
  EXPECT_FALSE(unpack("", back));
}

TEST(TrainChunk, BytesAreStoredInPlanesForEveryWidthAndCount) {
  for (std::size_t width : {1, 2, 4, 8}) {
    for (std::size_t count : {1, 63, 64, 65, 1000}) {
      std::vector<std::byte> elements(count * width);
      std::vector<std::byte> planes(elements.size());
      for (std::size_t i = 0; i < elements.size(); ++i) {
        elements[i] = static_cast<std::byte>(i % 251);
        planes[i % width * count + i / width] = elements[i];
      }
      std::string stored = pack(planes, 1);  // A width of 1 only compresses.
      EXPECT_EQ(pack(elements, width), stored) << width << " " << count;
      std::vector<std::byte> loaded(elements.size());
      ASSERT_TRUE(unpack(stored, loaded, width));
      EXPECT_EQ(loaded, elements) << width << " " << count;
    }
  }
}

class TrainCheckpoints : public ::testing::Test {
 protected:
  TrainCheckpoints()
      : directory_(fs::temp_directory_path() / ("troupe-train-" + std::to_string(::getpid()))) {}
  ~TrainCheckpoints() override { fs::remove_all(directory_); }

  // Two ranks write the checkpoint.
  void save(Checkpoints& all, std::uint64_t step) {
    State state({{"p", Tensor::from(std::vector<float>{static_cast<float>(step)})}}, {});
    state.steps = step;
    Manifest manifest{step, 2 * step, 1, state.digest(), {}, {}};
    for (std::uint32_t rank = 0; rank < 2; ++rank) {
      Saver saver(directory_);
      saver.begin(state, rank, 2);
      auto part = saver.take(true);
      ASSERT_TRUE(part && part->problem.empty()) << part->problem;
      EXPECT_FALSE(saver.take(true));  // It is reported only once.
      if (rank == 0) manifest.tensors = part->tensors;
      for (const WrittenChunk& chunk : part->chunks)
        manifest.tensors[chunk.tensor].chunks.push_back(chunk.blob);
    }
    all.commit(manifest);
  }
  std::uint64_t newest(Checkpoints& all) {
    std::uint64_t step = 0;
    all.load_newest([&](const Manifest& found) {
      for (const std::string& blob : found.blobs()) (void)all.blobs().read(blob);
      step = found.step;
    });
    return step;
  }
  std::string directory_;
};

TEST_F(TrainCheckpoints, TheNewestCompleteCheckpointIsUsed) {
  Checkpoints all(directory_);
  EXPECT_EQ(newest(all), 0U);
  for (std::uint64_t step : {5, 90, 1000}) save(all, step);
  EXPECT_EQ(newest(all), 1000U);
  std::string chunk;
  all.load_newest([&](const Manifest& found) { chunk = found.tensors[0].chunks[0]; });
  fs::permissions(all.blobs().path(chunk), fs::perms::owner_all);
  std::ofstream(all.blobs().path(chunk)) << "a disk has lost this";
  EXPECT_EQ(newest(all), 90U);
}

TEST_F(TrainCheckpoints, ALostBestCheckpointIsReported) {
  Checkpoints all(directory_);
  save(all, 5);
  all.load_newest([&](const Manifest& found) { all.set_best(found); });
  ASSERT_EQ(all.best().value_or(Manifest()).step, 5U);
  fs::remove(all.blobs().path(all.blobs().list("best").front().second));
  ::testing::internal::CaptureStderr();
  EXPECT_FALSE(all.best());
  EXPECT_THAT(::testing::internal::GetCapturedStderr(), ::testing::HasSubstr("unreadable best checkpoint"));
}

TEST_F(TrainCheckpoints, TheLastThreeAreKept) {
  Checkpoints all(directory_);
  for (std::uint64_t step = 1; step <= 6; ++step) save(all, step);
  auto files = [&] {
    return std::count_if(fs::recursive_directory_iterator(directory_ + "/files"),
                         fs::recursive_directory_iterator(),
                         [](const auto& one) { return one.is_regular_file(); });
  };
  EXPECT_EQ(all.blobs().list("steps").size(), 3U);
  // Each checkpoint has a parameter and a manifest. The optimizer's zeros are one shared chunk.
  EXPECT_EQ(files(), 3 * 2 + 1);
}

TEST(TrainManifest, Version1CanBeOpened) {
  Manifest old = Manifest::parse(
      R"({"format":"troupe checkpoint 1","step":9,"position":90,"seed":1,"digest":17293822569102704640,"parent":"",)"
      R"("tensors":[{"name":"inner","shape":[64,10],"chunks":["aa","bb"]}]})");
  EXPECT_EQ(old, (Manifest{9, 90, 1, 0xF000000000000000, "", {{"inner", {64, 10}, {"aa", "bb"}}}}));
  EXPECT_EQ(Manifest::parse(old.to_text()), old);
  EXPECT_THROW(Manifest::parse(R"({"format":"troupe checkpoint 2"})"), InvalidArgument);
  EXPECT_THROW(Manifest::parse("x"), InvalidArgument);
}

}  // namespace
}  // namespace troupe::train
