// sbatch, and srun outside a job. Both submit a job with the options of sbatch.
#include <fmt/core.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <memory>

#include "actors/jobs/sbatch.h"
#include "actors/jobs/submission.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "tools/client/allocation.h"
#include "tools/client/job_output.h"
#include "tools/troupe/slurm/command_line.h"
#include "tools/troupe/slurm/commands.h"
#include "tools/troupe/slurm/node_listing.h"
#include "tools/troupe/slurm/step_request.h"

namespace troupe::tools::slurm_commands {
namespace {

// The variables that stand for options, without their prefix. It is SBATCH_ for sbatch, and SLURM_ for srun.
constexpr std::pair<const char*, const char*> kSbatchVariables[] = {{"ACCOUNT", "--account"},
                                                                    {"ARRAY_INX", "--array"},
                                                                    {"CONSTRAINT", "--constraint"},
                                                                    {"CPUS_PER_GPU", "--cpus-per-gpu"},
                                                                    {"DISTRIBUTION", "--distribution"},
                                                                    {"ERROR", "--error"},
                                                                    {"EXPORT", "--export"},
                                                                    {"GPUS", "--gpus"},
                                                                    {"GPUS_PER_NODE", "--gpus-per-node"},
                                                                    {"GPUS_PER_TASK", "--gpus-per-task"},
                                                                    {"GRES", "--gres"},
                                                                    {"JOB_NAME", "--job-name"},
                                                                    {"MEM_PER_CPU", "--mem-per-cpu"},
                                                                    {"MEM_PER_GPU", "--mem-per-gpu"},
                                                                    {"MEM_PER_NODE", "--mem"},
                                                                    {"OPEN_MODE", "--open-mode"},
                                                                    {"OUTPUT", "--output"},
                                                                    {"PARTITION", "--partition"},
                                                                    {"QOS", "--qos"},
                                                                    {"RESERVATION", "--reservation"},
                                                                    {"SIGNAL", "--signal"},
                                                                    {"TIMELIMIT", "--time"}};
constexpr std::pair<const char*, const char*> kSbatchFlagVariables[] = {{"EXCLUSIVE", "--exclusive"},
                                                                        {"NO_REQUEUE", "--no-requeue"},
                                                                        {"REQUEUE", "--requeue"},
                                                                        {"WAIT", "--wait"}};

constexpr std::pair<const char*, const char*> kSrunVariables[] = {
    {"SLURM_NTASKS", "--ntasks"},
    {"SLURM_NTASKS_PER_NODE", "--ntasks-per-node"},
    {"SLURM_NNODES", "--nodes"},
    {"SLURM_JOB_NUM_NODES", "--nodes"},
    {"SRUN_CPUS_PER_TASK", "--cpus-per-task"}};

void add_if_set(const std::string& variable, const char* option, Words& to) {
  if (std::string value = environment_value(variable.c_str()); !value.empty())
    to.push_back(fmt::format("{}={}", option, value));
}

Words options_of_variables(const std::string& prefix) {
  Words words;
  for (auto [variable, option] : kSbatchVariables) add_if_set(prefix + variable, option, words);
  for (auto [variable, option] : kSbatchFlagVariables)
    if (!environment_value((prefix + variable).c_str()).empty()) words.emplace_back(option);
  return words;
}

bool has_option(std::span<const SlurmOption> known, std::string_view name) {
  return std::ranges::count(known, name, &SlurmOption::name) > 0;
}

void add_as_word(const GivenOption& option, std::span<const SlurmOption> known, Words& to) {
  bool needs_value = std::ranges::find(known, option.name, &SlurmOption::name)->value == required;
  to.push_back(needs_value || !option.value.empty() ? fmt::format("{}={}", option.name, option.value)
                                                    : std::string(option.name));
}

// The script may be a pipe, whose size is unknown.
std::string read_batch_script(const std::string& path) {
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(path.empty() ? stdin : std::fopen(path.c_str(), "re"),
                                                       std::fclose);
  std::string script(jobs::kMaxSlurmScriptBytes + 1, '\0');
  if (file) script.resize(std::fread(script.data(), 1, script.size(), file.get()));
  if (!file || std::ferror(file.get()) != 0)
    throw Failed(fmt::format("Unable to open file {}: {}", text::one_line(path), std::strerror(errno)));
  if (script.size() > jobs::kMaxSlurmScriptBytes)
    throw Failed("a batch script must have at most 1 MiB, got more");
  return script;
}

// Inside a job, this waits for a head that is restarting, because a submission cannot be repeated.
jobs::PreparedJob prepare_when_connected(jobs::JobSession& session, const jobs::ResolvedCommand& command) {
  session.retry([](HeadClient&) { return true; });
  return jobs::prepare_job({.command = command.words}, command, session.head());
}

// Slurm refuses a job that no node can run, and tools would wait for it forever. The head keeps such a job,
// because a node may join. It stays here too if a node is down, since that one may be large enough.
std::uint64_t submit_if_feasible(jobs::JobSession& session, jobs::PreparedJob job) {
  const jobs::Submitted submitted = jobs::submit_job(session, std::move(job));
  if (submitted.reason.empty()) return submitted.id;
  const jobs::JobFilter filter{.ids = {submitted.id}};
  const jobs::JobPage page =
      session.retry([&](HeadClient& client) { return jobs::list_job_page(client, filter, {}); });
  if (page.jobs.empty() || page.jobs.front().wait_reason != WaitReason::infeasible) return submitted.id;
  const std::string reason = text::one_line(submitted.reason, std::string::npos);
  if (std::ranges::count(describe_cluster(session).nodes, NodeState::down, &SlurmNode::state) > 0) {
    std::fputs("warning: the job cannot start unless a node joins; see `troupe job list`\n", stderr);
    return submitted.id;
  }
  jobs::stop_jobs(session.client(), filter);
  throw Failed("Requested node configuration is not available: " + reason);
}

// Returns the highest exit status of the job or the array.
int await_exit_status(jobs::JobSession& session, std::uint64_t id) {
  jobs::wait_until_finished(session, {id});
  int status = kOk;
  for (const jobs::BatchJob& job :
       session.retry([&](HeadClient& client) { return jobs::list_batch_jobs(client, {.ids = {id}}); }))
    status = std::max(status, exit_status_of(job));
  return status;
}

// The options of sbatch that have another meaning for srun, or none.
bool concerns_only_scripts(std::string_view name) {
  return text::is_one_of(name, {"--array", "--error", "--export", "--input", "--open-mode", "--output",
                                "--parsable", "--quiet", "--wait"});
}

// Returns the options that describe the allocation, followed by the other options of a step.
std::vector<SlurmOption> srun_options() {
  std::vector<SlurmOption> known = {{"--pty", 0, none}};
  for (const SlurmOption& option : jobs::sbatch_options())
    if (!concerns_only_scripts(option.name)) known.push_back(option);
  for (const SlurmOption& option : step_options())
    if (!has_option(known, option.name)) known.push_back(option);
  return known;
}

// Returns whether a single command on a terminal is what this option of a step asks for.
bool holds_on_terminal(const GivenOption& option) {
  if (option.is("--ntasks") || option.is("--nodes")) return option.value == "1";
  return text::is_one_of(option.name, {"--nodelist", "--overlap", "--quiet", "--unbuffered"}) ||
         (text::is_one_of(option.name, {"--export", "--mpi", "--cpu-bind", "--mem"}) &&
          text::is_one_of(option.value, {"ALL", "none", "0"}));
}

int run_in_existing_job(jobs::JobSession& session, const CommandLine& line, AttachRequest request) {
  request.job =
      jobs::resolve_job(session.client(), jobs::parse_job_names({line.value("--jobid")}, "--jobid").front());
  jobs::BatchJob job = jobs::get_batch_job(session.client(), request.job);
  if (!line.has("--pty") && !job.spec->is_slurm_script)
    throw Failed(
        fmt::format("job {0} is not a Slurm script, so it has no steps; use `troupe job exec {0}`", job.id));
  if (line.has("--pty") && line.has("--nodelist")) {
    std::vector<std::string> nodes = jobs::current_nodes(job);
    auto node = std::ranges::find(nodes, line.value("--nodelist"));
    if (node == nodes.end())
      GivenOption{"--nodelist", line.value("--nodelist")}.refuse("one node of the running job");
    request.rank = static_cast<std::uint32_t>(node - nodes.begin());
  }
  return run_attached(session, request, Interruption());
}

}  // namespace

int run_sbatch(const Words& words) {
  std::vector<SlurmOption> known(jobs::sbatch_options().begin(), jobs::sbatch_options().end());
  known.push_back({"--wrap"});
  CommandLine line(words, known, /*has_program=*/true);
  Words overrides = options_of_variables("SBATCH_");
  for (const GivenOption& option : line.options())
    if (!option.is("--wrap")) add_as_word(option, known, overrides);
  Words command = line.operands();
  if (line.has("--wrap") && !command.empty())
    throw_invalid("--wrap: expected no script or arguments, got \"{}\"", text::one_line(command.front()));
  std::string script = line.has("--wrap") ? "#!/bin/sh\n" + line.value("--wrap") + "\n"
                                          : read_batch_script(command.empty() ? "" : command.front());
  std::error_code not_a_file;
  const bool is_file = !command.empty() && std::filesystem::is_regular_file(command.front(), not_a_file);
  if (command.empty()) command = {line.has("--wrap") ? "wrap" : "sbatch"};
  jobs::ResolvedCommand resolved =
      jobs::resolve_batch_script(std::move(script), std::move(command), overrides);
  if (is_file) resolved.script_path = std::filesystem::absolute(line.operands().front());
  const jobs::SbatchDirectives directives = jobs::parse_directives(resolved.script, overrides);

  jobs::JobSession session = open_session();
  std::uint64_t id = submit_if_feasible(session, prepare_when_connected(session, resolved));
  if (directives.is_parsable)
    write_output(stdout, fmt::format("{}\n", id));
  else if (!directives.is_quiet)
    write_output(stdout, fmt::format("Submitted batch job {}\n", id));
  return directives.waits ? await_exit_status(session, id) : kOk;
}

int run_srun_outside_job(const Words& words) {
  const std::vector<SlurmOption> known = srun_options();
  CommandLine line(words, known, /*has_program=*/true);
  if (line.operands().empty()) throw_invalid("expected a command after the options, got nothing");
  Words allocation = options_of_variables("SLURM_");
  std::erase_if(allocation, [](const std::string& word) {
    return concerns_only_scripts(word.substr(0, word.find('=')));
  });
  for (auto [variable, option] : kSrunVariables) add_if_set(variable, option, allocation);
  AttachRequest request{.command = {"srun"}, .terminal = line.has("--pty")};
  for (const GivenOption& option : line.options()) {
    bool describes_job =
        has_option(jobs::sbatch_options(), option.name) && !concerns_only_scripts(option.name);
    bool exports_for_terminal = request.terminal && option.is("--export");  // No step would apply it.
    if (option.is("--pty") || option.is("--jobid")) continue;
    if ((describes_job || exports_for_terminal) && !line.has("--jobid"))
      add_as_word(option, known, allocation);
    else if (!request.terminal)
      add_as_word(option, known, request.command);
    else if (!holds_on_terminal(option))
      throw_invalid(
          "{} cannot be combined with --pty, which runs the command once, with all that the job has on its "
          "node",
          option.name);
  }
  // On a terminal, only the first task is of use.
  if (request.terminal) request.command.clear();
  request.command.insert(request.command.end(), line.operands().begin(), line.operands().end());

  jobs::JobSession session = open_session();
  if (line.has("--jobid")) return run_in_existing_job(session, line, std::move(request));
  jobs::PreparedJob job = prepare_when_connected(
      session, jobs::resolve_batch_script("#!/bin/sh\n", {line.operands().front()}, allocation));
  job.spec.output.clear();
  job.spec.interactive = true;
  return run_in_allocation(session, [&] { return submit_if_feasible(session, job); }, std::move(request));
}

}  // namespace troupe::tools::slurm_commands
