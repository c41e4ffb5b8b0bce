#include "gcs/head/damage.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>
#include <unordered_map>

#include "core/base/log.h"
#include "gcs/head/record_codec.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMostLines = 20;  // a lost record of a job may take thousands of actors along

// The key may be what is damaged; that of an actor is not the id that people know.
std::string shown_field(const std::string& field) {
  std::string text = field.substr(0, 60);
  std::replace_if(text.begin(), text.end(), [](char c) { return c < ' ' || c > '~'; }, '?');
  ActorId actor{text.starts_with("actors/") ? std::strtoull(text.c_str() + 7, nullptr, 10) : 0};
  return actor ? text + " (actor " + to_string(actor) + ")" : text;
}

}  // namespace

void Damage::unreadable(const Batch& repairs, const std::vector<Entry>& left) {
  for (const Write& write : repairs)
    if (write.table == StoreTable::quarantine) quarantined_.insert(write.key);
  for (const Entry& entry : left) quarantined_.insert(entry.key);
}

void Damage::dangling(const std::vector<Dangling>& all, const Tables& tables, Batch& repairs) {
  if (all.empty()) return;
  std::unordered_map<std::string, const Entry*> records;
  for (const Entry& entry : tables[static_cast<std::size_t>(StoreTable::actors)]) records[entry.key] = &entry;
  dangling_ = all.size();
  for (const Dangling& one : all) {
    if (lines_.size() < kMostLines) {
      lines_.push_back("actor " + to_string(one.actor) + ": " + one.wrong + "; " + one.outcome);
    }
    if (!one.set_aside) continue;
    quarantined_.insert("actors/" + std::to_string(one.actor.value));
    quarantine(StoreTable::actors, *records.at(std::to_string(one.actor.value)), repairs);
  }
}

void Damage::write_to_log() const {
  for (const std::string& line : warnings()) log(Level::warning, line);
}

std::vector<std::string> Damage::warnings() const {
  std::vector<std::string> all;
  if (!quarantined_.empty()) {
    std::string line =
        fmt::format("{} unusable records were moved to troupe:quarantine", quarantined_.size());
    auto field = quarantined_.begin();
    for (std::size_t i = 0; i < kMostLines && field != quarantined_.end(); ++i)
      line += (i == 0 ? ": " : ", ") + shown_field(*field++);
    all.push_back(field == quarantined_.end() ? line : line + " and others");
  }
  all.insert(all.end(), lines_.begin(), lines_.end());
  if (dangling_ > lines_.size()) {
    all.push_back(fmt::format("{} more actors referred to records that are missing from the store",
                              dangling_ - lines_.size()));
  }
  return all;
}

}  // namespace troupe::gcs
