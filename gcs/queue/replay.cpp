#include "gcs/queue/replay.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <map>
#include <set>

#include "gcs/placement/topology_plan.h"

namespace troupe::gcs {
namespace {

std::vector<Time> times_of(const std::vector<ReplayedJob>& jobs) {
  std::vector<Time> times;
  for (const ReplayedJob& job : jobs) {
    if (job.ended >= 0) times.push_back(job.ended - job.submitted);
  }
  std::sort(times.begin(), times.end());
  return times;
}

class Player {
 public:
  Player(const std::vector<TraceJob>& trace, const ReplaySettings& settings)
      : trace_(trace), settings_(settings), scheduler_(settings.policy), jobs_(trace.size()) {
    scheduler_.configure(settings.queues, 0);
    if (!settings.ignores_topology) scheduler_.set_levels(settings.levels);
    for (const Resources& node : settings.nodes) {
      const NodeSlots& slots = slots_.emplace_back(node);
      hosts_.push_back({{hosts_.size() + 1}, &slots, 0});
      idle_hosts_.push_back({hosts_.back().id, &idle_slots_.emplace_back(node), 0});
      has_racks_ |= !settings.levels.empty() && !label_value(node, settings.levels.back()).empty();
      max_gpus_ = std::max(max_gpus_, slots.total().amount("gpu"));
      result_.capacity += slots.total().amount("gpu");
    }
    if (max_gpus_ == 0) {
      for (const NodeSlots& slots : slots_) result_.capacity += slots.total().amount("cpu");
    }
    result_.jobs.resize(trace.size());
  }

  Replay run() {
    std::size_t next = 0;
    while (true) {
      Time now = next < trace_.size() ? trace_[next].submitted : std::numeric_limits<Time>::max();
      if (!events_.empty()) now = std::min(now, events_.begin()->first);
      if (auto wake = scheduler_.wake_at(); wake && !events_.empty()) now = std::min(now, *wake);
      if (now == std::numeric_limits<Time>::max()) break;
      while (!events_.empty() && events_.begin()->first <= now) stop(events_.begin()->second, now);
      for (; next < trace_.size() && trace_[next].submitted <= now; ++next) submit(next, now);
      while (settle(now)) {
      }
      result_.load.push_back({now, used_, waiting_});
    }
    for (std::size_t i = 0; i < jobs_.size(); ++i) {
      if (result_.jobs[i].ended < 0 && result_.jobs[i].reason.empty())
        result_.jobs[i].reason = scheduler_.reason(id_of(i));
    }
    return std::move(result_);
  }

 private:
  struct Job {
    std::vector<Resources> bundles;
    std::vector<BundlePlace> places;
    double width = 0;
    Time left = 0;
    Time since = 0;
    Time event = 0;  // When it finishes, or its grace period ends.
  };
  static GangId id_of(std::size_t job) { return {job + 1}; }

  // Uses one node if one is large enough, and otherwise whole nodes.
  std::vector<Resources> bundles_of(const TraceJob& job) const {
    std::vector<Resources> bundles;
    for (double left = job.gpus; bundles.empty() || left > 0;) {
      double here = max_gpus_ > 0 ? std::min(left, max_gpus_) : left;
      Resources bundle;
      (void)bundle.set("gpu", here);
      (void)bundle.set("cpu", job.gpus > 0 ? std::floor(job.cpus * here / job.gpus) : job.cpus);
      bundles.push_back(std::move(bundle));
      left -= here;
    }
    return bundles;
  }

  void submit(std::size_t number, Time now) {
    const TraceJob& traced = trace_[number];
    Job& job = jobs_[number];
    result_.jobs[number].submitted = traced.submitted;
    job.bundles = bundles_of(traced);
    job.width = max_gpus_ > 0 ? traced.gpus : traced.cpus;
    job.left = traced.duration;
    Demand demand{id_of(number), job.bundles, Strategy::pack,
                  traced.queue.empty() ? kDefaultQueue : traced.queue};
    demand.priority = traced.priority;
    demand.submitted = traced.submitted;
    demand.estimate = std::max<Time>(1, traced.estimate > 0 ? traced.estimate : traced.duration);
    demand.preemptible = true;
    demand.notice = settings_.notice;
    if (has_racks_ && !settings_.ignores_topology && settings_.topology_wait > 0 && job.bundles.size() > 1)
      demand.topology = {"", settings_.levels.back(), settings_.topology_wait};
    if (auto checked = scheduler_.check_demand(demand); !checked) {
      result_.jobs[number].reason = checked.error().message;
      return;
    }
    ++waiting_;
    scheduler_.submit(std::move(demand), now);
  }

