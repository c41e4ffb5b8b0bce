#include "tools/troupe/slurm/command_line.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/os/process.h"
#include "core/text/strings.h"
#include "runtime/slurm/hostlist.h"

namespace troupe::tools::slurm_commands {
namespace {

std::string describe_options(std::span<const SlurmOption> known) {
  std::string out;
  for (const SlurmOption& option : known) {
    if (option.support == refused) continue;
    out += option.letter == 0 ? "      " : fmt::format("  -{}, ", option.letter);
    out += fmt::format("{}{}{}\n", option.name, option.value == required ? "=VALUE" : "",
                       option.support == noted ? " (has no effect)" : "");
  }
  return out;
}

}  // namespace

CommandLine::CommandLine(std::vector<std::string> words, std::span<const SlurmOption> known,
                         bool has_program) {
  std::vector<SlurmOption> all(known.begin(), known.end());
  all.push_back({"--help", 'h', none});  // An earlier option with this letter takes precedence.
  while (!words.empty()) {
    jobs::SlurmArguments part = jobs::parse_slurm_options(words, all);
    parsed_.options.insert(parsed_.options.end(), part.options.begin(), part.options.end());
    auto end = has_program || part.rest.empty() ? part.rest.end() : part.rest.begin() + 1;
    parsed_.rest.insert(parsed_.rest.end(), part.rest.begin(), end);
    words.assign(end, part.rest.end());
  }
  if (has("--help")) throw HelpRequested(describe_options(known));
  for (const std::string& cluster : list("--clusters"))
    if (!text::is_one_of(cluster, {"all", kClusterName}))
      GivenOption{"--clusters", cluster}.refuse("all or troupe");
}

bool CommandLine::has(std::string_view name) const {
  return std::ranges::count(parsed_.options, name, &GivenOption::name) > 0;
}

std::string CommandLine::value(std::string_view name, std::string fallback) const {
  for (const GivenOption& option : parsed_.options)
    if (option.is(name)) fallback = option.value;
  return fallback;
}

std::vector<std::string> CommandLine::list(std::string_view name) const {
  std::vector<std::string> items;
  for (const GivenOption& option : parsed_.options) {
    if (!option.is(name)) continue;
    // An unset shell variable must not turn a filter into none.
    std::vector<std::string> parts = split_list(option.value);
    if (parts.empty()) option.refuse("at least one value");
    items.insert(items.end(), parts.begin(), parts.end());
  }
  return items;
}

std::vector<std::string> CommandLine::hosts(std::string_view name) const {
  std::vector<std::string> names;
  for (const std::string& item : list(name))
    for (std::string& host : checked(slurm::expand_hostlist(item))) names.push_back(std::move(host));
  return names;
}

void CommandLine::refuse_operands() const {
  if (!operands().empty())
    throw_invalid("expected an option, got \"{}\"", text::one_line(operands().front()));
}

std::vector<std::string> split_list(std::string_view list) {
  std::vector<std::string> items(1);
  bool is_in_brackets = false;
  for (char c : list) {
    is_in_brackets = c == '[' || (is_in_brackets && c != ']');
    if (c == ',' && !is_in_brackets)
      items.emplace_back();
    else
      items.back() += c;
  }
  std::erase(items, "");
  return items;
}

jobs::JobSession open_session() {
  if (!environment_value("TROUPE_JOB").empty()) return {std::nullopt, std::nullopt};
  return jobs::JobSession(std::optional<std::string>());
}

}  // namespace troupe::tools::slurm_commands
