// sacct
#include <fmt/core.h>

#include <algorithm>
#include <ctime>

#include "actors/jobs/begin_time.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "tools/troupe/slurm/columns.h"
#include "tools/troupe/slurm/commands.h"
#include "tools/troupe/slurm/job_listing.h"

namespace troupe::tools::slurm_commands {
namespace {

constexpr SlurmOption kSacctOptions[] = {
    {"--allclusters", 'L', none},
    {"--allocations", 'X', none},
    {"--allusers", 'a', none},
    {"--array", 0, none},
    {"--brief", 'b', none},
    {"--clusters", 'M'},
    {"--delimiter"},
    {"--endtime", 'E'},
    {"--format", 'o'},
    {"--helpformat", 'e', none},
    {"--jobs", 'j'},
    {"--name"},
    {"--nodelist", 'N'},
    {"--noheader", 'n', none},
    {"--parsable", 'p', none},
    {"--parsable2", 'P', none},
    {"--partition", 'r'},
    {"--starttime", 'S'},
    {"--states", 's'},
    {"--user", 'u'},
    {"--duplicates", 'D', none, refused, "`troupe job status` shows all attempts of a job"},
};

std::string step_suffix(const JobLine& row) { return row.is_batch_step ? ".batch" : ""; }
std::uint32_t node_count(const JobLine& row) { return row.is_batch_step ? 1 : row.spec().nodes; }

// A job counts as running until its outcome is certain.
std::string accounted_state(const JobLine& row) {
  return row.attempt() != nullptr && !row.job->has_finished() ? "RUNNING"
                                                              : std::string(state_of(*row.job).name);
}

std::string total_cpu_time(const JobLine& row) {
  std::int64_t ms = row.attempt() == nullptr ? 0 : row.attempt()->use.cpu_time();
  if (ms == 0 || ms >= 3'600'000) return long_duration(ms);
  return fmt::format("{:02}:{:02}.{:03}", ms / 60'000, ms / 1000 % 60, ms % 1000);
}

constexpr Field<JobLine> kSacctFields[] = {
    {{0, "JobID", "", -12}, [](const JobLine& row) -> std::string { return row.id() + step_suffix(row); }},
    {{0, "JobIDRaw", "", -12},
     [](const JobLine& row) -> std::string {
       return std::to_string(row.indexes.size() > 1 ? row.job->submission : row.job->id) + step_suffix(row);
     }},
    {{0, "JobName", "", 10},
     [](const JobLine& row) -> std::string { return row.is_batch_step ? "batch" : row.spec().name; }},
    {{0, "User", "", 9},
     [](const JobLine& row) -> std::string { return row.is_batch_step ? "" : row.user(); }},
    {{0, "Partition", "", 10},
     [](const JobLine& row) -> std::string { return row.is_batch_step ? "" : row.spec().queue; }},
    {{0, "Account", "", 10}, [](const JobLine&) -> std::string { return ""; }},
    {{0, "QOS", "", 10}, [](const JobLine&) -> std::string { return ""; }},
    {{0, "Cluster", "", 10}, [](const JobLine&) -> std::string { return kClusterName; }},
    {{0, "ExitCode", "", 8}, [](const JobLine& row) -> std::string { return row.exit_code(); }},
    {{0, "Reason", "", 22},
     [](const JobLine& row) -> std::string { return row.is_batch_step ? "" : row.reason(); }},
    {{0, "AllocCPUS", "", 10}, [](const JobLine& row) -> std::string { return std::to_string(row.cpus()); }},
    {{0, "NCPUS", "", 10}, [](const JobLine& row) -> std::string { return std::to_string(row.cpus()); }},
    {{0, "ReqCPUS", "", 8}, [](const JobLine& row) -> std::string { return std::to_string(row.cpus()); }},
    {{0, "NNodes", "", 8}, [](const JobLine& row) -> std::string { return std::to_string(node_count(row)); }},
    {{0, "AllocNodes", "", 10},
     [](const JobLine& row) -> std::string {
       return std::to_string(row.attempt() == nullptr ? 0 : node_count(row));
     }},
    {{0, "NodeList", "", 15},
     [](const JobLine& row) -> std::string {
       return row.attempt() == nullptr ? "None assigned" : row.nodes();
     }},
    {{0, "ReqMem", "", 10},
     [](const JobLine& row) -> std::string {
       return row.is_batch_step ? "" : memory_size(row.spec().total("memory"));
     }},
    {{0, "ReqTRES", "", 10},
     [](const JobLine& row) -> std::string {
       return row.is_batch_step ? "" : trackable_resources(row.spec().resources, node_count(row));
     }},
    {{0, "AllocTRES", "", 10},
     [](const JobLine& row) -> std::string {
       return row.attempt() == nullptr ? "" : trackable_resources(row.spec().resources, node_count(row));
     }},
    {{0, "Submit", "", 19},
     [](const JobLine& row) -> std::string { return date_and_time(row.job->submitted_ms, "Unknown"); }},
    {{0, "Start", "", 19},
     [](const JobLine& row) -> std::string {
       return date_and_time(row.start(), row.job->has_finished() ? "None" : "Unknown");
     }},
    {{0, "End", "", 19},
     [](const JobLine& row) -> std::string { return date_and_time(row.job->ended_ms, "Unknown"); }},
    {{0, "Elapsed", "", 10}, [](const JobLine& row) -> std::string { return long_duration(row.elapsed()); }},
    {{0, "ElapsedRaw", "", 10},
     [](const JobLine& row) -> std::string { return std::to_string(row.elapsed() / 1000); }},
    {{0, "Timelimit", "", 10},
     [](const JobLine& row) -> std::string {
       return row.is_batch_step            ? ""
              : row.spec().time_limit == 0 ? "UNLIMITED"
                                           : long_duration(row.spec().time_limit);
     }},
    {{0, "TimelimitRaw", "", 10},
     [](const JobLine& row) -> std::string {
       return row.is_batch_step            ? ""
              : row.spec().time_limit == 0 ? "UNLIMITED"
                                           : std::to_string((row.spec().time_limit + 59'999) / 60'000);
     }},
    {{0, "CPUTime", "", 10},
     [](const JobLine& row) -> std::string {
       return long_duration(row.elapsed() / 1000 * 1000 * row.cpus());
     }},
    {{0, "CPUTimeRAW", "", 10},
     [](const JobLine& row) -> std::string { return std::to_string(row.elapsed() / 1000 * row.cpus()); }},
    {{0, "MaxRSS", "", 10},
     [](const JobLine& row) -> std::string {
       return row.is_batch_step ? fmt::format("{}K", row.attempt()->use.peak_memory() / 1024) : "";
     }},
    {{0, "Priority", "", 10},
     [](const JobLine& row) -> std::string {
       return row.is_batch_step ? "" : std::to_string(row.spec().priority);
     }},
    {{0, "WorkDir", "", 20},
     [](const JobLine& row) -> std::string { return row.is_batch_step ? "" : row.workdir(); }},
    {{0, "Comment", "", 14},
     [](const JobLine& row) -> std::string { return row.is_batch_step ? "" : row.spec().comment; }},
    {{0, "State", "", 10}, accounted_state},
    {{0, "TotalCPU", "", 10}, total_cpu_time},
};

Layout sacct_layout(const CommandLine& line) {
  std::string format = line.has("--brief") ? "JobID,State,ExitCode" : "";
  for (const std::string& field : line.list("--format")) format += "," + field;
  if (format.empty())
    format = environment_value("SACCT_FORMAT", "JobID,JobName,Partition,Account,AllocCPUS,State,ExitCode");
  Layout layout(Layout::Syntax::accounting, format, kSacctFields);
  if (line.has("--parsable") || line.has("--parsable2"))
    layout.separate_with(line.value("--delimiter", "|"), !line.has("--parsable2"));
  return layout;
}

// Returns Unix milliseconds. Unlike the time of --begin, a time of day is that of today.
std::int64_t parse_listing_time(const GivenOption& option, std::time_t now) {
  std::string value = option.value;
  const std::string today = local_time(now, "%Y-%m-%d");
  if (value == "now") return (now + 1) * 1000;
  if (value.starts_with("now-") || value.starts_with("now+")) {
    if (auto offset = jobs::parse_begin_time("now+" + value.substr(4), 0))
      return now * 1000 + (value[3] == '-' ? -*offset : *offset);
  }
  if (value == "today" || value == "midnight") value = today;
  if (value.find(':') == 2) value = today + "T" + value;
  if (std::optional<std::time_t> date = jobs::parse_date(value)) return *date * 1000;
  option.refuse("YYYY-MM-DD[THH:MM[:SS]], HH:MM, today, now, or a time such as now-2days");
}

}  // namespace

int run_sacct(const Words& words) {
  CommandLine line(words, kSacctOptions);
  line.refuse_operands();
  if (line.has("--helpformat")) {
    for (const FieldName& field : kSacctFields) fmt::print("{}\n", field.name);
    return kOk;
  }
  Layout layout = sacct_layout(line);
  JobQuery query = read_job_query(line);
  query.details = layout.has_field("MaxRSS") || layout.has_field("TotalCPU");
  for (const std::string& id : line.list("--jobs")) {
    std::size_t dot = id.find('.');
    if (dot != std::string::npos && id.substr(dot) != ".batch")
      GivenOption{"--jobs", id}.refuse(
          "a job or its step \"batch\", because Troupe does not record the steps of srun");
    query.ids.push_back(id.substr(0, dot));
  }
  if (query.ids.empty() && query.users.empty() && !line.has("--allusers")) query.users = {own_user()};
  // It is not a state of sacct, which reports such jobs as running.
  if (std::ranges::any_of(query.states, [](const std::string& state) {
        return text::is_one_of(text::lowercase(state), {"r", "running"});
      }))
    query.states.emplace_back("COMPLETING");
  std::time_t now = std::time(nullptr);
  std::int64_t since = query.ids.empty() || line.has("--starttime")
                           ? parse_listing_time({"--starttime", line.value("--starttime", "today")}, now)
                           : 0;
  std::int64_t until =
      line.has("--endtime") ? parse_listing_time({"--endtime", line.value("--endtime")}, now) : INT64_MAX;

  jobs::JobSession session = open_session();
  FoundJobs found = find_jobs(session, query);
  std::erase_if(found.jobs, [&](const jobs::BatchJob& job) {
    return job.submitted_ms > until || (job.has_finished() && job.ended_ms < since);
  });
  std::vector<Layout::Cells> cells;
  for (JobLine& row : make_lines(found.jobs, !line.has("--array"))) {
    cells.push_back(layout.cells(row, kSacctFields));
    row.is_batch_step = row.attempt() != nullptr && !row.spec().interactive && !line.has("--allocations");
    if (row.is_batch_step) cells.push_back(layout.cells(row, kSacctFields));
  }
  fmt::print("{}", layout.text(cells, !line.has("--noheader")));
  return kOk;
}

}  // namespace troupe::tools::slurm_commands
