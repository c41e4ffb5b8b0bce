#include "gcs/observer/observer.h"

#include <fmt/core.h>

#include <cmath>

#include "core/telemetry/notes.h"
#include "core/telemetry/series.h"

namespace troupe::gcs {
namespace {

constexpr Time kSlowWrite = 500, kWritesCount = 60'000;
constexpr std::size_t kSlowWrites = 3;
constexpr Time kLastSlices = 5'000;  // Slices may arrive this long after a job's end.

}  // namespace

Observer::Observer(const ControlStore& core, const std::string& events_file, Time now,
                   std::shared_ptr<Webhook> webhook, std::size_t kept_events)
    : core_(core),
      events_(kept_events),
      file_(events_file, events_),
      boards_(static_cast<std::uint64_t>(now) * 1000),
      webhook_(std::move(webhook)),
      ticked_(now) {
  for (const auto& [id, node] : core.nodes())
    if (node.phase != NodePhase::dead) nodes_[id].faults = node.health.faults();
  for (const auto& [id, job] : core.jobs()) check_changes(id, now);
}

void Observer::count(const char* name, const char* help, const telemetry::Labels& labels) {
  metrics_.add({telemetry::Kind::counter, name, telemetry::write_labels(labels), help, 1});
}

Time Observer::take(std::uint64_t source, const Author& author, const telemetry::Report& update, Time now) {
  for (const auto& sample : update.samples)
    if (!metrics_.add(sample, source))
      count("troupe_series_refused_total",
            "Uses of metric series that were rejected because of the series limits.");
  for (const auto& note : update.notes) boards_.put(note, source, author);
  return std::max<Time>(record_until_ - now, 0);
}

Time Observer::report(ProcessId from, const Author& author, telemetry::Report update, Time now) {
  if (update.last) leaving_.insert(from);
  const ProcessRecord* process = core_.process(from);
  const JobRecord* job = process != nullptr ? core_.job(process->job) : nullptr;
  if (job == nullptr) return take(from.value, author, update, now);
  const NodeRecord* node = core_.node(process->node);
  std::string where = node != nullptr ? node->info.name : "";
  for (const auto& ending : update.endings)
    record_event({now,
                  "job",
                  ending.what,
                  ending.failed ? "has failed" : "has ended",
                  ending.failed,
                  {ending.why},
                  where,
                  process->job.value});
  if (!update.slices.empty()) {
    const ActorRecord* actor = process->light ? nullptr : process->hosted.first();
    std::string what =
        actor != nullptr ? actor->spec->class_name + " " + to_string(actor->spec->actor) : "light actors";
    timeline_.add(process->job.value,
                  (node != nullptr ? what + " on " + where : job->info.name) + ", process " + to_string(from),
                  std::move(update.slices));
  }
  return take(from.value, author, update, now);
}

Time Observer::report(NodeId from, telemetry::Report update, Time now) {
  auto seen = nodes_.find(from);
  const NodeRecord* node = core_.node(from);
  if (seen == nodes_.end() || node == nullptr) return 0;
  seen->second.leaves |= update.last;
  for (const auto& sample : update.samples) {
    if (sample.name == "troupe_gpu_busy_ratio")
      seen->second.busy_gpus[sample.labels] = std::isfinite(sample.value) ? sample.value : 0;
  }
  for (const auto& error : update.endings) {
    record_event({now,
                  "node",
                  fmt::format("{} of node {}", error.what, node->info.name),
                  "had an error, and stays in service",
                  false,
                  {error.why},
                  node->info.name});
  }
  if (!update.uses.empty()) seen->second.uses.clear();
  for (const auto& use : update.uses) seen->second.uses[use.process] = use;
  if (!update.slices.empty() && (!recorded_.empty() || now < record_until_ + kLastSlices))
    timeline_.add(0, "node " + node->info.name, std::move(update.slices));
  return take(source_of(from), {}, update, now);
}

bool Observer::session_gone(ProcessId process) {
  metrics_.forget(process.value);
  boards_.forget(process.value);
  return leaving_.erase(process) > 0;
}

void Observer::store_took(Time time, Time now) {
  ++writes_;
  writing_ += time;
  if (time >= kSlowWrite) slow_writes_.push_back(now);
  if (slow_writes_.size() > kSlowWrites) slow_writes_.pop_front();
}

void Observer::tick(Time now) {
  // A record is written only once per turn, even if it is created and finished in that turn.
  for (std::uint64_t id : std::exchange(due_[0], {})) check_changes(NodeId{id}, now);
  for (std::uint64_t id : std::exchange(due_[1], {})) check_changes(JobId{id}, now);
  for (const std::string& line : events_.end_second()) file_.add(line);
  std::erase_if(looping_, [&](const auto& one) { return one.second.first <= now; });
  std::erase_if(recorded_, [&](JobId id) {
    const JobRecord* job = core_.job(id);
    return job == nullptr || (job->ended && job->live == 0 && now > job->ended_at + kLastSlices);
  });
  add_costs(std::max<Time>(now - std::exchange(ticked_, now), 0));
  record_utilization(now);
}

std::multimap<std::string, std::string> Observer::alarms(Time now, const Visibility& visibility) const {
  std::multimap<std::string, std::string> out;
  for (const auto& [key, words] : boards_.texts(telemetry::kAlertBoard, visibility))
    out.emplace(key.substr(0, key.find_first_of(std::string_view(":\0", 2))), words);
  for (const auto& [id, seen] : nodes_) {
    const NodeRecord* node = seen.faults.empty() ? nullptr : core_.node(id);
    if (node == nullptr) continue;
    for (const NodeFault& fault : seen.faults)
      out.emplace("out_of_service", fault.describe(node->info.name) + "; `troupe drain " + node->info.name +
                                        " --undo` returns it");
  }
  for (const auto& [id, node] : core_.nodes()) {
    if (node.is_down && !node.drain && core_.latest_node(node.info.name) == id)
      out.emplace("node_down",
                  fmt::format("node {0} is down: {1}; `troupe drain {0}` keeps it for repairs, and "
                              "`troupe kill node:{0}` forgets it",
                              node.info.name, node.reason));
  }
  if (std::string problem = webhook_ ? webhook_->problem() : ""; !problem.empty())
    out.emplace("webhook", problem);
  for (const auto& [id, loop] : looping_) {
    const ActorRecord* actor = core_.actor(id);
    if (actor != nullptr && visibility.shows({actor->spec->user, actor->job.value}))
      out.emplace("restart_loop", loop.second);
  }
  if (slow_writes_.size() == kSlowWrites && now - slow_writes_.front() < kWritesCount)
    out.emplace("slow_store",
                "the head's store is slow: writes take 500ms or more, which delays spawns and kills; check "
                "Redis's disk and the network path to it");
  return out;
}

telemetry::Use Observer::use_of(const ActorRecord& actor) const {
  auto node = nodes_.find(actor.node);
  if (node == nodes_.end()) return {};
  auto use = node->second.uses.find(actor.process.value);
  return use != node->second.uses.end() ? use->second : telemetry::Use();
}

double Observer::cost_of(JobId job) const { return costs_.contains(job) ? costs_.at(job) : 0; }

}  // namespace troupe::gcs
