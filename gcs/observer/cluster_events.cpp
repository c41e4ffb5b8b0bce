// Derives the observer's events from the control store's changes.
#include <fmt/core.h>
#include <nlohmann/json.hpp>

#include <algorithm>

#include "core/base/log.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "gcs/control_store/program_text.h"
#include "gcs/jobs/command_text.h"
#include "gcs/observer/observer.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxTextBytes = 1000, kMaxCauses = 8, kMaxWatched = 10'000, kMaxLoops = 20;
constexpr std::uint32_t kLoop = 3;  // This many consecutive failures are a crash loop.
constexpr Time kCrashLoopAlertDuration = 60'000;
constexpr std::int64_t kNsOfMs = 1'000'000;

std::string variable_of(const JobInfo& job, const std::string& name) {
  return find_variable(job.environment, name).value_or("").substr(0, kMaxTextBytes);
}

std::string title_of(const ActorRecord& actor) {
  return "actor " + to_string(actor.spec->actor) + " (" + actor.spec->class_name +
         (actor.spec->name.empty() ? "" : " " + actor.spec->name.substr(0, kMaxTextBytes)) + ")";
}

// Chat services such as Slack show `text`, and interpret these three characters in it.
std::string webhook_body(const ClusterEvent& event, const std::string& why) {
  std::string summary;
  for (char c : event.who + " " + event.what + why)
    summary += c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : std::string(1, c);
  return text::dump_json(nlohmann::json{{"format", 1},
                                        {"text", summary},
                                        {"time", event.time / 1000},
                                        {"kind", event.kind},
                                        {"failed", event.failed},
                                        {"job", event.job},
                                        {"node", event.node},
                                        {"user", event.user},
                                        {"causes", event.causes}});
}

}  // namespace

std::string command_of(const ControlStore& core, JobId id) {
  if (const BatchJob* job = core.batch().job(id))
    return "troupe job submit " + command_text(core.batch().spec(*job).command);
  const JobRecord* job = core.job(id);
  return job != nullptr ? command_text(program_command(job->info)) : "";
}

void Observer::record_event(ClusterEvent event, bool calls_webhook) {
  event.user = core_.user_of({event.job});
  if (const std::string* owner = core_.owner_of({event.job})) event.owner = *owner;
  event.command = command_of(core_, {event.job});
  for (std::string& cause : event.causes) cause.resize(std::min(cause.size(), kMaxTextBytes));
  std::string line = events_.add(event),
              why = event.causes.empty() ? "" : ": " + event.causes[0].substr(0, event.causes[0].find('\n'));
  file_.add(line);
  if (webhook_ && calls_webhook) webhook_->post(webhook_body(event, why));
  if (!line.empty() && (event.failed || event.kind != "actor" || event.what == "restarts"))
    log(Level::info, event.who + " " + event.what + why +
                         (event.command.empty() ? "" : " [" + event.user + ": " + event.command + "]"));
  if (is_recorded({event.job}, event.time) || (event.job == 0 && !recorded_.empty()))
    timeline_.add(event.job, "head",
                  {{event.who + " " + event.what, event.failed ? "failure" : "event",
                    event.causes.empty() ? "" : event.causes[0], event.time * kNsOfMs}});
}

void Observer::check_faults(const NodeRecord& node, SeenNode& seen, Time now) {
  const std::string& name = node.info.name;
  for (const NodeFault& fault : node.health.faults()) {
    auto is_same = [&](const NodeFault& other) {
      return other.gpu == fault.gpu && other.cause == fault.cause;
    };
    if (std::any_of(seen.faults.begin(), seen.faults.end(), is_same)) continue;
    count("troupe_node_faults_total", "Faults that took a node or a GPU out of service.",
          {{"cause", fault.cause}});
    record_event({now, "node", fault.subject(name), "is out of service", true, {fault.reason}, name}, true);
  }
  std::set<std::int32_t> reported;
  for (const NodeFault& fault : node.health.faults()) reported.insert(fault.gpu);
  for (const NodeFault& fault : seen.faults) {
    if (reported.insert(fault.gpu).second)
      record_event({now, "node", fault.subject(name), "is back in service", false, {}, name});
  }
  seen.faults = node.health.faults();
}

void Observer::check_changes(NodeId id, Time now) {
  const NodeRecord* node = core_.node(id);
  if (node != nullptr && node->phase != NodePhase::dead) {
    if (nodes_.try_emplace(id).second)
      record_event({now, "node", "node " + node->info.name, "has joined", false, {}, node->info.name});
    check_faults(*node, nodes_.at(id), now);
    return;
  }
  auto seen = nodes_.extract(id);
  if (!seen) return;
  metrics_.forget(source_of(id));
  boards_.forget(source_of(id));
  if (node == nullptr) return;
  bool failed = node->end_cause == EndCause::lost && !seen.mapped().leaves;
  if (failed) count("troupe_nodes_lost_total", "Nodes that were lost unexpectedly.");
  record_event({now,
                "node",
                "node " + node->info.name,
                failed ? "is lost" : "has left",
                failed,
                {node->reason},
                node->info.name},
               failed);
}

