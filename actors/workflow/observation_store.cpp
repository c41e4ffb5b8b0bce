#include "actors/workflow/observation_store.h"

#include "actors/support/checked.h"
#include "actors/workflow/file_view.h"
#include "core/os/files.h"
#include "core/text/strings.h"

namespace troupe::workflow {
namespace {

// A file is named after its digest. It has this text, and then each part and its value, which follow a NUL.
constexpr const char* kObservationKind = "troupe observation 1";

}  // namespace

Values parts_of(const Observation& observation, std::string_view kind) {
  Values parts;
  for (auto at = observation.lower_bound(std::string(kind));
       at != observation.end() && at->first.starts_with(kind); ++at)
    parts[at->first.substr(kind.size())] = at->second;
  return parts;
}

const Observation* ObservationStore::find(const std::string& id) {
  if (auto known = known_.find(id); known != known_.end()) return &known->second;
  Result<std::string> content = read_file(directory() / id);
  if (!content || digest_of_text(*content) != id) return nullptr;
  std::vector<std::string> fields = text::split(*content + '\0', '\0');
  if (fields.front() != kObservationKind) return nullptr;
  Observation& observation = known_[id];
  for (std::size_t at = 1; at + 1 < fields.size(); at += 2)
    observation.emplace_hint(observation.end(), std::move(fields[at]), std::move(fields[at + 1]));
  return &observation;
}

std::string ObservationStore::add(Observation observation) {
  if (observation.empty()) return "";
  std::string content = kObservationKind;
  for (const auto& [part, value] : observation)
    content.append(1, '\0').append(part).append(1, '\0').append(value);
  std::string id = digest_of_text(content);
  if (find(id) != nullptr) return id;
  known_[id] = std::move(observation);
  unsaved_[id] = std::move(content);
  return id;
}

void ObservationStore::save(const std::string& id) {
  if (!unsaved_.contains(id)) return;
  std::filesystem::create_directories(directory());
  checked(replace_file(directory() / id, unsaved_[id], {.mode = kSharedFileMode}));
  unsaved_.erase(id);
}

void ObservationStore::remove_others(const std::set<std::string>& ids) {
  int error = 0;
  for (const std::string& id : list_directory(directory(), error)) {
    if (std::error_code ignored; !ids.contains(id)) std::filesystem::remove(directory() / id, ignored);
  }
}

}  // namespace troupe::workflow