  void plan_event(std::size_t number, Time at) {
    Job& job = jobs_[number];
    events_.erase({job.event, number});
    job.event = at;
    events_.insert({at, number});
  }

  // The job has finished or was preempted.
  void stop(std::size_t number, Time now) {
    Job& job = jobs_[number];
    events_.erase({job.event, number});
    for (std::size_t i = 0; i < job.places.size(); ++i) {
      std::size_t host = job.places[i].node.value - 1;
      slots_[host].give_back(job.bundles[i], job.places[i].gpus);
      --hosts_[host].live;
    }
    job.places.clear();
    used_ -= job.width;
    job.left -= now - job.since;
    if (job.left <= 0) {
      result_.jobs[number].ended = now;
      scheduler_.ended(id_of(number), now);
      return;
    }
    ++waiting_;
    ++result_.preemptions;
    ++result_.jobs[number].preempted;
    scheduler_.yielded(id_of(number), now);
  }

  void count_split(const Job& job, const std::vector<NodeId>& nodes) {
    if (!has_racks_ || nodes.size() == 1) return;
    const TopologyLevels& levels = settings_.levels;
    auto [needed, is_new] = racks_needed_.try_emplace(job.width, 0);
    if (is_new) {
      auto ideal = plan_in_topology(idle_hosts_, job.bundles, Strategy::pack, levels, {});
      needed->second = count_domains(idle_hosts_, ideal.value_or(nodes), levels, levels.back());
    }
    ++result_.multi_node_starts;
    if (count_domains(hosts_, nodes, levels, levels.back()) > needed->second) ++result_.split_starts;
  }

  // Returns whether anything changed.
  bool settle(Time now) {
    Decisions decisions;
    scheduler_.decide(hosts_, now, decisions);
    for (const Start& start : decisions.start) {
      std::size_t number = start.gang.value - 1;
      Job& job = jobs_[number];
      for (std::size_t i = 0; i < start.nodes.size(); ++i) {
        std::size_t host = start.nodes[i].value - 1;
        job.places.push_back({start.nodes[i], slots_[host].take(job.bundles[i])});
        ++hosts_[host].live;
      }
      if (job.left == trace_[number].duration) result_.jobs[number].started = now;
      job.since = now;
      count_split(job, start.nodes);
      used_ += job.width;
      --waiting_;
      plan_event(number, now + job.left);
      scheduler_.started(start.gang, job.places, now);
    }
    for (const Preempt& preempt : decisions.preempt) {
      std::size_t number = preempt.victim.value - 1;
      if (preempt.leave_by < jobs_[number].event) plan_event(number, preempt.leave_by);
    }
    while (!events_.empty() && events_.begin()->first <= now) stop(events_.begin()->second, now);
    return !decisions.start.empty() || !decisions.preempt.empty();
  }

  const std::vector<TraceJob>& trace_;
  const ReplaySettings& settings_;
  Scheduler scheduler_;
  std::vector<Job> jobs_;
  std::deque<NodeSlots> slots_, idle_slots_;
  std::vector<Host> hosts_, idle_hosts_;
  bool has_racks_ = false;
  std::map<double, std::size_t> racks_needed_;  // By the width of a job.
  double max_gpus_ = 0, used_ = 0;
  std::size_t waiting_ = 0;
  std::set<std::pair<Time, std::size_t>> events_;
  Replay result_;
};

}  // namespace

Replay replay(const std::vector<TraceJob>& trace, const ReplaySettings& settings) {
  return Player(trace, settings).run();
}

Time Replay::makespan() const {
  Time first = std::numeric_limits<Time>::max(), last = 0;
  for (const ReplayedJob& job : jobs) {
    if (job.ended < 0) continue;
    first = std::min(first, job.submitted);
    last = std::max(last, job.ended);
  }
  return std::max<Time>(0, last - first);
}

double Replay::average() const {
  auto times = times_of(jobs);
  double sum = 0;
  for (Time time : times) sum += static_cast<double>(time);
  return times.empty() ? 0 : sum / static_cast<double>(times.size());
}

Time Replay::percentile(double part) const {
  auto times = times_of(jobs);
  if (times.empty()) return 0;
  auto rank = static_cast<std::size_t>(std::ceil(part * static_cast<double>(times.size())));
  return times[std::clamp<std::size_t>(rank, 1, times.size()) - 1];
}

double Replay::utilization() const {
  double busy = 0;
  for (std::size_t i = 0; i + 1 < load.size(); ++i)
    busy += load[i].used * static_cast<double>(load[i + 1].at - load[i].at);
  double whole = capacity * static_cast<double>(makespan());
  return whole > 0 ? busy / whole : 0;
}

}  // namespace troupe::gcs
