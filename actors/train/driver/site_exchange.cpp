#include "actors/train/driver/site_exchange.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "actors/support/checked.h"
#include "actors/train/policy/setting_list.h"
#include "actors/train/report/announce.h"
#include "core/base/backoff.h"
#include "troupe/text.h"

namespace troupe::train {

SiteExchange::SiteExchange(const Settings& settings)
    : options_(settings.local_sgd.value()), steps_(settings.steps), seed_(settings.seed) {
  // A site can be one round ahead of another site, which can roll back by one round.
  constexpr std::size_t kKeptRounds = 3;
  for (std::uint32_t site = 0; site < options_.sites; ++site)
    sites_.emplace_back(site_directory(options_.exchange_dir, site), kKeptRounds);
  sites_[options_.site].load_newest([](const Manifest&) {});
}

SettingList SiteExchange::shared_settings() const {
  return {{"sites", std::to_string(options_.sites)},
          {"every", std::to_string(options_.every)},
          {"seed", std::to_string(seed_)},
          {"model", options_.model_version}};
}

void SiteExchange::check_is_same_run(std::optional<std::uint64_t> step) {
  std::vector<Checkpoints::Entry> rounds = sites_[options_.site].list();
  // Only a run that has a checkpoint can have published anything.
  if (rounds.empty() || (step && rounds.back().step <= (*step / options_.every + 1) * options_.every)) return;
  throw_invalid(
      "{} has parameters of step {} from another run, but this run is at step {}; use a "
      "new exchange directory on all sites",
      own_directory(), rounds.back().step, step.value_or(0));
}

bool SiteExchange::has_published(std::uint64_t step) { return !find_manifest(options_.site, step).empty(); }

void SiteExchange::commit(std::uint64_t step, const std::vector<WrittenPart>& parts) {
  for (const WrittenPart& part : parts) {
    if (!part.problem.empty())
      throw_failure(
          Error(ErrorKind::unavailable, fmt::format("cannot write the parameters of step {} to {}: {}", step,
                                                    own_directory(), part.problem)));
  }
  Manifest manifest;
  manifest.step = step;
  manifest.is_sharded = true;
  manifest.settings = shared_settings();
  manifest.tensors = combine_parts(parts, true);
  std::erase_if(manifest.tensors,
                [](const StoredTensor& tensor) { return tensor.role != TensorRole::parameter; });
  sites_[options_.site].commit(std::move(manifest));
}

// Returns an empty string if the site has not reached the step.
std::string SiteExchange::find_manifest(std::uint32_t site, std::uint64_t step) {
  std::vector<Checkpoints::Entry> rounds = sites_[site].list();
  if (rounds.empty()) return {};
  auto reject = [&](const std::string& reason) {
    throw_invalid(
        "{} does not belong to this training: {}; all sites need the same model, "
        "seed, steps and interval, and a new run needs a new exchange directory",
        site_directory(options_.exchange_dir, site), reason);
  };
  SettingList theirs = Manifest::parse(sites_[site].blobs().read(rounds.back().blob)).settings;
  for (const auto& [name, value] : shared_settings()) {
    if (std::ranges::count(theirs, std::pair(name, value)) == 0)
      reject(fmt::format("its {} is not {}", name, value));
  }
  auto found = std::ranges::find(rounds, step, &Checkpoints::Entry::step);
  if (rounds.back().step > step + options_.every || (found == rounds.end() && rounds.back().step > step))
    reject(fmt::format("it is at step {}, and this site needs step {}", rounds.back().step, step));
  return found == rounds.end() ? std::string() : found->blob;
}

std::vector<std::string> SiteExchange::wait_for_sites(std::uint64_t step,
                                                      const std::function<bool()>& is_interrupted) {
  using namespace std::chrono_literals;
  auto start = std::chrono::steady_clock::now();
  std::chrono::milliseconds next_reminder = 10s;
  std::vector<std::string> manifests(options_.sites);
  Backoff backoff(20ms, 500ms);
  while (!is_interrupted()) {
    std::vector<std::uint32_t> missing;
    std::string outage;
    for (std::uint32_t site = 0; site < options_.sites; ++site) {
      try {
        if (manifests[site].empty()) manifests[site] = find_manifest(site, step);
      } catch (const Unavailable& failure) {
        outage = std::string("; the last error was: ") + failure.what();
      }
      if (manifests[site].empty()) missing.push_back(site);
    }
    if (missing.empty()) return manifests;
    auto waited =
        std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - start);
    std::string text = fmt::format("training has waited {} for site {} to write step {} to {}{}",
                                   text::format_duration(static_cast<double>(waited.count()) / 1000),
                                   fmt::join(missing, " and "), step, options_.exchange_dir, outage);
    if (waited.count() >= options_.timeout_ms)
      throw_failure(
          Error(ErrorKind::deadline_exceeded, text + "; start that site, and then run this one again"));
    if (waited >= next_reminder) {
      announce(text);
      next_reminder += 5min;
    }
    std::this_thread::sleep_for(backoff.next());
  }
  return {};
}

}  // namespace troupe::train
