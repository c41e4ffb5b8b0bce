#include "gcs/head/kept_state.h"

#include <algorithm>
#include <set>

#include "core/cluster/shared_service.h"
#include "gcs/head/record_codec.h"

namespace troupe::gcs {
namespace {

constexpr const char* kClusterIdKey = "cluster";  // In the table of the counters.

void erase_table(Tables& tables, StoreTable table, Batch& repairs) {
  for (const Entry& entry : std::exchange(tables[static_cast<std::size_t>(table)], {}))
    repairs.push_back({table, entry.key, std::nullopt});
}

void end_incarnation(StoredActor& actor) {
  if (actor.phase == ActorPhase::starting || actor.phase == ActorPhase::alive)
    actor.phase = ActorPhase::restarting;
  actor.node = {};
  actor.process = {};
  actor.gpus.clear();
  actor.history = {};
}

}  // namespace

Write encode_cluster_id(const std::string& id) { return {StoreTable::counters, kClusterIdKey, id}; }

std::string take_cluster_id(Tables& tables, const std::string& new_id, const std::string& earlier_id,
                            Batch& repairs) {
  std::vector<Entry>& counters = tables[static_cast<std::size_t>(StoreTable::counters)];
  if (auto found = std::ranges::find(counters, kClusterIdKey, &Entry::key); found != counters.end()) {
    std::string id = found->value;
    counters.erase(found);
    return id;
  }
  const std::string& id = counters.empty() || earlier_id.empty() ? new_id : earlier_id;
  repairs.push_back(encode_cluster_id(id));
  return id;
}

Snapshot decode_durable_actors(Tables& tables, Batch& repairs) {
  for (std::size_t index = 0; index < static_cast<std::size_t>(StoreTable::quarantine); ++index) {
    auto table = static_cast<StoreTable>(index);
    if (table != StoreTable::jobs && table != StoreTable::actors && table != StoreTable::counters)
      erase_table(tables, table, repairs);
  }
  Snapshot kept = decode(tables, repairs);
  std::set<JobId> services, needed;
  for (const StoredJob& job : kept.jobs)
    if (is_shared_service(job.info.environment)) services.insert(job.info.job);
  std::erase_if(kept.actors, [&](const StoredActor& actor) {
    bool is_deleted = actor.phase == ActorPhase::dead && !actor.is_stopped;
    if (actor.spec->durability && !is_deleted && !services.contains(actor.job)) return false;
    std::string key = std::to_string(actor.spec->actor.value);
    repairs.push_back({StoreTable::actors, key, std::nullopt});
    if (actor.spec->durability) repairs.push_back({StoreTable::journals, key + "/", std::nullopt});
    return true;
  });
  for (StoredActor& actor : kept.actors) {
    end_incarnation(actor);
    needed.insert({actor.job, actor.heir});
    if (actor.upgrade) needed.insert({actor.upgrade->from, actor.upgrade->to});
  }
  std::erase_if(kept.jobs, [&](const StoredJob& job) {
    if (needed.contains(job.info.job)) return false;
    repairs.push_back({StoreTable::jobs, std::to_string(job.info.job.value), std::nullopt});
    return true;
  });
  for (StoredJob& job : kept.jobs) job.ended = true;
  return kept;
}

}  // namespace troupe::gcs
