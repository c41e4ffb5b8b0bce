#include "tools/dashboard/job_rows.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <numeric>
#include <utility>

#include "actors/jobs/queries.h"
#include "core/text/strings.h"
#include "tools/client/job_views.h"
#include "tools/client/observer_queries.h"
#include "tools/dashboard/rows.h"

namespace troupe::tools {
namespace {

using nlohmann::json;
using JobQuery = std::map<std::string, std::string>;

// Up to this many batch jobs are fetched, so that any field can be searched and sorted.
constexpr std::uint32_t kMaxFetchedJobs = 1000;

// The rows of findJobs, which has all drivers but only some of the batch jobs.
struct KnownJobs {
  json drivers = json::array();
  std::map<std::uint64_t, json> batch;
};

void add_reservations(json& row, const jobs::BatchJob& program) {
  json summary = job_summary_json(program);
  for (const char* key : {"queue", "gpus", "node", "nodes"}) row[key] = summary[key];
  if (program.state == JobState::waiting) row["note"] = program.reason;
}

KnownJobs known_jobs(HeadClient& client) {
  KnownJobs known;
  std::map<std::uint64_t, jobs::BatchJob> programs;
  for (jobs::BatchJob& program :
       jobs::list_job_page(client, {.with_programs = true, .with_ended_programs = true}, {}).programs)
    programs[program.id] = std::move(program);
  for (json& row : query_jobs(client)) {
    auto id = row["job"].get<std::uint64_t>();
    if (row["pid"] == 0) {
      known.batch[id] = std::move(row);
      continue;
    }
    // The serving commands are programs only in order to call the controller.
    if (row["phase"] == "ended" && row["command"].get<std::string>().starts_with("troupe serve ")) continue;
    row["state"] = row["phase"];
    if (!row.contains("submitted")) {
      std::int64_t end = row["ended"] == 0 ? std::time(nullptr) : row["ended"].get<std::int64_t>();
      row["run_time"] = std::max<std::int64_t>(end - row["started"].get<std::int64_t>(), 0);
    }
    if (programs.contains(id)) add_reservations(row, programs[id]);
    known.drivers.push_back(std::move(row));
  }
  return known;
}

const char* phase_of(JobState state) {
  if (state >= JobState::succeeded) return "ended";
  return state == JobState::waiting ? "waiting" : "running";
}

// `job` stands for the jobs of its array that match the query.
json array_row(const jobs::BatchJob& job) {
  JobState state = state_of_array(job.state_counts);
  json row = job_summary_json(job);
  row.update({{"job", job.submission},
              {"members", std::accumulate(job.state_counts.begin(), job.state_counts.end(), 0U)},
              {"array_index", nullptr},
              {"nodes", json::array()},
              {"state", name_of(state)},
              {"phase", phase_of(state)},
              {"note", note_of(job)},
              {"batch", true},
              {"submitted", true},
              {"command", text::quoted_command(job.spec->command)},
              {"started", job.submitted_ms / 1000}});
  return row;
}

json batch_row(const jobs::BatchJob& job, const KnownJobs& known) {
  if (!job.state_counts.empty()) return array_row(job);
  auto found = known.batch.find(job.id);
  json row =
      found != known.batch.end() ? found->second : json{{"pid", 0}, {"host", ""}, {"actors", 0}, {"cost", 0}};
  row.update(json(job_summary_json(job)));
  std::string ending = name_of(job.state) + (job.reason.empty() ? "" : ": " + job.reason);
  row["batch"] = true;
  row["submitted"] = true;
  row["phase"] = phase_of(job.state);
  row["reason"] = job.has_finished() ? ending : job.reason;
  row["command"] = text::quoted_command(job.spec->command);
  row["started"] = job.submitted_ms / 1000;
  row["run_time"] = job.began_ms == 0 ? json() : json(run_seconds(job));
  return row;
}

// Returns nothing if no batch job can match.
std::optional<jobs::JobFilter> filter_of(HeadClient& client, JobQuery& query) {
  jobs::JobFilter filter{
      .user = query["user"], .queue = query["queue"], .name = query["name"], .node = query["node"]};
  for (JobState state : jobs::kJobStates) {
    bool has_phase = query["phase"].empty() || query["phase"] == phase_of(state);
    if (has_phase && (query["state"].empty() || query["state"] == name_of(state)))
      filter.states.push_back(state);
  }
  if (filter.states.empty()) return std::nullopt;
  const std::string& id = query["job"].empty() ? query["array"] : query["job"];
  filter.folds_arrays = id.empty();
  if (id.empty()) return filter;
  filter.ids = {std::strtoull(id.c_str(), nullptr, 10)};
  if (!jobs::is_batch_job(client, filter.ids.front())) return std::nullopt;
  return filter;
}

bool head_can_page(const JobQuery& query) {
  return std::ranges::all_of(query, [](const auto& field) {
    const auto& [name, value] = field;
    if (name == "sort") return value.empty() || value == "job" || value == "-job";
    return value.empty() || name == "q" || name == "page" || name == "phase" || name == "state" ||
           name == "array";
  });
}

json sorted_by_id(json rows, bool newest_first) {
  auto& list = rows.get_ref<json::array_t&>();
  std::ranges::sort(list, {}, [](const json& row) { return row["job"].get<std::uint64_t>(); });
  if (newest_first) std::ranges::reverse(list);
  return rows;
}

json page_from_head(HeadClient& client, const jobs::JobFilter& filter, JobQuery& query,
                    const KnownJobs& known) {
  Rows drivers(known.drivers);
  json rows = json::array();
  for (const json* row : drivers.matching(query)) rows.push_back(*row);
  std::size_t total = rows.size() + jobs::count_jobs(client, filter);
  std::size_t pages = std::max<std::size_t>((total + Rows::kOnAPage - 1) / Rows::kOnAPage, 1);
  std::size_t page = std::clamp<std::size_t>(std::strtoul(query["page"].c_str(), nullptr, 10), 1, pages);
  // Even if all drivers precede the page, so do `skip` batch jobs. Of the rest, `lead` rows precede it.
  std::size_t offset = (page - 1) * Rows::kOnAPage;
  std::size_t lead = std::min(offset, rows.size());
  jobs::JobRange range{.skip = static_cast<std::uint32_t>(offset - lead),
                       .limit = static_cast<std::uint32_t>(lead + Rows::kOnAPage),
                       .newest_first = query["sort"] == "-job"};
  for (const jobs::BatchJob& job : jobs::list_job_page(client, filter, range).jobs)
    rows.push_back(batch_row(job, known));
  rows = sorted_by_id(std::move(rows), range.newest_first);
  json shown = json::array();
  for (std::size_t i = lead; i < std::min(lead + Rows::kOnAPage, rows.size()); ++i)
    shown.push_back(std::move(rows[i]));
  return {{"total", total}, {"pages", pages}, {"page", page}, {"rows", std::move(shown)}};
}

}  // namespace

json select_job_rows(HeadClient& client, JobQuery query) {
  for (JobState state : jobs::kJobStates) {
    if (query["phase"] == name_of(state) && query["phase"] != phase_of(state))
      query["state"] = std::exchange(query["phase"], "");
  }
  KnownJobs known = known_jobs(client);
  std::optional<jobs::JobFilter> filter = filter_of(client, query);
  if (!filter) return Rows(known.drivers).select(query);
  bool is_long = jobs::count_jobs(client, *filter) > kMaxFetchedJobs;
  if (is_long) filter->words = query["q"];
  std::string note =
      filter->words.empty() ? "" : "the search covers the ID, name, user and queue of batch jobs";
  json out;
  if (is_long && head_can_page(query)) {
    out = page_from_head(client, *filter, query, known);
  } else {
    jobs::JobPage newest =
        jobs::list_job_page(client, *filter, {.limit = kMaxFetchedJobs, .newest_first = true});
    json rows = known.drivers;
    for (const jobs::BatchJob& job : newest.jobs) rows.push_back(batch_row(job, known));
    out = Rows(sorted_by_id(std::move(rows), false)).select(query);
    if (newest.total > newest.jobs.size())
      note = fmt::format("only the newest {} of {} batch jobs; sort by Job to see all", newest.jobs.size(),
                         newest.total);
  }
  if (!note.empty()) out["note"] = note;
  return out;
}

}  // namespace troupe::tools
