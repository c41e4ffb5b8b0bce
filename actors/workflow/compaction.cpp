#include "actors/workflow/compaction.h"

#include <nlohmann/json.hpp>

namespace troupe::workflow {
namespace {

constexpr std::size_t kKeptRuns = 10, kSpareResults = 10;

// Each record states some facts, and is needed as long as it is the last one to state any of them.
class Facts {
 public:
  using Topic = std::vector<std::string>;

  // Only the latest `limit` values of a topic count.
  void note(std::size_t record, const Topic& topic, const std::string& value = "", std::size_t limit = 1) {
    auto& values = topics_[topic];
    std::erase_if(values, [&](const auto& entry) { return entry.first == value; });
    values.emplace_back(value, record);
    if (values.size() > limit) values.erase(values.begin());
  }

  std::size_t last_record(const Topic& topic) const { return topics_.at(topic).back().second; }

  std::set<std::size_t> needed_records() const {
    std::set<std::size_t> records;
    for (const auto& topic : topics_)
      for (const auto& value : topic.second) records.insert(value.second);
    return records;
  }

 private:
  std::map<Topic, std::vector<std::pair<std::string, std::size_t>>> topics_;
};

// Notes whose paths the record takes or releases. `before` does not have the record yet.
void note_former_owners(Facts& facts, std::size_t index, const nlohmann::json& entry, const History& before) {
  std::vector<std::string> paths = entry.value("outputs", std::vector<std::string>());
  bool releases = entry.contains("released");
  if (releases) paths.push_back(entry["released"]);
  bool claims = entry.value("state", "") == "running" ||
                (entry.value("state", "") == "succeeded" && entry.value("stale_reason", "").empty());
  if (!releases && !claims) return;
  for (const std::string& path : paths) {
    for (const auto* owned : before.writers.overlapping(path)) {
      const auto& [former, writer] = *owned;
      if (writer.step == entry.value("step", "")) continue;
      facts.note(facts.last_record({"claimed", former}), {"owned before", writer.step, former, path});
      facts.note(index, {releases ? "released from" : "taken from", writer.step, former, path});
    }
  }
  for (const std::string& path : paths) facts.note(index, {releases ? "released" : "claimed", path});
}

bool has_same_stale_steps(const History& first, const History& second) {
  return std::ranges::equal(first.steps, second.steps, [](const auto& a, const auto& b) {
    return a.second.stale_reason.empty() == b.second.stale_reason.empty();
  });
}

void note_step(Facts& facts, std::size_t index, const std::string& name, const StepRecord& record,
               std::size_t kept_results) {
  facts.note(index, {"step", name});
  for (const std::string& path : record.added) facts.note(index, {"added", path});
  for (const std::string& path : record.reclaimed) facts.note(index, {"added", path});
  for (const std::string& path : record.written) facts.note(index, {"written", path});
  if (!record.is_result() || !record.digests) return;
  facts.note(index, {"result", name}, key_of(record.fingerprint) + record.observation.value_or(""),
             kept_results);
  for (const auto& [path, digest] : *record.digests)
    facts.note(index, {"version", path}, digest, kept_results);
}

}  // namespace

// Runs that are interrupted add records, but no reports.
bool is_due_for_compaction(const History& history, std::size_t records, std::size_t keep_versions) {
  constexpr std::size_t kRecordsPerResult = 8;
  return history.endings.size() >= 2 * kKeptRuns ||
         records > (history.steps.size() + 1) * (keep_versions + kSpareResults) * kRecordsPerResult;
}

std::vector<std::string> essential_records(std::vector<std::string> records, std::size_t keep_versions) {
  Facts facts;
  History history;
  for (std::size_t index = 0; index < records.size(); ++index) {
    auto entry = nlohmann::json::parse(records[index]);
    note_former_owners(facts, index, entry, history);
    replay(history, records[index]);
    if (entry.contains("upgraded_from")) facts.note(index, {"time"});
    if (entry.contains("success")) facts.note(index, {"report"}, entry["run"], kKeptRuns);
    if (std::string name = entry.value("step", ""); !name.empty())
      note_step(facts, index, name, history.steps.at(name), keep_versions + kSpareResults);
  }
  std::vector<std::string> needed;
  History compacted;
  for (std::size_t index : facts.needed_records()) replay(compacted, needed.emplace_back(records[index]));
  // Steps that have taken nested paths from each other can depend on further records, until they run again.
  if (!has_same_stale_steps(history, compacted)) return records;
  return needed;
}

}  // namespace troupe::workflow
