// Derives metrics from the head's tables. Their names and units are stable, as users' dashboards use them.
#include <algorithm>

#include "core/telemetry/series.h"
#include "gcs/observer/observer.h"

namespace troupe::gcs {
namespace {

constexpr Time kCostRetention = 3'600'000;  // After a batch job has finished.

}  // namespace

void Observer::add_costs(Time passed) {
  std::erase_if(costs_, [&](const auto& one) {
    const BatchJob* batch = core_.batch().job(one.first);
    bool is_recent = batch != nullptr && (!batch->is_finished() || ticked_ - batch->ended < kCostRetention);
    return core_.job(one.first) == nullptr && !is_recent;
  });
  for (const auto& [holder, allocation] : core_.allocations()) {
    if (allocation.terms.price > 0)
      costs_[allocation.job] += allocation.terms.price * static_cast<double>(passed) / 3'600'000;
  }
}

std::string Observer::metrics(Time now, bool is_store_ready) const {
  telemetry::MetricTable table;
  auto add = [&](std::string_view name, const char* help, double value,
                 const telemetry::Labels& labels = {}) {
    table.add({name.ends_with("_total") ? telemetry::Kind::counter : telemetry::Kind::gauge,
               std::string(name), telemetry::write_labels(labels), help, value});
  };
  std::size_t alive = 0;
  for (const auto& [id, node] : core_.nodes()) {
    const NodeSlots* slots = core_.placement().node(id);
    if (node.phase != NodePhase::alive || slots == nullptr) continue;
    ++alive;
    for (const auto& [name, units] : node.info.resources.all()) {
      telemetry::Labels labels = {{"node", node.info.name}, {"resource", name}};
      add("troupe_node_resources", "Total resources of a node.", slots->total().amount(name), labels);
      add("troupe_node_resources_free", "Unreserved resources of a node.", slots->free().amount(name),
          labels);
    }
  }
  add("troupe_nodes", "Nodes by state.", alive, {{"state", "alive"}});
  add("troupe_nodes", "Nodes by state.", core_.nodes().size() - alive, {{"state", "gone"}});
  for (ActorPhase phase : {ActorPhase::pending, ActorPhase::starting, ActorPhase::alive,
                           ActorPhase::restarting, ActorPhase::dead})
    add("troupe_actors", "Actors by state.", core_.count(phase), {{"state", to_string(phase)}});
  const JobTable& batch = core_.batch();
  add("troupe_jobs_running", "Running batch jobs, and jobs whose driver is connected.",
      running_.size() + batch.running().size());
  add("troupe_jobs_waiting", "Batch jobs that are waiting or held.",
      batch.jobs().size() - batch.finished().size() - batch.running().size());
  add("troupe_store_ready", "Whether the head's store is responding (1) or not (0).", is_store_ready ? 1 : 0);
  add("troupe_store_writes_total", "Batches written to the store.", writes_);
  add("troupe_store_write_seconds_total", "Time spent writing batches to the store.",
      static_cast<double>(writing_) / 1000);
  for (const auto& queue : core_.scheduler().queues()) {
    add("troupe_queue_gangs", "Gangs by queue and state.", queue.running,
        {{"queue", queue.name}, {"state", "running"}});
    add("troupe_queue_gangs", "Gangs by queue and state.", queue.waiting,
        {{"queue", queue.name}, {"state", "waiting"}});
  }
  for (const auto& [job, cost] : costs_)
    add("troupe_job_cost_total", "Cost of a job's reservations, based on node prices.", cost,
        {{"job_id", to_string(job)}});
  std::map<std::string, int> causes = {{"restart_loop", 0}, {"slow_rank", 0},  {"idle_gpu", 0},
                                       {"disk", 0},         {"slow_store", 0}, {"out_of_service", 0},
                                       {"node_down", 0},    {"webhook", 0}};
  for (const auto& [cause, words] : alarms(now)) ++causes[cause];
  for (const auto& [cause, number] : causes)
    add("troupe_alarms", "Active alerts by cause; `troupe status` shows their messages.", number,
        {{"cause", cause}});
  return table.text() + metrics_.text();
}

}  // namespace troupe::gcs
