#include "gcs/observer/event_log.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "core/telemetry/text.h"
#include "core/text/strings.h"

namespace troupe::gcs {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(ClusterEvent, time, kind, who, what, failed, causes, node, job, user,
                                   command, others)

bool EventLog::admit(std::uint64_t job, bool failed) {
  auto flood = floods_.find({job, failed});
  if (flood != floods_.end()) ++flood->second.others;
  return flood == floods_.end();
}

std::string EventLog::add(const ClusterEvent& event) {
  if (event.kind != "actor" || ++this_second_[event.failed] <= kEachSecond) return keep(event);
  floods_.try_emplace({event.job, event.failed}, event);
  return {};
}

std::vector<std::string> EventLog::end_second() {
  std::vector<std::string> out;
  for (const auto& [of, event] : std::exchange(floods_, {})) out.push_back(keep(event));
  this_second_[0] = this_second_[1] = 0;
  return out;
}

std::string EventLog::keep(const ClusterEvent& event) {
  nlohmann::json all = event;
  all["format"] = 1;
  if (!event.owner.empty()) all["owner"] = event.owner;
  auto& kept = kept_[event.failed];
  if (kept.size() == limit_) kept.pop_front();
  kept.push_back(
      {++number_, event.job, event.time, event.failed, event.node, text::dump_json(all), event.owner});
  return kept.back().line;
}

void EventLog::restore(const std::string& line) try {
  nlohmann::json all = nlohmann::json::parse(line);
  auto event = all.get<ClusterEvent>();
  event.owner = all.value("owner", "");
  keep(event);
} catch (const nlohmann::json::exception&) {
  return;  // The head was killed while it wrote this line.
}

std::vector<const EventLog::Entry*> EventLog::in_order() const {
  std::vector<const Entry*> out;
  for (const auto& kept : kept_)
    for (const Entry& entry : kept) out.push_back(&entry);
  std::inplace_merge(out.begin(), out.begin() + std::ssize(kept_[0]), out.end(),
                     [](const Entry* a, const Entry* b) { return a->number < b->number; });
  return out;
}

std::vector<std::string> EventLog::lines() const {
  std::vector<std::string> out;
  for (const Entry* entry : in_order()) out.push_back(entry->line);
  return out;
}

std::string EventLog::find(const Query& wanted, const Visibility& visibility) const {
  std::string rows;
  std::size_t total = 0;
  std::vector<const Entry*> all = in_order();
  std::reverse(all.begin(), all.end());
  for (const Entry* entry : all) {
    bool fits =
        entry->time >= wanted.since * 1000 && (wanted.job == 0 || wanted.job == entry->job) &&
        (wanted.node.empty() || wanted.node == entry->node) && (wanted.state != "failed" || entry->failed) &&
        telemetry::mentions(entry->line, wanted.words) && visibility.shows({entry->owner, entry->job});
    if (!fits || ++total <= wanted.skip || (wanted.limit > 0 && total > wanted.skip + wanted.limit)) continue;
    rows.append(rows.empty() ? "" : ",").append(entry->line);
  }
  return "{\"total\":" + std::to_string(total) + ",\"rows\":[" + rows + "]}";
}

}  // namespace troupe::gcs
