#include "actors/train/checkpoint/checkpoints.h"

#include <fmt/core.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <cstdlib>

#include "troupe/errors.h"

namespace troupe::train {
namespace {

constexpr const char* kSteps = "steps";
constexpr const char* kBest = "best/checkpoint";

// The names sort in the order of the steps.
std::string name_of(std::uint64_t step) {
  char name[40];
  std::snprintf(name, sizeof name, "%s/%012" PRIu64, kSteps, step);
  return name;
}

}  // namespace

std::string site_directory(const std::string& exchange_dir, std::uint32_t site) {
  return fmt::format("{}{}site-{}", exchange_dir, exchange_dir.ends_with('/') ? "" : "/", site);
}

bool is_fatal_read_error(const std::exception& error) {
  const auto* failure = dynamic_cast<const Failure*>(&error);
  return failure != nullptr &&
         (dynamic_cast<const OtherVersion*>(failure) != nullptr ||
          failure->kind() == ErrorKind::unavailable || failure->kind() == ErrorKind::unauthenticated);
}

void Checkpoints::commit(Manifest manifest) {
  auto all = blobs_.list(kSteps);
  for (const auto& [name, found] : all)
    if (known_.count(found) == 0)
      throw_failure(Error(
          ErrorKind::already_exists,
          fmt::format("another program is training in {}: it wrote the checkpoint {}", directory_, name)));
  if (!all.empty()) manifest.parent = all.back().second;
  std::string blob = blobs_.add(manifest.to_text());
  known_.insert(blob);  // bind() may take effect even if its response is lost.
  try {
    blobs_.bind(name_of(manifest.step), blob, std::nullopt, manifest.blobs());
  } catch (const NotFound& missing) {
    throw_failure(Error(
        ErrorKind::not_found,
        fmt::format("{}: checkpoint_dir() must be shared by all nodes; check that every node can access {}",
                    missing.what(), directory_)));
  }
  all = blobs_.list(kSteps);
  // Checkpoints of later steps are removed: they were unreadable, and training has resumed before them.
  auto own = std::find_if(all.begin(), all.end(), [&](const auto& one) { return one.second == blob; });
  std::rotate(all.begin(), own == all.end() ? own : own + 1, all.end());
  std::vector<std::string> free;
  for (std::size_t i = 0; i < all.size(); ++i) {
    bool is_later = all[i].first > name_of(manifest.step);
    if (!is_later && i + max_kept_ >= all.size()) continue;
    release(all[i].second, free);
    blobs_.unbind(all[i].first);
  }
  if (!free.empty()) blobs_.collect(free);
}

void Checkpoints::release(const std::string& manifest_blob, std::vector<std::string>& unneeded) {
  unneeded.push_back(manifest_blob);
  try {
    auto chunks = Manifest::parse(blobs_.read(manifest_blob)).blobs();
    unneeded.insert(unneeded.end(), chunks.begin(), chunks.end());
  } catch (const Failure&) {
    return;  // The chunks of a damaged manifest are removed a day later.
  }
}

std::vector<Checkpoints::Entry> Checkpoints::list() {
  std::vector<Entry> entries;
  for (const auto& [name, blob] : blobs_.list(kSteps))
    entries.push_back({std::strtoull(name.substr(name.rfind('/') + 1).c_str(), nullptr, 10), blob});
  return entries;
}

std::optional<Manifest> Checkpoints::best() {
  auto names = blobs_.list("best");
  if (names.empty()) return std::nullopt;
  try {
    return Manifest::parse(blobs_.read(names.front().second));
  } catch (const Failure& failure) {
    if (is_fatal_read_error(failure)) throw;
    std::fprintf(stderr, "ignoring the unreadable best checkpoint in %s: %s\n", directory_.c_str(),
                 failure.what());
    return std::nullopt;
  }
}

void Checkpoints::set_best(const Manifest& manifest) {
  std::vector<std::string> unneeded;
  for (const auto& previous : blobs_.list("best")) release(previous.second, unneeded);
  blobs_.bind(kBest, blobs_.add(manifest.to_text()), std::nullopt, manifest.blobs());
  if (!unneeded.empty()) blobs_.collect(unneeded);
}

bool Checkpoints::load_newest(const std::function<void(const Manifest&)>& load) {
  auto all = blobs_.list(kSteps);
  for (const auto& one : all) known_.insert(one.second);
  for (auto at = all.rbegin(); at != all.rend(); ++at) {
    try {
      load(Manifest::parse(blobs_.read(at->second)));
      return true;
    } catch (const std::exception& error) {
      if (is_fatal_read_error(error)) throw;
      std::fprintf(stderr, "skipping the unreadable checkpoint %s/names/%s: %s\n", directory_.c_str(),
                   at->first.c_str(), error.what());
    }
  }
  return false;
}

}  // namespace troupe::train
