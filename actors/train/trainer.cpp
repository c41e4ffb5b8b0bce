// <troupe/train.h>: what was set, checked.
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

Settings checked(Settings all) {
  if (all.ranks == 0 || all.most_ranks > kMostRanks) refuse("ranks() is 1 to " + std::to_string(kMostRanks));
  if (all.batch < all.most_ranks) refuse("a batch has at least one sample for each rank");
  if ((all.steps > 0) == (all.epochs > 0)) refuse("say how long: steps() or epochs()");
  if (all.shards == 0 || all.pieces == 0) refuse("shards() and accumulate() are at least 1");
  all.shards = std::min(all.shards, all.batch);
  if (all.averaging != Averaging::fast && all.shards < all.most_ranks)
    refuse("shards() is at least the number of ranks, " + std::to_string(all.most_ranks));
  for (double one : {all.rate, all.momentum, all.decay, all.clip, all.spike, all.cpus, all.gpus})
    if (!std::isfinite(one) || one < 0) refuse("rates and amounts are numbers from 0 on");
  if (all.spike > 0 && all.spike <= 1) refuse("spike() is above 1: so many times the usual loss");
  if (!all.folder.empty() && all.folder.find("://") == std::string::npos)
    all.folder = std::filesystem::absolute(all.folder).string();  // ranks may stand elsewhere
  else if (!all.folder.empty() && all.folder.rfind("s3://", 0) != 0)
    refuse("folder() is a path or s3://BUCKET/FOLDER, not " + all.folder);
  return all;
}

}  // namespace

Trainer& Trainer::adamw(double rate, double decay) {
  settings_.has_second = true;
  settings_.rate = rate;
  settings_.decay = decay;
  return *this;
}

Trainer& Trainer::sgd(double rate, double momentum, double decay) {
  settings_.has_second = false;
  settings_.rate = rate;
  settings_.momentum = momentum;
  settings_.decay = decay;
  return *this;
}

Trainer& Trainer::schedule(Schedule value, std::uint64_t warm_up_steps) {
  settings_.schedule = value;
  settings_.warm_up = warm_up_steps;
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
  if ((settings.report_every > 0) != static_cast<bool>(on_report_))
    refuse("report_every() takes at least one step, and a function");
  return train::run(recipe, settings, on_progress_ ? on_progress_ : ProgressLine(), on_report_);
}

}  // namespace troupe::train
