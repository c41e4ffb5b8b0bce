// squeue
#include <fmt/core.h>

#include <algorithm>
#include <cmath>

#include "core/os/process.h"
#include "core/text/strings.h"
#include "runtime/slurm/hostlist.h"
#include "tools/troupe/slurm/columns.h"
#include "tools/troupe/slurm/commands.h"
#include "tools/troupe/slurm/job_listing.h"

namespace troupe::tools::slurm_commands {
namespace {

constexpr SlurmOption kSqueueOptions[] = {
    {"--all", 'a', none},  // No queue is hidden.
    {"--array", 'r', none},
    {"--clusters", 'M'},
    {"--format", 'o'},
    {"--Format", 'O'},
    {"--jobs", 'j'},
    {"--long", 'l', none},
    {"--me", 0, none},
    {"--name", 'n'},
    {"--nodelist", 'w'},
    {"--noheader", 'h', none},
    {"--partition", 'p'},
    {"--sort", 'S'},
    {"--states", 't'},
    {"--user", 'u'},
    {"--start", 0, none, refused, "`troupe job list` shows when a job is expected to start"},
};

std::string nodes_or_reason(const JobLine& row) {
  bool has_reason = row.job->state == JobState::waiting || row.reason() != "None";
  return has_reason ? "(" + row.reason() + ")" : row.nodes();
}

std::string time_left(const JobLine& row) {
  if (row.spec().time_limit == 0) return "UNLIMITED";
  return short_duration(std::max<std::int64_t>(row.spec().time_limit - row.elapsed(), 0));
}

std::string gpus_per_node(const JobLine& row) {
  double gpus = row.spec().resources.amount("gpu");
  return gpus == 0 ? "N/A" : fmt::format("gres:gpu:{:.0f}", std::ceil(gpus));
}

constexpr Field<JobLine> kSqueueFields[] = {
    {{'i', "JobArrayID", "JOBID"}, [](const JobLine& row) -> std::string { return row.id(); }},
    {{'A', "JobID", "JOBID"},
     [](const JobLine& row) -> std::string {
       return std::to_string(row.indexes.size() > 1 ? row.job->submission : row.job->id);
     }},
    {{'F', "ArrayJobID", "ARRAY_JOB_ID"},
     [](const JobLine& row) -> std::string { return std::to_string(row.job->submission); }},
    {{'K', "ArrayTaskID", "ARRAY_TASK_ID"},
     [](const JobLine& row) -> std::string { return row.indexes.empty() ? "N/A" : row.array_indexes(); }},
    {{'j', "Name", "NAME"}, [](const JobLine& row) -> std::string { return row.spec().name; }},
    {{'u', "UserName", "USER"}, [](const JobLine& row) -> std::string { return row.user(); }},
    {{'P', "Partition", "PARTITION"}, [](const JobLine& row) -> std::string { return row.spec().queue; }},
    {{'t', "StateCompact", "ST"},
     [](const JobLine& row) -> std::string { return std::string(state_of(*row.job).code); }},
    {{'T', "State", "STATE"},
     [](const JobLine& row) -> std::string { return std::string(state_of(*row.job).name); }},
    {{'r', "Reason", "REASON"}, [](const JobLine& row) -> std::string { return row.reason(); }},
    {{'M', "TimeUsed", "TIME"},
     [](const JobLine& row) -> std::string { return short_duration(row.elapsed()); }},
    {{'l', "TimeLimit", "TIME_LIMIT"},
     [](const JobLine& row) -> std::string {
       return row.spec().time_limit == 0 ? "UNLIMITED" : short_duration(row.spec().time_limit);
     }},
    {{'V', "SubmitTime", "SUBMIT_TIME"},
     [](const JobLine& row) -> std::string { return date_and_time(row.job->submitted_ms, "N/A"); }},
    {{'S', "StartTime", "START_TIME"},
     [](const JobLine& row) -> std::string { return date_and_time(row.start(), "N/A"); }},
    {{'e', "EndTime", "END_TIME"},
     [](const JobLine& row) -> std::string { return date_and_time(row.expected_end(), "N/A"); }},
    {{'D', "NumNodes", "NODES"},
     [](const JobLine& row) -> std::string { return std::to_string(row.spec().nodes); }},
    {{'C', "NumCPUs", "CPUS"}, [](const JobLine& row) -> std::string { return std::to_string(row.cpus()); }},
    {{'c', "MinCPUs", "MIN_CPUS"},
     [](const JobLine& row) -> std::string { return std::to_string(row.cpus() / row.spec().nodes); }},
    {{'m', "MinMemory", "MIN_MEMORY"},
     [](const JobLine& row) -> std::string { return memory_size(row.spec().resources.amount("memory")); }},
    {{0, "tres-alloc", "TRES_ALLOC"},
     [](const JobLine& row) -> std::string {
       return trackable_resources(row.spec().resources, row.spec().nodes);
     }},
    {{'N', "NodeList", "NODELIST"}, [](const JobLine& row) -> std::string { return row.nodes(); }},
    {{'B', "BatchHost", "EXEC_HOST"},
     [](const JobLine& row) -> std::string {
       return row.attempt() == nullptr ? "n/a" : row.attempt()->nodes.front();
     }},
    {{'x', "ExcNodes", "EXC_NODES"},
     [](const JobLine& row) -> std::string { return slurm::compress_hostlist(row.spec().excluded_nodes); }},
    {{'E', "Dependency", "DEPENDENCY"},
     [](const JobLine& row) -> std::string { return or_null(row.dependencies()); }},
    {{'Q', "PriorityLong", "PRIORITY"},
     [](const JobLine& row) -> std::string { return std::to_string(row.spec().priority); }},
    {{'Z', "WorkDir", "WORK_DIR"}, [](const JobLine& row) -> std::string { return row.workdir(); }},
    {{'o', "Command", "COMMAND"}, [](const JobLine& row) -> std::string { return or_null(row.command()); }},
    {{'k', "Comment", "COMMENT"},
     [](const JobLine& row) -> std::string { return or_null(row.spec().comment); }},
    {{'a', "Account", "ACCOUNT"}, [](const JobLine&) -> std::string { return "(null)"; }},
    {{'q', "QOS", "QOS"}, [](const JobLine&) -> std::string { return "(null)"; }},
    {{0, "StdOut", "STDOUT"}, [](const JobLine& row) -> std::string { return row.output_file(false); }},
    {{0, "StdErr", "STDERR"}, [](const JobLine& row) -> std::string { return row.output_file(true); }},
    {{0, "RestartCnt", "RESTART_COUNT"},
     [](const JobLine& row) -> std::string { return std::to_string(row.restarts()); }},
    {{'R', "ReasonList", "NODELIST(REASON)"}, nodes_or_reason},
    {{'L', "TimeLeft", "TIME_LEFT"}, time_left},
    {{'b', "tres-per-node", "TRES_PER_NODE"}, gpus_per_node},
    {{0, "Gres", "TRES_PER_NODE"}, gpus_per_node},
};

Layout squeue_layout(const CommandLine& line) {
  using enum Layout::Syntax;
  if (line.has("--Format")) return {names, line.value("--Format"), kSqueueFields};
  if (line.has("--format")) return {letters, line.value("--format"), kSqueueFields};
  if (line.has("--long")) return {letters, "%.18i %.9P %.8j %.8u %.8T %.10M %.9l %.6D %R", kSqueueFields};
  if (std::string format = environment_value("SQUEUE_FORMAT2"); !format.empty())
    return {names, format, kSqueueFields};
  return {letters, environment_value("SQUEUE_FORMAT", "%.18i %.9P %.8j %.8u %.2t %.10M %.6D %R"),
          kSqueueFields};
}

// Numbers and durations have no leading zeros, so the shorter one is the smaller.
std::pair<std::int64_t, std::string> sort_key(const JobLine& row, const Field<JobLine>& field) {
  if (field.letter == 'i') return {row.job->id, ""};
  if (field.letter == 'Q') return {row.spec().priority, ""};
  if (field.letter == 'm') return {row.spec().resources.amount("memory"), ""};
  if (field.letter == 't' || field.letter == 'T') return {static_cast<std::int64_t>(row.job->state), ""};
  std::string value = field.value(row);
  bool is_numeric = std::string_view("AFMlLDCc").find(field.letter) != std::string_view::npos;
  return {is_numeric ? value.size() : 0, value};
}

// The first key is the most significant, so it is applied last.
void sort_lines(std::vector<JobLine>& rows, const std::string& keys) {
  std::vector<std::string> all = split_list(keys);
  std::ranges::reverse(all);
  for (const std::string& key : all) {
    char letter = key.back() == 'p' ? 'Q' : key.back();
    const auto* field = std::ranges::find(kSqueueFields, letter, &FieldName::letter);
    bool has_valid_sign = text::is_one_of(std::string_view(key).substr(0, key.size() - 1), {"", "+", "-"});
    if (field == std::end(kSqueueFields) || !has_valid_sign)
      GivenOption{"--sort", key}.refuse("letters of --format, each with an optional sign");
    std::ranges::stable_sort(rows, [&](const JobLine& one, const JobLine& other) {
      return key.front() == '-' ? sort_key(other, *field) < sort_key(one, *field)
                                : sort_key(one, *field) < sort_key(other, *field);
    });
  }
}

}  // namespace

int run_squeue(const Words& words) {
  CommandLine line(words, kSqueueOptions);
  line.refuse_operands();
  Layout layout = squeue_layout(line);
  JobQuery query = read_job_query(line);
  query.ids = line.list("--jobs");
  query.only_unfinished = query.states.empty();
  jobs::JobSession session = open_session();
  FoundJobs found = find_jobs(session, query);
  // Scripts wait for this message, which Slurm gives only if a single job is asked for.
  if (query.ids.size() == 1 && !found.unknown_ids.empty()) throw Failed("Invalid job id specified");
  std::vector<JobLine> rows = make_lines(found.jobs, !line.has("--array"));
  if (query.ids.empty() && query.names.empty())
    std::erase_if(rows, [](const JobLine& row) {
      return row.job->has_finished() && row.job->ended_ms < row.now - kMinJobAgeMs;
    });
  sort_lines(rows, line.value("--sort", environment_value("SQUEUE_SORT", "P,t,-p")));
  std::vector<Layout::Cells> cells;
  cells.reserve(rows.size());
  for (const JobLine& row : rows) cells.push_back(layout.cells(row, kSqueueFields));
  bool has_header = !line.has("--noheader");
  fmt::print("{}{}", has_header && line.has("--long") ? long_listing_title() : "",
             layout.text(cells, has_header));
  return kOk;
}

}  // namespace troupe::tools::slurm_commands
