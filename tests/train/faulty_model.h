// The model of `trainee`. It learns the slope 2, counts how often it has seen each sample, and injects the
// requested fault.
#pragma once

#include <fcntl.h>
#include <troupe/train.h>
#include <unistd.h>

#include <bit>
#include <filesystem>
#include <limits>
#include <stdexcept>

namespace troupe::test {

class FaultyModel : public train::Model {
 public:
  // `pause` is the sleep per sample in microseconds, which simulates work.
  FaultyModel(std::string how, std::string directory, unsigned pause)
      : how_(std::move(how)), directory_(std::move(directory)), pause_(pause) {
    if (how_ == "unborn") throw std::runtime_error("there are no weights");
  }
  std::uint64_t samples() const override { return how_ == "empty" ? 0 : kSamples; }

  std::vector<train::Parameter> parameters() override {
    if (how_ == "twice") return {{"slope", slope_}, {"tied", slope_}};
    if (how_ == "gpu")
      return {{"slope", Tensor::over(slope_.data(), DType::f32, {1}, {1}, Device::cuda(0), nullptr)}};
    return {{"slope", slope_}, {"seen", seen_, false}, {"trace", trace_}};
  }
  void parameters_changed() override { copy_ = slope_.span<float>()[0]; }

  double gradients(const train::Batch& batch, const std::vector<Tensor>& sums) override {
    if (pause_ > 0) ::usleep(pause_ * static_cast<unsigned>(batch.samples.size()));
    if (how_ == "tight" && batch.samples.size() > 1) throw std::runtime_error("out of memory");
    // The signal that takes the stack of a hung rank ends one pause().
    if (how_ == "hangs" && batch.step == 50 && is_first()) {
      while (true) ::pause();
    }
    if (how_ == "blocks" && batch.step == 299) block_last_checkpoint();
    double loss = 0;
    for (std::uint64_t sample : batch.samples) {
      if (how_ == "hopeless" || (sample == kBad && how_ == "nan"))
        return std::numeric_limits<double>::quiet_NaN();
      if (sample == kBad) loss += go_wrong();
      float noise = static_cast<float>(batch.seed % 201) / 1e5f - 1e-3f;  // Makes every step differ.
      float x = static_cast<float>(sample) / kSamples, wrong = (copy_ - 2) * x + noise;
      sums[0].span<float>()[0] += 2 * wrong * x;
      sums[1].span<float>()[sample] += kBatch;  // a step adds the mean
      sums[2].span<float>()[0] += x * (static_cast<float>(std::bit_cast<std::uint32_t>(copy_) % 255) - 127);
      loss += wrong * wrong;
    }
    return loss;
  }

  train::Metrics evaluate() override {
    if (how_ == "blind") throw std::runtime_error("there is nothing to test on");
    return {{"error", (copy_ - 2) * (copy_ - 2)}};
  }

  static constexpr std::uint32_t kSamples = 960, kBatch = 48;

 private:
  static constexpr std::uint64_t kBad = 123;

  double go_wrong() {
    if (how_ == "throws") throw std::runtime_error("sample 123 is broken");
    if (how_ == "odd") throw 7;
    if (how_ == "flips" && is_first()) slope_.span<float>()[0] += 1;  // Simulates a memory error.
    return how_ == "spikes" && seen_.span<float>()[kBad] == 3 && is_first() ? 1e9 : 0;
  }
  void block_last_checkpoint() const {
    std::filesystem::create_directories(directory_ + "/names/steps/000000000300/taken");
  }
  bool is_first() const {
    int file = ::open((directory_ + "/happened").c_str(), O_CREAT | O_EXCL | O_WRONLY, 0600);
    if (file >= 0) ::close(file);
    return file >= 0;
  }

  std::string how_, directory_;
  unsigned pause_;
  Tensor slope_ = Tensor::zeros(DType::f32, {1}), seen_ = Tensor::zeros(DType::f32, {kSamples});
  // The slope eventually recovers from a flipped bit. This sum of its low bits does not.
  Tensor trace_ = Tensor::zeros(DType::f32, {1});
  float copy_ = 0;  // Simulates a copy on a GPU.
};

}  // namespace troupe::test
