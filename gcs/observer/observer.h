// The head's monitoring data: metrics, events, notes, alerts, the timeline and costs. It only reads the
// control store. Its data is not in the store, and no decision of the head depends on it.
//
// Owner: HeadState. Thread: the control thread. It is pure, except for the head's log, the event file
// and the webhook.
#pragma once

#include <map>
#include <set>
#include <unordered_map>

#include "core/telemetry/metric_table.h"
#include "gcs/control_store/control_store.h"
#include "gcs/observer/event_file.h"
#include "gcs/observer/status_store.h"
#include "gcs/observer/timeline.h"
#include "gcs/observer/webhook.h"

namespace troupe::gcs {

// Describes a batch job or the job of a driver. It returns an empty string for an unknown ID.
std::string command_of(const ControlStore& core, JobId id);

class Observer {
 public:
  // `core` must be restored, and must outlive this object.
  Observer(const ControlStore& core, const std::string& events_file, Time now,
           std::shared_ptr<Webhook> webhook = {}, std::size_t kept_events = EventLog::kKept);

  // cluster_events.cpp. Call applied() with the results of each event of the control store.
  void applied(const Actions& actions, const std::vector<IncarnationOver>& over, Time now);
  void alive(ActorId actor, Time now);
  void record_event(ClusterEvent event, bool calls_webhook = false);

  // observer.cpp. Both return for how long the sender should record a timeline.
  Time report(ProcessId from, const Author& author, telemetry::Report update, Time now);
  Time report(NodeId from, telemetry::Report update, Time now);
  bool session_gone(ProcessId process);  // Returns whether the process had announced its exit.
  void store_took(Time time, Time now);
  void tick(Time now);  // Call it once a second.
  void record_until(Time end) { record_until_ = end; }

  std::multimap<std::string, std::string> alarms(Time now,
                                                 const Visibility& visibility = {}) const;  // Text by cause.
  telemetry::Use use_of(const ActorRecord& actor) const;  // Returns the usage of its process.
  double cost_of(JobId job) const;
  std::string metrics(Time now, bool is_store_ready) const;  // cluster_metrics.cpp
  std::string overview(Time now) const;                      // Returns the JSON that overview.cpp describes.
  const EventLog& events() const { return events_; }
  const StatusStore& boards() const { return boards_; }
  const Timeline& timeline() const { return timeline_; }

 private:
  struct SeenNode {
    bool leaves = false;
    std::unordered_map<std::uint64_t, telemetry::Use> uses;
    std::map<std::string, double> busy_gpus;  // By the labels of their metric.
    std::vector<NodeFault> faults;
  };
  struct Utilization {
    Time at = 0;
    double gpus = 0, reserved_gpus = 0, busy_gpus = 0, cpus = 0, reserved_cpus = 0;
  };
  Utilization utilization(Time now) const;  // overview.cpp
  void record_utilization(Time now);
  void check_faults(const NodeRecord& node, SeenNode& seen, Time now);
  static std::uint64_t source_of(NodeId node) { return ~node.value; }  // It is not a process ID.
  Time take(std::uint64_t source, const Author& author, const telemetry::Report& update, Time now);
  void count(const char* name, const char* help, const telemetry::Labels& labels = {});
  void check_changes(NodeId id, Time now);
  void check_changes(JobId id, Time now);
  void ended(const IncarnationOver& over, Time now);
  bool is_recorded(JobId job, Time now) const { return now < record_until_ || recorded_.contains(job); }
  void add_costs(Time passed);  // cluster_metrics.cpp

  const ControlStore& core_;
  telemetry::MetricTable metrics_;
  EventLog events_;
  EventFile file_;
  StatusStore boards_;
  Timeline timeline_;
  std::shared_ptr<Webhook> webhook_;  // It may be null.
  std::map<NodeId, SeenNode> nodes_;  // The live nodes.
  std::set<JobId> running_, recorded_;
  std::set<std::uint64_t> due_[2];  // The nodes and the jobs that changed in this second.
  std::set<ProcessId> leaving_;
  std::map<ActorId, Time> unplaced_;  // Since when actors of recorded jobs are pending.
  std::map<ActorId, std::pair<Time, std::string>> looping_;  // The expiry and text of crash loop alerts.
  std::map<JobId, double> costs_;
  std::deque<Utilization> history_;
  std::deque<Time> slow_writes_;  // Their completion times.
  std::uint64_t writes_ = 0;
  Time writing_ = 0, record_until_ = 0, ticked_;
};

}  // namespace troupe::gcs
