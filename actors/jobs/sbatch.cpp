#include "actors/jobs/sbatch.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "actors/jobs/array_spec.h"
#include "core/auth/login.h"
#include "core/os/files.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "runtime/slurm/hostlist.h"

namespace troupe::jobs {
namespace {

// Returns whether a line other than a comment has the text. Tabs and the starts of subshells count as spaces.
bool mentions(const std::string& script, const std::string& part) {
  return std::ranges::any_of(text::split(script, '\n'), [&](const std::string& line) {
    std::string code = " " + line + " ";
    std::ranges::replace_if(code, [](char c) { return c == '\t' || c == '(' || c == '`'; }, ' ');
    return !text::trim(line).starts_with('#') && code.find(part) != std::string::npos;
  });
}

bool needs_slurm(const std::string& script) {
  return mentions(script, "SLURM_") || mentions(script, " srun ");
}

bool may_call_slurm(const std::string& script) {
  return std::ranges::any_of(slurm::kCommands,
                             [&](const char* name) { return mentions(script, fmt::format(" {} ", name)); });
}

// The options of the request override the directives.
void merge_directives(const JobRequest& directives, JobRequest& request) {
  auto take = [&](auto JobRequest::* field) {
    if (request.*field == JobRequest().*field) request.*field = directives.*field;
  };
  take(&JobRequest::name);
  take(&JobRequest::workdir);
  take(&JobRequest::queue);
  take(&JobRequest::time_limit);
  take(&JobRequest::array);
  take(&JobRequest::hold);
  take(&JobRequest::no_requeue);
  take(&JobRequest::begin);
  take(&JobRequest::excluded_nodes);
  take(&JobRequest::preferred_topology);
  take(&JobRequest::topology_wait);
  if (request.after.empty() && request.after_any.empty() && request.after_failure.empty()) {
    take(&JobRequest::after);
    take(&JobRequest::after_any);
    take(&JobRequest::after_failure);
  }
  if (std::ranges::count(request.explicit_numbers, "priority") == 0) take(&JobRequest::priority);
  request.resources.insert(request.resources.begin(), directives.resources.begin(),
                           directives.resources.end());
}

// The script is task 0 of the step "batch" on the job's first node.
std::string translate_file_pattern(const std::string& pattern, bool is_array) {
  std::string out;
  for (const FilePatternPart& part : split_file_pattern(pattern)) {
    char letter = part.letter == 'J' ? 'j' : part.letter;
    if (!part.text.empty())
      out += escape_percent(part.text);
    else if (letter == 's')
      out += "batch";
    else if (letter == 't')
      out.append(std::max<std::size_t>(part.width, 1), '0');
    else if (letter == 'a' && !is_array)
      out += kIndexOutsideArray;
    else if (part.width > 0 && std::string_view("jAan").find(letter) != std::string_view::npos)
      out += fmt::format("%{}{}", part.width, letter);
    else
      out += {'%', letter};
  }
  return out;
}

void choose_output_files(SbatchDirectives& directives, JobRequest& request) {
  bool is_array = !request.array.empty();
  if (directives.output.empty() && request.output.empty()) {
    if (request.uploads)
      directives.notes.emplace_back(
          "an uploaded directory is deleted afterward, so the output goes only to the job's log");
    else
      directives.output = is_array ? "slurm-%A_%a.out" : "slurm-%j.out";
  }
  if (request.output.empty()) request.output = translate_file_pattern(directives.output, is_array);
  if (request.error.empty()) request.error = translate_file_pattern(directives.error, is_array);
}

void add_array_variables(const std::string& indexes, std::vector<std::string>& environment) {
  Result<ArraySpec> array = parse_array_spec(indexes);
  if (!array) return;
  const std::vector<std::uint32_t>& all = array->indexes;
  std::uint32_t step = all.size() > 1 ? all[1] - all[0] : 1;
  if (std::ranges::adjacent_find(all, [&](auto one, auto next) { return next - one != step; }) != all.end())
    step = 1;
  environment.push_back(fmt::format("SLURM_ARRAY_TASK_COUNT={}", all.size()));
  environment.push_back(fmt::format("SLURM_ARRAY_TASK_MIN={}", all.front()));
  environment.push_back(fmt::format("SLURM_ARRAY_TASK_MAX={}", all.back()));
  environment.push_back(fmt::format("SLURM_ARRAY_TASK_STEP={}", step));
}

// The variables of a Slurm job in which this process runs never describe the new job.
void drop_inherited_variables(const JobRequest& request, bool exports_all,
                              std::vector<std::string>& environment) {
  std::erase_if(environment, [&](const std::string& entry) {
    std::string name = entry.substr(0, entry.find('='));
    if (find_variable(request.environment, name) || std::ranges::count(request.environment, name) > 0)
      return false;
    if (exports_all)
      return name.starts_with("SLURM_") || name.starts_with("SLURMD_") || name.starts_with("SRUN_");
    return !name.starts_with("TROUPE_") &&
           !text::is_one_of(name, {"HOME", "USER", "LOGNAME", "SHELL", "LANG"});
  });
}

void add_submission_variables(const JobRequest& request, JobSpec& spec) {
  char host[256] = "";
  ::gethostname(host, sizeof host - 1);
  std::vector<std::string>& environment = spec.environment;
  replace_variable(environment, "SLURM_JOB_NAME", spec.name);
  replace_variable(environment, "SLURM_JOB_USER", login_of(spec.user));
  replace_variable(environment, "SLURM_SUBMIT_DIR", std::filesystem::current_path().string());
  replace_variable(environment, "SLURM_SUBMIT_HOST", host);
  replace_variable(environment, "ENVIRONMENT", "BATCH");
  add_array_variables(request.array, environment);
}

std::string read_slurm_script(const ResolvedCommand& command) {
  std::string script =
      command.sbatch_options ? command.script : checked(read_file(command.script_path, kMaxSlurmScriptBytes));
  if (script.find('\0') != std::string::npos)
    throw InvalidOption("the script must not contain a NUL character");
  return script;
}

// With --launch or --image, the script runs like any other, and only the scheduling directives apply.
void check_plain_script(const JobRequest& request, const SbatchDirectives& directives) {
  const slurm::SubmittedScript& script = directives.script;
  if (!needs_slurm(script.text) && script.signal.number == 0 && !script.appends_output) return;
  throw InvalidOption(
      fmt::format("with {}, a script cannot use srun, SLURM_ variables, --signal or "
                  "--open-mode; leave out that option",
                  request.image.empty() ? "--launch" : "--image"));
}

SbatchDirectives apply_directives(JobRequest& request, const ResolvedCommand& command,
                                  const NodeLookup& lookup, Layout& layout) {
  std::string script = read_slurm_script(command);
  SbatchDirectives directives =
      parse_directives(script, command.sbatch_options.value_or(std::vector<std::string>()));
  if (directives.waits && !command.sbatch_options)
    throw InvalidOption("--wait is not supported; pass --wait to `troupe job submit`");
  directives.script.text = std::move(script);
  directives.script.word = command.script_word;
  if (request.node.empty())
    directives.script.required_nodes = slurm::compress_hostlist(directives.resources.node_names);
  merge_directives(directives.request, request);
  request.excluded_nodes = expand_excluded_nodes(request.excluded_nodes);
  if (request.name.empty())
    request.name = std::filesystem::path(command.words.at(command.script_word)).filename().string();
  layout = lay_out_tasks(directives.resources, lookup, request);
  directives.variables.insert(directives.variables.end(), layout.variables.begin(), layout.variables.end());
  directives.notes.insert(directives.notes.end(), layout.notes.begin(), layout.notes.end());
  choose_output_files(directives, request);
  const std::vector<std::string>& exported = directives.exported.entries;
  request.environment.insert(request.environment.begin(), exported.begin(), exported.end());
  return directives;
}

}  // namespace

JobSpec make_sbatch_spec(JobRequest& request, const ResolvedCommand& command, const NodeLookup& lookup) {
  const std::string file = text::one_line(command.words.at(command.script_word));
  bool is_plain = !request.image.empty() || text::is_one_of(request.launch, {"node", "gpu"});
  const std::string workdir = request.workdir;
  SbatchDirectives directives;
  Layout layout;
  try {
    directives = apply_directives(request, command, lookup, layout);
    if (is_plain) check_plain_script(request, directives);
    if (is_plain && may_call_slurm(directives.script.text))
      directives.notes.emplace_back(
          "with --launch or --image, the script does not get sbatch and Slurm's other commands");
  } catch (const InvalidOption& failure) {
    if (command.sbatch_options) throw;
    throw_invalid("cannot honor the #SBATCH lines of {}: {}", file, failure.error().message);
  }
  // Programs look for the job's ID in all output of sbatch, so its notes omit the file's name.
  for (const std::string& note : directives.notes)
    if (!directives.is_quiet)
      fmt::print(stderr, "note: {}{}\n", command.sbatch_options ? "" : file + ": ", note);
  if (!is_plain) request.launch = request.nodes > 1 ? "node" : "once";
  JobSpec spec = make_job_spec(request, SharedOutput::warn);
  spec.command = command.words;
  spec.comment = directives.comment;
  spec.is_singleton = directives.is_singleton;
  spec.allowed_nodes = layout.allowed_nodes;
  spec.takes_whole_nodes = layout.takes_whole_nodes;
  drop_inherited_variables(request, directives.exported.has_all, spec.environment);
  if (is_plain) {
    if (request.workdir != workdir) spec.command.at(command.script_word) = command.script_path;
    add_array_variables(request.array, spec.environment);
    // The node replaces an empty TMPDIR with a private directory. A container lacks the submitter's.
    if (!request.image.empty() || !find_variable(spec.environment, "TMPDIR"))
      replace_variable(spec.environment, "TMPDIR", "");
    return spec;
  }
  spec.is_slurm_script = true;
  spec.script_path = std::filesystem::path(command.script_path).lexically_normal();
  add_submission_variables(request, spec);
  for (const std::string& entry : directives.variables) {
    std::size_t equals = entry.find('=');
    replace_variable(spec.environment, entry.substr(0, equals), entry.substr(equals + 1));
  }
  spec.environment.push_back(to_entry(directives.script));
  return spec;
}

void warn_about_slurm_use(const ResolvedCommand& command) {
  const std::string& script = command.script;
  const std::string& file = command.words.at(command.script_word);
  if (std::optional<std::size_t> line = find_ignored_directive(script))
    fmt::print(stderr,
               "warning: as with sbatch, the #SBATCH in line {} of {} is ignored, because it is indented or "
               "follows a "
               "command\n",
               *line, file);
  if (!command.sbatch_options && !has_directives(script) && (needs_slurm(script) || may_call_slurm(script)))
    fmt::print(stderr,
               "warning: {} uses Slurm's commands or SLURM_ variables, which Troupe provides only to a "
               "script with a directive, "
               "such as #SBATCH --ntasks=1\n",
               file);
}

}  // namespace troupe::jobs
