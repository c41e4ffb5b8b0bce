#include "actors/jobs/sbatch_directives.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <span>

#include "actors/jobs/array_spec.h"
#include "actors/jobs/begin_time.h"
#include "actors/jobs/queries.h"
#include "core/text/encoding.h"
#include "core/text/strings.h"
#include "runtime/slurm/hostlist.h"

namespace troupe::jobs {
namespace {

constexpr std::string_view kDirectivePrefix = "#SBATCH";

using enum SlurmOption::Value;
using enum SlurmOption::Support;

constexpr SlurmOption kSbatchOptions[] = {
    {"--array", 'a'},
    {"--begin", 'b'},
    {"--chdir", 'D'},
    {"--comment"},
    {"--constraint", 'C'},
    {"--cpus-per-gpu"},
    {"--cpus-per-task", 'c'},
    {"--dependency", 'd'},
    {"--distribution", 'm'},
    {"--error", 'e'},
    {"--exclude", 'x'},
    {"--exclusive", 0, optional},
    {"--export"},
    {"--gpus", 'G'},
    {"--gpus-per-node"},
    {"--gpus-per-task"},
    {"--gres"},
    {"--hold", 'H', none},
    {"--job-name", 'J'},
    {"--kill-on-invalid-dep"},
    {"--mem"},
    {"--mem-per-cpu"},
    {"--mem-per-gpu"},
    {"--mincpus"},
    {"--nice", 0, optional},
    {"--no-requeue", 0, none},
    {"--nodelist", 'w'},
    {"--nodes", 'N'},
    {"--ntasks", 'n'},
    {"--ntasks-per-gpu"},
    {"--ntasks-per-node"},
    {"--open-mode"},
    {"--output", 'o'},
    {"--parsable", 0, none},
    {"--partition", 'p'},
    {"--priority"},
    {"--quiet", 'Q', none},
    {"--requeue", 0, none},
    {"--signal"},
    {"--switches"},
    {"--tasks-per-node"},
    {"--time", 't'},
    {"--wait", 'W', none},
    {"--account", 'A', required, noted, "usage is recorded by user and queue"},
    {"--cores-per-socket", 0, required, noted, "Troupe counts each hardware thread as a CPU"},
    {"--get-user-env", 0, optional, noted, "the job's variables come from its submission; use a login shell"},
    {"--gpu-bind", 0, required, noted, "--gpus-per-task gives each task its own GPUs"},
    {"--gres-flags", 0, required, noted, "Troupe does not bind CPUs to GPUs"},
    {"--hint", 0, required, noted, "Troupe counts each hardware thread as a CPU"},
    {"--mail-type", 0, required, noted, "Troupe sends no mail"},
    {"--mail-user", 0, required, noted, "Troupe sends no mail"},
    {"--no-kill", 'k', optional, noted, "a job that loses a node is requeued"},
    {"--ntasks-per-core", 0, required, noted, "each task gets its own hardware threads"},
    {"--oversubscribe", 's', none, noted, "jobs do not share reserved CPUs"},
    {"--qos", 'q', required, noted, "the job's queue sets its limits and its share"},
    {"--threads-per-core", 0, required, noted, "Troupe counts each hardware thread as a CPU"},
    {"--time-min", 0, required, noted, "the job gets its whole time limit"},
    {"--tmp", 0, required, noted, "Troupe does not reserve disk space"},
    {"--verbose", 'v', none, noted, "Troupe has no further messages"},
    {"--wait-all-nodes", 0, required, noted, "each step waits for its nodes"},
    {"--wckey", 0, required, noted, "usage is recorded by user and queue"},
    {"--clusters", 'M', required, refused, "select the cluster with TROUPE_HEAD"},
    {"--container", 0, required, refused,
     "start the container in the script, or submit a command with --image"},
    {"--input", 'i', required, refused, "redirect the input in the script"},
    {"--licenses", 'L', required, refused, "request a custom resource with --gres=NAME:COUNT"},
    {"--reservation", 0, required, refused, "select a queue with --partition"},
};

struct DirectiveLine {
  std::size_t number = 0;
  std::string_view text;  // It follows the prefix.
  bool applies = false;
};

std::vector<DirectiveLine> find_directive_lines(std::string_view script) {
  script = text::without_bom(script);
  std::vector<DirectiveLine> lines;
  bool has_command = false;
  for (std::size_t number = 1; !script.empty(); ++number) {
    std::string_view line = script.substr(0, script.find('\n'));
    script.remove_prefix(std::min(script.size(), line.size() + 1));
    std::string_view code = text::trim(line);
    if (code.starts_with(kDirectivePrefix))
      lines.push_back({number, code.substr(kDirectivePrefix.size()), !has_command && line.starts_with('#')});
    has_command = has_command || (!code.empty() && code.front() != '#');
  }
  return lines;
}

// A backslash protects a quote or a #, but not a space.
void split_directive(const DirectiveLine& line, std::vector<std::string>& words) {
  char quote = 0;
  bool is_escaped = false;
  bool is_in_word = false;
  for (char c : line.text) {
    if (quote == 0 && (c == ' ' || c == '\t' || c == '\r')) {
      is_in_word = is_escaped = false;
      continue;
    }
    if (quote == 0 && c == '#' && !is_escaped) return;
    if (!std::exchange(is_in_word, true)) words.emplace_back();
    bool is_literal = std::exchange(is_escaped, false);
    if (!is_literal && c == '\\')
      is_escaped = true;
    else if (!is_literal && (quote == 0 ? c == '"' || c == '\'' : c == quote))
      quote = quote == 0 ? c : '\0';
    else
      words.back() += c;
  }
  if (quote != 0) throw InvalidOption(fmt::format("line {} has an unmatched {}", line.number, quote));
}

std::vector<std::string> parse_node_names(const GivenOption& option) {
  auto names = slurm::expand_hostlist(option.value);
  if (!names || option.value.find_first_of("/\r") != std::string::npos)
    option.refuse("node names such as a,b or n[01-04]");
  std::ranges::sort(*names);
  names->erase(std::unique(names->begin(), names->end()), names->end());
  return *names;
}

void read_dependency_directive(const GivenOption& option, SbatchDirectives& directives) {
  JobRequest& request = directives.request;
  request.after = request.after_any = request.after_failure = {};
  for (const std::string& item : text::split(option.value, ',')) {
    if (item == "singleton") {
      directives.is_singleton = true;
      continue;
    }
    std::vector<std::string> jobs = text::split(try_parse_job_name(item) ? "afterany:" + item : item, ':');
    std::string type = jobs.empty() ? "" : jobs.front();
    auto is_job = [](const std::string& job) { return try_parse_job_name(job).has_value(); };
    if (jobs.size() < 2 || !text::is_one_of(type, {"afterok", "afterany", "afternotok"}) ||
        !std::all_of(jobs.begin() + 1, jobs.end(), is_job))
      option.refuse(
          "singleton, or afterok, afterany or afternotok with job IDs, such as afterok:7:8,afterany:9");
    auto& to = type == "afterok"    ? request.after
               : type == "afterany" ? request.after_any
                                    : request.after_failure;
    to.insert(to.end(), jobs.begin() + 1, jobs.end());
  }
}

slurm::LimitSignal parse_limit_signal(const GivenOption& option) {
  std::string value = text::lowercase(option.value);
  slurm::LimitSignal signal{.lead_ms = 60'000, .is_for_script = value.starts_with("b:")};
  if (signal.is_for_script) value.erase(0, 2);
  if (std::size_t at = value.find('@'); at != std::string::npos) {
    signal.lead_ms = std::int64_t{1000} * GivenOption{option.name, value.substr(at + 1)}.count(0);
    value.erase(at);
  }
  signal.number = find_signal(value);
  if (signal.number == 0) option.refuse("[B:]SIGNAL[@SECONDS], such as B:USR1@90");
  return signal;
}

void read_node_range(const GivenOption& option, SlurmResources& to) {
  std::size_t dash = option.value.find('-');
  to.min_nodes = GivenOption{option.name, option.value.substr(0, dash)}.count();
  to.max_nodes = dash == std::string::npos
                     ? to.min_nodes
                     : GivenOption{option.name, option.value.substr(dash + 1)}.count(to.min_nodes);
}

// Stores directives, of which no two have the same name.
class DirectiveReader {
 public:
  explicit DirectiveReader(SbatchDirectives& to) : to_(to), request_(to.request), resources_(to.resources) {}

  void read(const GivenOption& option) {
    read_counts(option);
    read_gpus(option);
    read_placement(option);
    read_scheduling(option);
    read_execution(option);
    constexpr std::pair<std::string_view, const char*> kRepeated[] = {
        {"--account", "SLURM_JOB_ACCOUNT"},
        {"--qos", "SLURM_JOB_QOS"},
        {"--dependency", "SLURM_JOB_DEPENDENCY"},
        {"--distribution", "SLURM_DISTRIBUTION"},
        {"--gpus", "SLURM_GPUS"},
        {"--gpus-per-node", "SLURM_GPUS_PER_NODE"},
        {"--gpus-per-task", "SLURM_GPUS_PER_TASK"},
        {"--cpus-per-gpu", "SLURM_CPUS_PER_GPU"},
        {"--ntasks-per-gpu", "SLURM_NTASKS_PER_GPU"}};
    for (auto [name, variable] : kRepeated)
      if (option.is(name)) to_.variables.push_back(fmt::format("{}={}", variable, option.value));
  }

 private:
  void read_counts(const GivenOption& option) {
    if (option.is("--nodes")) read_node_range(option, resources_);
    if (option.is("--ntasks")) resources_.tasks = option.count();
    if (option.is("--ntasks-per-node") || option.is("--tasks-per-node"))
      resources_.tasks_per_node = option.count();
    if (option.is("--ntasks-per-gpu")) resources_.tasks_per_gpu = option.count();
    if (option.is("--cpus-per-task")) resources_.cpus_per_task = option.count();
    if (option.is("--cpus-per-gpu")) resources_.cpus_per_gpu = option.count();
    if (option.is("--mincpus")) resources_.min_cpus = option.count();
    if (option.is("--mem-per-cpu")) resources_.memory_per_cpu = option.megabytes();
    if (option.is("--mem-per-gpu")) resources_.memory_per_gpu = option.megabytes();
    if (!option.is("--mem")) return;
    resources_.memory = option.megabytes();
    if (resources_.memory == 0)
      to_.notes.emplace_back("--mem=0 lets the job use all memory, but reserves none");
  }

  std::uint32_t take_gpus(const GivenOption& option, const GpuCount& gpus) {
    if (!gpus.type.empty()) resources_.features.push_back({option.name, gpus.type});
    return gpus.count;
  }

  void read_gpus(const GivenOption& option) {
    if (option.is("--gpus")) resources_.gpus = take_gpus(option, parse_gpu_count(option));
    if (option.is("--gpus-per-node")) resources_.gpus_per_node = take_gpus(option, parse_gpu_count(option));
    if (option.is("--gpus-per-task")) resources_.gpus_per_task = take_gpus(option, parse_gpu_count(option));
    if (!option.is("--gres")) return;
    for (const GenericResource& resource : parse_generic_resources(option)) {
      if (resource.name == "gpu")
        resources_.gpus_per_node = take_gpus(option, resource.amount);
      else
        request_.resources.push_back(fmt::format("{}={}", resource.name, resource.amount.count));
    }
  }

  void read_placement(const GivenOption& option) {
    if (option.is("--nodelist")) resources_.node_names = parse_node_names(option);
    if (option.is("--exclude")) request_.excluded_nodes = parse_node_names(option);
    if (option.is("--distribution")) is_cyclic_distribution(option);
    if (option.is("--exclusive")) {
      if (!option.value.empty()) option.refuse("no value");
      resources_.is_exclusive = true;
    }
    if (option.is("--constraint")) {
      if (option.value.find_first_of("|[(*") != std::string::npos)
        option.refuse("features that are joined by &");
      for (const std::string& feature : text::split(option.value, '&'))
        resources_.features.push_back({option.name, feature});
    }
    if (!option.is("--switches")) return;
    if (option.value != "1" && !option.value.starts_with("1@")) option.refuse("1 or 1@TIME");
    request_.preferred_topology = "rack";
    request_.topology_wait =
        parse_slurm_time({option.name, option.value == "1" ? "5" : option.value.substr(2)});
  }

  void read_scheduling(const GivenOption& option) {
    if (option.is("--time")) request_.time_limit = parse_slurm_time(option);
    if (option.is("--time") && !request_.time_limit)
      to_.notes.emplace_back(
          "--time asks for no limit, but the default time limit of the queue applies if it has one");
    if (option.is("--hold")) request_.hold = true;
    if (option.is("--priority")) request_.priority = parse_slurm_integer(option);
    if (option.is("--nice")) request_.priority = option.value.empty() ? -100 : -parse_slurm_integer(option);
    if (option.is("--dependency")) read_dependency_directive(option, to_);
    if (option.is("--kill-on-invalid-dep") && option.value != "yes")
      option.refuse("yes, because a job fails when a dependency can no longer be met");
    if (option.is("--partition")) {
      if (option.value.find(',') != std::string::npos) option.refuse("the name of one queue");
      request_.queue = option.value;
    }
    if (option.is("--begin")) {
      if (auto time = parse_begin_time(option.value, 0); !time)
        throw InvalidOption("--begin: " + time.error().message);
      request_.begin = option.value;
    }
    if (!option.is("--array")) return;
    if (auto array = parse_array_spec(option.value); !array)
      throw InvalidOption("--array: " + array.error().message);
    request_.array = option.value;
  }

  void read_execution(const GivenOption& option) {
    if (option.is("--job-name")) request_.name = option.value;
    if (option.is("--comment")) to_.comment = option.value;
    if (option.is("--parsable")) to_.is_parsable = true;
    if (option.is("--quiet")) to_.is_quiet = true;
    if (option.is("--wait")) to_.waits = true;
    if (option.is("--chdir")) request_.workdir = option.value;
    if (option.is("--output")) to_.output = option.value;
    if (option.is("--error")) to_.error = option.value;
    if (option.is("--signal")) to_.script.signal = parse_limit_signal(option);
    if (option.is("--requeue") || option.is("--no-requeue")) request_.no_requeue = option.is("--no-requeue");
    if (option.is("--export")) to_.exported = parse_export(option);
    if (!option.is("--open-mode")) return;
    if (!text::is_one_of(option.value, {"append", "truncate"})) option.refuse("append or truncate");
    to_.script.appends_output = option.value == "append";
  }

  SbatchDirectives& to_;
  JobRequest& request_;
  SlurmResources& resources_;
};

}  // namespace

bool has_directives(std::string_view script) {
  if (script.find(kDirectivePrefix) == std::string_view::npos) return false;
  return std::ranges::any_of(find_directive_lines(script), &DirectiveLine::applies);
}

std::optional<std::size_t> find_ignored_directive(std::string_view script) {
  for (const DirectiveLine& line : find_directive_lines(script))
    if (!line.applies) return line.number;
  return std::nullopt;
}

SbatchDirectives parse_directives(std::string_view script, const std::vector<std::string>& overrides) {
  std::vector<std::string> words;
  for (const DirectiveLine& line : find_directive_lines(script))
    if (line.applies) split_directive(line, words);
  SlurmArguments arguments = parse_slurm_options(words, kSbatchOptions);
  if (!arguments.rest.empty()) {
    const std::string& word = arguments.rest.front();  // What follows "=" may be a secret.
    throw InvalidOption(
        fmt::format("expected an option, got \"{}\"", text::one_line(word.substr(0, word.find('=', 1)))));
  }
  SlurmArguments given = parse_slurm_options(overrides, kSbatchOptions);
  auto is_memory = [](const GivenOption& option) { return option.name.starts_with("--mem"); };
  if (std::ranges::any_of(given.options, is_memory)) std::erase_if(arguments.options, is_memory);
  arguments.options.insert(arguments.options.end(), given.options.begin(), given.options.end());
  SbatchDirectives directives;
  directives.notes = std::move(arguments.notes);
  for (const std::string& note : given.notes)
    if (std::ranges::count(directives.notes, note) == 0) directives.notes.push_back(note);
  DirectiveReader reader(directives);
  for (auto option = arguments.options.begin(); option != arguments.options.end(); ++option) {
    auto replaces = [&](const GivenOption& later) { return later.is(option->name); };
    if (std::none_of(option + 1, arguments.options.end(), replaces)) reader.read(*option);
  }
  const SlurmResources& wanted = directives.resources;
  if (std::ranges::count(std::array{wanted.memory, wanted.memory_per_cpu, wanted.memory_per_gpu}, 0.0) < 2)
    throw InvalidOption("expected only one of --mem, --mem-per-cpu and --mem-per-gpu, got several");
  return directives;
}

std::span<const SlurmOption> sbatch_options() { return kSbatchOptions; }

bool is_sbatch_option(std::string_view name) {
  return std::ranges::any_of(kSbatchOptions, [&](const SlurmOption& option) {
    return option.support != refused &&
           (name == option.name || (name.size() > 1 && name[1] == option.letter));
  });
}

}  // namespace troupe::jobs
