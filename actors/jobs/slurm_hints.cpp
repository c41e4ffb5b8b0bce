#include "actors/jobs/slurm_hints.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <sstream>
#include <string_view>
#include <vector>

#include "core/text/strings.h"

namespace troupe::jobs {
namespace {

struct SlurmOption {
  std::string_view name;
  std::string_view letter;
  std::string_view equivalent;
  std::string_view placeholder;  // It is empty if the equivalent does not take Slurm's value.
};

constexpr SlurmOption kSlurmOptions[] = {
    {"--account", "-A", "--queue NAME; a job has one queue instead of a partition, an account and a QOS", ""},
    {"--array", "-a", "--array", "INDEXES"},
    {"--chdir", "-D", "--workdir", "DIR"},
    {"--constraint", "-C", "--label KEY=VALUE", ""},
    {"--cpus-per-task", "-c", "--cpus N, which is the total of all tasks on a node", ""},
    {"--dependency", "-d", "--after", "JOB"},
    {"--error", "-e", "--error", "FILE"},
    {"--export", "", "--env NAME=VALUE", ""},
    {"--gpus", "-G", "--gpus N, which counts the GPUs of each node", ""},
    {"--gpus-per-node", "", "--gpus", "N"},
    {"--gpus-per-task", "", "--gpus N with --launch gpu", ""},
    {"--gres", "", "--gpus", "N"},
    {"--hold", "-H", "--hold", ""},
    {"--job-name", "-J", "--name", "NAME"},
    {"--mem", "", "--memory", "SIZE"},
    {"--mem-per-cpu", "", "--memory SIZE, which is the total of each node", ""},
    {"--mem-per-gpu", "", "--memory SIZE, which is the total of each node", ""},
    {"--nice", "", "--priority N, where higher values run first", ""},
    {"--nodelist", "-w", "--node", "NAME"},
    {"--nodes", "-N", "--launch node --nodes", "N"},
    {"--ntasks", "-n", "--launch node or --launch gpu", ""},
    {"--ntasks-per-node", "", "--launch node or --launch gpu", ""},
    {"--output", "-o", "--output", "FILE"},
    {"--partition", "-p", "--queue", "NAME"},
    {"--qos", "-q", "--queue NAME; a job has one queue instead of a partition, an account and a QOS", ""},
    {"--requeue", "", "--retries N or --preemptible", ""},
    {"--signal", "", "--grace-period DURATION and a handler for SIGTERM; no other signal is sent", ""},
    {"--switches", "", "--prefer-topology rack with --topology-wait DURATION, or --require-topology rack",
     ""},
    {"--time", "-t", "--time-limit", "DURATION"},
    {"--wait", "-W", "--wait", ""},
    {"--wrap", "", "-- sh -c COMMAND", ""},
};

bool is_digits(const std::string& word) {
  return !word.empty() && word.find_first_not_of("0123456789") == std::string::npos;
}

// Returns an empty string if the value has no direct translation.
std::string translate_value(std::string_view option, const std::string& value) {
  if (option == "--time" && is_digits(value)) return value + "min";
  if (option == "--mem" && is_digits(value)) return value + "MiB";
  if (option == "--nodelist" && value.find_first_of(",[") != std::string::npos)
    return "NAME for a single node, or --label KEY=VALUE for several";
  if (option == "--gres" || option == "--gpus-per-node") {
    std::string count = value.substr(value.rfind(':') + 1);
    return is_digits(count) ? count : "";
  }
  if (option == "--output" || option == "--error") {
    for (std::size_t at = value.find('%'); at != std::string::npos; at = value.find('%', at + 2)) {
      if (output_pattern_length(std::string_view(value).substr(at)) == 0)
        return "FILE, in which only %j, %A, %a, %n, %N, %x, %u and padding such as %4a are expanded";
    }
  }
  if (option == "--dependency") {
    constexpr std::string_view kPrefix = "afterok:";
    std::string job = value.starts_with(kPrefix) ? value.substr(kPrefix.size()) : "";
    return is_digits(job) ? job : "";
  }
  return value;
}

// `words` follow "#SBATCH" on one line.
std::string describe_directive(const std::vector<std::string>& words) {
  std::string out;
  for (std::size_t i = 0; i < words.size() && !words[i].starts_with('#'); ++i) {
    const std::string& word = words[i];
    if (!word.starts_with('-')) continue;
    bool is_long = word.starts_with("--");
    std::string option = word.substr(0, is_long ? word.find('=') : 2);
    std::string written = word;
    std::string value = word.substr(std::min(word.size(), option.size() + (is_long ? 1 : 0)));
    if (value.empty() && i + 1 < words.size() && words[i + 1].find_first_of("-#") != 0) {
      value = words[++i];
      written += " " + value;
    }
    bool may_have_secrets = option == "--export" || option == "--wrap";
    std::string equivalent = slurm_equivalent(option, value);
    out += text::one_line(fmt::format("  #SBATCH {}: {}", may_have_secrets ? option : written,
                                      equivalent.empty() ? "no equivalent" : "use " + equivalent)) +
           "\n";
    if (may_have_secrets) break;
  }
  return out;
}

}  // namespace

std::size_t output_pattern_length(std::string_view text) {
  bool is_padded = text.size() > 1 && text[1] >= '0' && text[1] <= '9';
  std::size_t last = is_padded ? 2 : 1;
  return text.find_first_of(is_padded ? "jAan" : "jAanNxu%", last) == last ? last + 1 : 0;
}

std::string slurm_equivalent(const std::string& option, const std::string& value) {
  const auto* found = std::ranges::find_if(
      kSlurmOptions, [&](const SlurmOption& one) { return option == one.name || option == one.letter; });
  if (found == std::end(kSlurmOptions)) return "";
  if (found->name == "--gres" && !value.empty() && !value.starts_with("gpu")) return "--resource NAME=AMOUNT";
  if (found->name == "--dependency" && !value.empty() && !value.starts_with("afterok:"))
    return "--after JOB, which waits only for success, like afterok";
  if (found->placeholder.empty()) return std::string(found->equivalent);
  std::string translated = translate_value(found->name, value);
  return fmt::format("{} {}", found->equivalent, translated.empty() ? found->placeholder : translated);
}

std::string sbatch_note(const std::string& script, const std::string& file) {
  std::string entries;
  std::istringstream lines(script);
  for (std::string line; std::getline(lines, line);) {
    if (!line.starts_with("#SBATCH")) continue;
    std::istringstream words(line);
    entries += describe_directive(
        {std::next(std::istream_iterator<std::string>(words)), std::istream_iterator<std::string>()});
  }
  std::string note;
  if (!entries.empty())
    note = fmt::format(
        "note: the #SBATCH lines in {0} are ignored; pass these options to `troupe job submit` instead:\n{1}"
        "note: unlike sbatch, Troupe does not copy {0}, so the job runs the file as it is when the job "
        "starts\n",
        file, entries);
  if (script.find("$SLURM_") != std::string::npos || script.find("${SLURM_") != std::string::npos)
    note += fmt::format(
        "warning: {} reads SLURM_ variables, which Troupe does not set; use TROUPE_JOB for SLURM_JOB_ID, and "
        "TROUPE_ARRAY_INDEX for SLURM_ARRAY_TASK_ID\n",
        file);
  return note;
}

}  // namespace troupe::jobs