void Observer::check_changes(JobId id, Time now) {
  const JobRecord* job = core_.job(id);
  if (job != nullptr && !job->ended) {
    if (running_.insert(id).second && variable_of(job->info, "TROUPE_TIMELINE") == "1") recorded_.insert(id);
  } else if (running_.erase(id) > 0 && job != nullptr) {
    bool failed = job->end_cause == EndCause::lost;
    record_event({now,
                  "job",
                  "job " + to_string(id),
                  failed          ? "has failed"
                  : job->live > 0 ? "goes on detached"  // wording: a stored value
                                  : "has ended",
                  failed,
                  {job->reason},
                  "",
                  id.value},
                 !job->queue.empty() && !job->info.batch_job);
  }
}

void Observer::ended(const IncarnationOver& over, Time now) {
  unplaced_.erase(over.actor);
  if (over.final) looping_.erase(over.actor);
  const ActorRecord* actor = core_.actor(over.actor);
  if (actor == nullptr || !over.why) return;  // It is a driver, or its record was already removed.
  bool failed = over.why->kind != ErrorKind::cancelled && !core_.ending();
  if (!over.final)
    count("troupe_actor_restarts_total", "Actor restarts.", {{"class", actor->spec->class_name}});
  if (failed)
    count("troupe_actor_failures_total", "Actor incarnations that exited unexpectedly.",
          {{"class", actor->spec->class_name}});
  if (failed && !over.final && actor->history.strikes >= kLoop &&
      (looping_.size() < kMaxLoops || looping_.contains(over.actor)))
    looping_[over.actor] = {
        now + kCrashLoopAlertDuration,
        fmt::format("{} is in a restart loop after {} consecutive failures: {}", title_of(*actor),
                    actor->history.strikes,
                    over.why->message.substr(0, std::min(kMaxTextBytes, over.why->message.find('\n'))))};
  if (!events_.admit(actor->job.value, failed)) return;
  ClusterEvent event{now, "actor", title_of(*actor),
                     !over.final ? "restarts"
                     : failed    ? "has failed"
                                 : "has ended",
                     failed};
  event.job = actor->job.value;
  for (const Error* why = over.why.get(); why != nullptr && event.causes.size() < kMaxCauses;
       why = why->cause.get())
    event.causes.push_back(why->message.substr(0, kMaxTextBytes));
  if (const NodeRecord* node = core_.node(over.why->node ? over.why->node : actor->history.suspect))
    event.node = node->info.name;
  record_event(std::move(event));
}

void Observer::applied(const Actions& actions, const std::vector<IncarnationOver>& over, Time now) {
  auto each = [&](Table table, auto visit) {
    for (const Action& action : actions)
      if (const auto* change = std::get_if<Persist>(&action.what);
          change != nullptr && change->table == table)
        visit(change->id);
  };
  each(Table::nodes, [&](std::uint64_t id) { check_changes(NodeId{*due_[0].insert(id).first}, now); });
  each(Table::jobs, [&](std::uint64_t id) { check_changes(JobId{*due_[1].insert(id).first}, now); });
  for (const IncarnationOver& one : over) ended(one, now);
  for (const Action& action : actions) {
    const auto* update = std::get_if<JobUpdate>(&action.what);
    if (update == nullptr) continue;
    if (update->failed && !update->is_unknown)
      count("troupe_job_failures_total", "Attempts of batch jobs that failed.");
    const char* what = update->is_unknown ? "is unknown"
                       : update->restarts ? "restarts"
                       : update->failed   ? "has failed"
                                          : "has ended";
    record_event({now,
                  "job",
                  "job " + to_string(update->job),
                  what,
                  update->failed,
                  {update->cause},
                  update->node,
                  update->job.value},
                 !update->restarts);
  }
  if (recorded_.empty() && now >= record_until_) return;
  each(Table::actors, [&](std::uint64_t id) {
    const ActorRecord* actor = core_.actor({id});
    bool waits = actor != nullptr && actor->phase != ActorPhase::alive && actor->phase != ActorPhase::dead;
    if (waits && is_recorded(actor->job, now) && unplaced_.size() < kMaxWatched)
      unplaced_.try_emplace({id}, now);
  });
}

void Observer::alive(ActorId id, Time now) {
  auto since = unplaced_.extract(id);
  const ActorRecord* actor = since ? core_.actor(id) : nullptr;
  const NodeRecord* node = actor != nullptr ? core_.node(actor->node) : nullptr;
  if (node == nullptr) return;
  timeline_.add(
      actor->job.value, "head",
      {{"place " + actor->spec->class_name, "placement", title_of(*actor) + " on " + node->info.name,
        since.mapped() * kNsOfMs, (now - since.mapped()) * kNsOfMs + 1}});
}

}  // namespace troupe::gcs
