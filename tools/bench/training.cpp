// Measures the cost of checkpoints, of failures and of the training library itself.
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstring>
#include <filesystem>
#include <random>

#include "actors/train/rank/saver.h"
#include "tools/bench/harness.h"
#include "troupe/train.h"

namespace troupe::bench {
namespace {

namespace fs = std::filesystem;
using namespace train;

constexpr std::size_t kWide = 64, kSamples = 1024;
constexpr std::uint32_t kBatch = 200;

// It has the size of examples/digits, and trains on random data.
class Perceptron : public Model {
 public:
  Perceptron() : pixels_(kSamples * kWide) {
    std::mt19937 random(1);
    for (float& one : pixels_) one = static_cast<float>(random() >> 8) / static_cast<float>(1 << 24);
  }
  std::vector<Parameter> parameters() override { return {{"inner", inner_}, {"outer", outer_}}; }
  std::uint64_t samples() const override { return kSamples; }
  Metrics evaluate() override { return {}; }
  double gradients(const Batch& batch, const std::vector<Tensor>& sums) override {
    const float *inner = inner_.span<float>().data(), *outer = outer_.span<float>().data();
    float *to_inner = sums[0].span<float>().data(), *to_outer = sums[1].span<float>().data();
    double loss = 0;
    for (std::uint64_t sample : batch.samples) {
      const float* x = pixels_.data() + sample * kWide;
      float hidden[kWide] = {};
      for (std::size_t i = 0; i < kWide; ++i)
        for (std::size_t h = 0; h < kWide; ++h) hidden[h] += x[i] * inner[i * kWide + h];
      float wrong = -1;
      for (std::size_t h = 0; h < kWide; ++h) wrong += hidden[h] * outer[h];
      loss += wrong * wrong;
      for (std::size_t h = 0; h < kWide; ++h) to_outer[h] += 2 * wrong * hidden[h];
      for (std::size_t i = 0; i < kWide; ++i)
        for (std::size_t h = 0; h < kWide; ++h) to_inner[i * kWide + h] += 2 * wrong * x[i] * outer[h];
    }
    return loss;
  }

 private:
  std::vector<float> pixels_;
  Tensor inner_ = Tensor::zeros(DType::f32, {kWide, kWide}), outer_ = Tensor::zeros(DType::f32, {kWide});
};

constexpr std::uint64_t kSteps = 4000, kUnmeasured = 500;

// Returns the microseconds per step with two ranks.
double step_us() {
  double begin = 0, end = 0;
  std::uint64_t first = 0, last = 0;
  auto trainer = Trainer().ranks(2).batch_size(kBatch).steps(kSteps).averaging(Averaging::fast);
  trainer.on_progress([&](const Progress& now) {
    (begin == 0 && now.step >= kUnmeasured ? begin : end) = seconds_now();
    (first == 0 && now.step >= kUnmeasured ? first : last) = now.step;
  });
  trainer.run<Perceptron>();
  return (end - begin) * 1e6 / static_cast<double>(last - first);
}

// Returns the time from the SIGKILL of one of four ranks to the next step that all complete.
double recovery_seconds() {
  double killed = 0, again = 0;
  auto trainer = Trainer().ranks(4).cpus(0.25).batch_size(kBatch).steps(1'000'000).evaluate_every(1);
  struct Enough {};
  trainer.on_progress([&](const Progress& now) {
    if (killed == 0 && now.step >= 20) {
      killed = seconds_now();
      ::kill(now.ranks.back().pid, SIGKILL);
    } else if (killed > 0 && now.ranks.back().incarnation > 1) {
      again = seconds_now();
      throw Enough();
    }
  });
  try {
    trainer.run<Perceptron>();
  } catch (const Enough&) {
    return again - killed;
  }
  return 0;
}

constexpr std::size_t kState = std::size_t{1} << 30;  // In bytes.

// Returns how long a checkpoint stalls a rank, once the memory for the copy is allocated.
double stall_seconds() {
  fs::path directory = fs::temp_directory_path() / ("troupe_bench_" + std::to_string(::getpid()));
  double took = 0;
  {
    State state({{"all", Tensor::zeros(DType::f32, {static_cast<std::int64_t>(kState / 12)})}}, {});
    state.digest();  // In training, the digest is already known.
    Saver saver(directory.string());
    for (int i = 0; i < 2; ++i) {
      double begin = seconds_now();
      saver.begin(state, 0, 1);
      took = seconds_now() - begin;
      saver.take(true);
    }
  }
  fs::remove_all(directory);
  return took;
}

double copy_seconds() {
  std::vector<char> from(kState, 1), to(kState, 2);
  double begin = seconds_now();
  std::memcpy(to.data(), from.data(), kState);
  return seconds_now() - begin;
}

}  // namespace

std::vector<Case> train_cases() {
  return {{.name = "train_overhead",
           .unit = "µs",
           .what = "training step with two ranks and Averaging::fast",
           .value = step_us},
          {.name = "train_recovery",
           .unit = "s",
           .what = "time from SIGKILL of one of four ranks to the next step of all four",
           .value = recovery_seconds},
          {.name = "checkpoint_stall",
           .unit = "s",
           .what = "time that a 1 GiB checkpoint blocks its rank; floor: memcpy",
           .value = stall_seconds,
           .floor = copy_seconds,
           .cluster = false}};
}

}  // namespace troupe::bench
