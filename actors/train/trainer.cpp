// <troupe/train.h>: what was set, checked.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <filesystem>

#include "actors/train/run.h"
#include "troupe/errors.h"
#include "troupe/train.h"

namespace troupe::train {
namespace {

constexpr std::uint32_t kMostRanks = 65'536;  // what they say to each other adds up exactly so far

[[noreturn]] void refuse(const std::string& why) {
  throw_failure(Error(ErrorKind::invalid_argument, "training: " + why));
}

void check_non_negative(const char* name, double value) {
  if (!std::isfinite(value) || value < 0)
    refuse(fmt::format("{} must be finite and >= 0, got {}", name, value));
}

Settings checked(Settings all) {
  if (all.ranks == 0 || all.most_ranks > kMostRanks)
    refuse(fmt::format("ranks() must be from 1 to {}, got {}", kMostRanks,
                       all.ranks == 0 ? all.ranks : all.most_ranks));
  if (all.batch < all.most_ranks)
    refuse(fmt::format("batch_size() must be at least the number of ranks ({}), got {}", all.most_ranks,
                       all.batch));
  if (all.steps == 0 && all.epochs == 0) refuse("set either steps() or epochs() to a value >= 1");
  if (all.steps > 0 && all.epochs > 0)
    refuse(fmt::format("set either steps() or epochs(), got both steps({}) and epochs({})", all.steps,
                       all.epochs));
  if (all.shards == 0) refuse("shards() must be >= 1, got 0");
  if (all.pieces == 0) refuse("gradient_accumulation() must be >= 1, got 0");
  all.shards = std::min(all.shards, all.batch);
  if (all.averaging != Averaging::fast && all.shards < all.most_ranks)
    refuse(fmt::format("shards() must be at least the number of ranks ({}), got {}", all.most_ranks,
                       all.shards));
  check_non_negative("learning rate", all.rate);
  check_non_negative("momentum", all.momentum);
  check_non_negative("weight decay", all.decay);
  check_non_negative("clip_grad_norm()", all.clip);
  check_non_negative("cpus()", all.cpus);
  check_non_negative("gpus()", all.gpus);
  if (all.spike != 0 && !(std::isfinite(all.spike) && all.spike > 1))
    refuse(fmt::format("rollback_on_loss_spike() must be a finite factor > 1, or 0 to disable it, got {}",
                       all.spike));
  if (!all.folder.empty() && all.folder.find("://") == std::string::npos)
    all.folder = std::filesystem::absolute(all.folder).string();  // ranks may stand elsewhere
  else if (!all.folder.empty() && all.folder.rfind("s3://", 0) != 0)
    refuse(fmt::format("checkpoint_dir() must be a path or s3://BUCKET/PREFIX, got \"{}\"", all.folder));
  return all;
}

}  // namespace

Trainer& Trainer::adamw(double lr, double weight_decay) {
  settings_.has_second = true;
  settings_.rate = lr;
  settings_.decay = weight_decay;
  return *this;
}

Trainer& Trainer::sgd(double lr, double momentum, double weight_decay) {
  settings_.has_second = false;
  settings_.rate = lr;
  settings_.momentum = momentum;
  settings_.decay = weight_decay;
  return *this;
}

Trainer& Trainer::schedule(Schedule value, std::uint64_t warmup_steps) {
  settings_.schedule = value;
  settings_.warm_up = warmup_steps;
  return *this;
}

std::vector<std::pair<std::string, std::string>> Outcome::facts() const {
  std::vector<std::pair<std::string, std::string>> out;
  out.emplace_back("steps", std::to_string(step));
  Numbers numbers = {{"loss", loss}};
  numbers.insert(numbers.end(), evaluation.begin(), evaluation.end());
  for (const auto& [name, value] : numbers) {
    std::array<char, 32> text{};
    std::snprintf(text.data(), text.size(), "%.6g", value);
    out.emplace_back(name, text.data());
  }
  return out;
}

Outcome Trainer::run(const detail::Recipe& recipe) const {
  Settings settings = checked(settings_);
  if (rate_batch_ > 0) settings.rate *= static_cast<double>(settings.batch) / rate_batch_;
  if (settings.report_every == 0 && on_report_)
    refuse("the interval of report_every() must be >= 1 step, got 0");
  if (settings.report_every > 0 && !on_report_)
    refuse("report_every() requires a callback, got an empty function");
  return train::run(recipe, settings, on_progress_ ? on_progress_ : ProgressLine(), on_report_);
}

}  // namespace troupe::train
