#include "actors/train/loops/checkpoint_index.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "actors/support/checked.h"

namespace troupe::train {
namespace {

constexpr int kIndexVersion = 1;

}  // namespace

CheckpointIndex CheckpointIndex::parse(const std::string& text, const std::string& place) {
  CheckpointIndex index;
  try {
    const auto json = nlohmann::json::parse(text);
    if (json.at("version") != kIndexVersion)
      throw_invalid("the checkpoints in {} have version {}, and this release reads version {}", place,
                    json["version"].dump(), kIndexVersion);
    for (const auto& entry : json.at("checkpoints")) {
      const std::string name = entry.at("name");
      if (name.empty() || name.starts_with('.') || name.find('/') != name.npos)
        throw_invalid("the name of a checkpoint in {} must be that of a directory, got \"{}\"", place, name);
      index.entries.push_back({entry.at("report"), name, entry.at("metrics"), std::nullopt});
      if (entry.at("score").is_number()) index.entries.back().score = entry["score"].get<double>();
    }
  } catch (const nlohmann::json::exception& error) {
    throw_invalid("the list of checkpoints in {} is damaged: {}", place, error.what());
  }
  return index;
}

std::string CheckpointIndex::to_text() const {
  nlohmann::json json = {{"version", kIndexVersion}, {"checkpoints", nlohmann::json::array()}};
  for (const Entry& entry : entries)
    json["checkpoints"].push_back({{"report", entry.report},
                                   {"name", entry.name},
                                   {"metrics", entry.metrics},
                                   {"score", entry.score ? nlohmann::json(*entry.score) : nlohmann::json()}});
  return json.dump(1) + "\n";
}

std::vector<std::string> CheckpointIndex::names() const {
  std::vector<std::string> all(entries.size());
  std::ranges::transform(entries, all.begin(), &Entry::name);
  return all;
}

std::vector<std::string> CheckpointIndex::keep(std::size_t count) {
  std::vector<Entry> worst_first = entries;
  std::ranges::stable_sort(worst_first, {}, &Entry::score);
  std::vector<std::string> surplus;
  for (std::size_t i = 0; i + count < worst_first.size(); ++i)
    if (worst_first[i].report != entries.back().report) surplus.push_back(worst_first[i].name);
  std::erase_if(entries, [&](const Entry& entry) { return std::ranges::count(surplus, entry.name) > 0; });
  return surplus;
}

}  // namespace troupe::train
