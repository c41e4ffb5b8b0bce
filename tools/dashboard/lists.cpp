#include "tools/dashboard/lists.h"

#include <fmt/core.h>

#include "actors/jobs/queries.h"
#include "core/text/strings.h"
#include "gcs/head/user_wire.h"
#include "gcs/jobs/records.h"
#include "tools/client/fleet_view.h"
#include "tools/client/job_views.h"
#include "tools/client/observer_queries.h"
#include "tools/client/use_views.h"
#include "tools/client/users.h"
#include "tools/client/views.h"
#include "tools/dashboard/job_rows.h"
#include "tools/dashboard/rows.h"
#include "tools/dashboard/workflow_rows.h"

namespace troupe::tools {
namespace {

using nlohmann::json;
using Fields = std::map<std::string, std::string>;

constexpr std::uint32_t kShownAuditEntries = 1000;

// Returns the CPUs and GPUs that are reserved, by queue and user.
json reserved_by_users(HeadClient& client) {
  std::map<std::string, std::map<std::string, std::map<std::string, double>>> sums;
  jobs::JobFilter running{.states = {JobState::running, JobState::stopping}, .with_programs = true};
  for (const jobs::BatchJob& job : jobs::list_batch_jobs(client, running)) {
    for (const char* resource : {"cpu", "gpu"})
      if (double amount = job.spec->total(resource); amount > 0)
        sums[job.spec->queue][job.spec->user][resource] += amount;
  }
  return sums;
}

json queue_rows(HeadClient& client) {
  json users = reserved_by_users(client);
  auto answer = client.wait(client.admin().queuesRequest().send());
  json out = json::array();
  for (auto view : answer.getQueues()) {
    out.push_back({{"queue", view.getQueue().getName().cStr()},
                   {"parent", view.getQueue().getParent().cStr()},
                   {"weight", view.getQueue().getWeight()},
                   {"share", view.getShare()},
                   {"running", view.getRunning()},
                   {"waiting", view.getWaiting()},
                   {"users", users.value(view.getQueue().getName().cStr(), json::object())},
                   {"used", to_json(view.getUsed())}});
    out.back().update(queue_bounds(view.getQueue()));
  }
  return out;
}

json gangs_of(const wire::Admin::QueuesResults::Reader& answer) {
  json out = json::array();
  for (auto gang : answer.getGangs()) {
    if (gang.getRemoved() || gang.getState().getPhase() != wire::GangPhase::WAITING) continue;
    if (gcs::job_of_gang({gang.getState().getGang()})) continue;  // pending_rows() adds the batch jobs.
    out.push_back({{"gang", gang.getSpec().getName().cStr()},
                   {"queue", gang.getSpec().getQueue().cStr()},
                   {"priority", gang.getSpec().getPriority()},
                   {"job", gang.getJob()},
                   {"submitted", gang.getSubmittedUnix()},
                   {"waiting", gang.getState().getWaiting().cStr()}});
  }
  return out;
}

std::uint64_t number_in(const std::string& text) { return std::strtoull(text.c_str(), nullptr, 10); }

// Adds "user" to each row, and "job_name".
void add_users_of_jobs(HeadClient& client, json& rows) {
  if (rows.empty()) return;
  auto answer = client.wait(observer(client).findJobsRequest().send());
  std::map<std::uint64_t, wire::FoundJob::Reader> jobs;
  for (auto job : answer.getJobs()) jobs.emplace(job.getView().getJob(), job);
  for (json& row : rows) {
    auto found = jobs.find(row["job"].get<std::uint64_t>());
    row["user"] = found != jobs.end() ? found->second.getUser().cStr() : "";
    row["job_name"] = found != jobs.end() ? found->second.getView().getName().cStr() : "";
  }
}

// Has the gangs of programs, and the oldest batch jobs with one row for each array.
json pending_rows(HeadClient& client, const Fields& query) {
  json rows = gangs_of(client.wait(client.admin().queuesRequest().send()));
  add_users_of_jobs(client, rows);
  jobs::JobPage waiting = jobs::list_job_page(client, {.states = {JobState::waiting}, .folds_arrays = true},
                                              {.limit = Rows::kOnAPage});
  for (const jobs::BatchJob& job : waiting.jobs) {
    bool is_array = !job.state_counts.empty();
    rows.push_back({{"job", is_array ? job.submission : job.id},
                    {"job_name", job.spec->name + (is_array ? "[*]" : "")},
                    {"is_array", is_array},
                    {"queue", job.spec->queue},
                    {"priority", job.spec->priority},
                    {"user", job.spec->user},
                    {"submitted", job.submitted_ms / 1000},
                    {"waiting", note_of(job)}});
  }
  json out = Rows(rows).select(query);
  if (waiting.total > waiting.jobs.size())
    out["note"] =
        fmt::format("only some of the {} waiting jobs and arrays are listed here; see Jobs", waiting.total);
  return out;
}

json user_rows(HeadClient& client) {
  json out = json::array();
  auto answer = client.wait(users_admin(client).listUsersRequest().send());
  for (auto entry : answer.getUsers()) {
    gcs::User user = gcs::read(entry);
    out.push_back({{"name", user.name},
                   {"role", gcs::to_string(user.role)},
                   {"account", user.account},
                   {"phase", user.is_revoked ? "revoked" : "active"}});
  }
  return out;
}

json usage_rows(capnp::List<wire::JobUsage>::Reader totals) {
  constexpr double kSecondsPerHour = 3600;
  json out = json::array();
  for (auto usage : totals) {
    out.push_back({{"user", usage.getUser().cStr()},
                   {"queue", usage.getQueue().cStr()},
                   {"cpu_hours", usage.getCpuSeconds() / kSecondsPerHour},
                   {"gpu_hours", usage.getGpuSeconds() / kSecondsPerHour},
                   {"cost", usage.getCost()}});
  }
  return out;
}

// Covers the last `days`, or all time if that is 0.
json recent_usage(HeadClient& client, std::uint64_t days) {
  constexpr std::int64_t kSecondsPerDay = 86'400;
  constexpr std::uint64_t kMaxDays = 3650;
  if (days == 0) return usage_rows(client.wait(jobs::jobs_admin(client).jobUsageRequest().send()).getUsage());
  auto request = jobs::jobs_admin(client).usageReportRequest();
  request.setSinceUnixMs(
      (std::time(nullptr) - static_cast<std::int64_t>(std::min(days, kMaxDays)) * kSecondsPerDay) * 1000);
  request.setUntilUnixMs(INT64_MAX);
  return usage_rows(client.wait(request.send()).getUsage());
}

// The head returns only the visitor's own entries, except to administrators.
json audit_rows(HeadClient& client) {
  auto request = users_admin(client).auditLogRequest();
  request.setLimit(kShownAuditEntries);
  json out = json::array();
  auto answer = client.wait(request.send());
  for (auto line : answer.getEntries()) {
    json entry = json::parse(line.cStr(), nullptr, false);
    if (!entry.is_object()) continue;
    entry["phase"] = entry.value("denied", false) ? "denied" : "done";
    out.push_back(std::move(entry));
  }
  return out;
}

// Queries one of the long lists, which the head filters itself.
json searched(HeadClient& client, bool of_actors, Fields& query) {
  std::uint64_t page = std::clamp<std::uint64_t>(number_in(query["page"]), 1, 1'000'000);
  gcs::Query wanted{query["q"],
                    query["phase"],
                    query["node"],
                    query["sort"],
                    number_in(query["job"]),
                    0,
                    (page - 1) * Rows::kOnAPage,
                    Rows::kOnAPage};
  json out;
  if (of_actors) {
    auto found = find_actors(client, wanted);
    out = {{"total", found.getTotal()}, {"rows", actor_rows(found.getActors())}};
    add_users_of_jobs(client, out["rows"]);
  } else {
    out = query_events(client, wanted);
  }
  out["page"] = page;
  out["pages"] = std::max(page, (out["total"].get<std::uint64_t>() + Rows::kOnAPage - 1) / Rows::kOnAPage);
  return out;
}

json summary(HeadClient& client) {
  json out = to_json(client.wait(client.admin().statusRequest().send()).getCluster());
  out["nodes"] = std::count_if(out["nodes"].begin(), out["nodes"].end(),
                               [](const json& node) { return node["alive"] == true; });
  out["jobs_running"] = count_running_jobs(client);
  out["alarms"] = query_alerts(client);
  gcs::User visitor = gcs::read(client.wait(users_admin(client).whoAmIRequest().send()).getUser());
  out["visitor"] = {{"name", visitor.name}, {"role", gcs::to_string(visitor.role)}};
  return out;
}

}  // namespace

std::optional<std::string> answer_page(HeadClient& client, const std::string& name, Fields query) {
  if (name == "notes") return query_notes(client, query["board"], number_in(query["since"]));
  if (name == "overview") return client.wait(observer(client).overviewRequest().send()).getJson().cStr();
  json out;
  if (name == "cluster") out = summary(client);
  if (name == "actors" || name == "ends") out = searched(client, name == "actors", query);
  if (name == "nodes") out = Rows(query_nodes(client)).select(query);
  if (name == "autoscaler") out = to_json(query_fleet(client));
  if (name == "workflows") out = Rows(workflow_rows(client)).select(query);
  if (name == "jobs") out = select_job_rows(client, query);
  if (name == "queues") out = Rows(queue_rows(client)).select(query);
  if (name == "users") out = Rows(user_rows(client)).select(query);
  if (name == "usage") {
    json rows = recent_usage(client, number_in(std::exchange(query["days"], "")));
    out = Rows(rows).select(query);
  }
  if (name == "job_use") out = query_current_use(client, query["node"]);
  if (name == "audit") out = Rows(audit_rows(client)).select(query);
  if (name == "gangs") out = pending_rows(client, query);
  if (out.is_null()) return {};
  return text::dump_json(out);
}

}  // namespace troupe::tools
