#include "actors/train/checkpoint/checkpoints.h"

#include <fmt/core.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>

#include "troupe/errors.h"

namespace troupe::train {
namespace {

constexpr const char* kSteps = "steps";
constexpr std::size_t kKept = 3;

// Sorted as text they are in order.
std::string name_of(std::uint64_t step) {
  char name[40];
  std::snprintf(name, sizeof name, "%s/%012" PRIu64, kSteps, step);
  return name;
}

}  // namespace

void Checkpoints::commit(Manifest manifest) {
  auto all = blobs_.list(kSteps);
  for (const auto& [name, found] : all)
    if (known_.count(found) == 0)
      throw_failure(
          Error(ErrorKind::already_exists,
                fmt::format("another program is training in {}: it wrote the checkpoint {}", folder_, name)));
  if (!all.empty()) manifest.parent = all.back().second;
  std::string blob = blobs_.add(manifest.to_text());
  known_.insert(blob);  // it may get its name though the answer is lost
  try {
    blobs_.bind(name_of(manifest.step), blob, std::nullopt, manifest.blobs());
  } catch (const NotFound& missing) {
    throw_failure(Error(
        ErrorKind::not_found,
        fmt::format("{}: checkpoint_dir() must be shared by all nodes; check that every node can access {}",
                    missing.what(), folder_)));
  }
  all = blobs_.list(kSteps);
  // Later ones could not be read, and training has gone back before them.
  auto own = std::find_if(all.begin(), all.end(), [&](const auto& one) { return one.second == blob; });
  std::rotate(all.begin(), own == all.end() ? own : own + 1, all.end());
  std::vector<std::string> free;
  for (std::size_t i = 0; i + kKept < all.size(); ++i) {
    try {
      auto chunks = Manifest::parse(blobs_.read(all[i].second)).blobs();
      free.insert(free.end(), chunks.begin(), chunks.end());
    } catch (const Failure&) {
      // It is damaged: what it needed goes a day later.
    }
    free.push_back(all[i].second);
    blobs_.unbind(all[i].first);
  }
  if (!free.empty()) blobs_.collect(free);
}

bool Checkpoints::load_newest(const std::function<void(const Manifest&)>& load) {
  auto all = blobs_.list(kSteps);
  for (const auto& one : all) known_.insert(one.second);
  for (auto at = all.rbegin(); at != all.rend(); ++at) {
    try {
      load(Manifest::parse(blobs_.read(at->second)));
      return true;
    } catch (const OtherVersion&) {
      throw;  // what is passed over is removed in time, and nothing is wrong with these
    } catch (const Unavailable&) {
      throw;
    } catch (const std::exception& error) {
      std::fprintf(stderr, "skipping the unreadable checkpoint %s/names/%s: %s\n", folder_.c_str(),
                   at->first.c_str(), error.what());
    }
  }
  return false;
}

}  // namespace troupe::train
