#include "tools/troupe/cli/parse.h"

#include <fmt/core.h>
#include <CLI/CLI.hpp>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "actors/support/settings/section.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

const App* find_subcommand(const App& app, const std::string& name) {
  for (const auto& subcommand : app.subcommands())
    if (subcommand->get_name() == name) return subcommand.get();
  return nullptr;
}

int report_unknown_command(const App& app, const std::string& word) {
  std::vector<std::string> names;
  for (const auto& subcommand : app.subcommands()) names.push_back(subcommand->get_name());
  return report_usage_error(app, "unknown command " + word + settings::suggestion(word, names));
}

// Rewords the messages of CLI11 that mention its internal types or counts.
std::string describe_parse_error(const CLI::App& app, const CLI::ParseError& error) {
  std::string message = error.what();
  if (dynamic_cast<const CLI::ConversionError*>(&error) != nullptr) {
    // Options with a value have validators, so this is a flag, as in --json=maybe.
    for (const CLI::Option* flag : app.get_options()) {
      if (flag->empty() || message.find(flag->get_name() + " = ") == std::string::npos) continue;
      return fmt::format("{} takes no value, got \"{}\"", flag->get_name(), flag->results().back());
    }
  }
  if (dynamic_cast<const CLI::ArgumentMismatch*>(&error) == nullptr) return message;
  const CLI::Option* option = app.get_option_no_throw(message.substr(0, message.find(':')));
  if (option == nullptr) return message;
  int max = option->get_expected_max();
  if (message.ends_with(" missing") || std::cmp_less_equal(option->count(), max))
    return fmt::format("{0} requires a value: {0} {1}", option->get_name(), option->get_option_text());
  return fmt::format("{} takes {}, got \"{}\"", option->get_name(),
                     max == 1 ? "one value" : fmt::format("at most {} values", max),
                     CLI::detail::join(option->results(), "\", \""));
}

int report_parse_error(const App& root, const CLI::ParseError& error) {
  const App& command = selected_command(root);
  if (error.get_exit_code() == static_cast<int>(CLI::ExitCodes::Success)) {
    std::fputs(command.help().c_str(), stdout);
    return kOk;
  }
  std::vector<std::string> extras = root.native().remaining(true);
  if (dynamic_cast<const CLI::ExtrasError*>(&error) == nullptr || extras.empty())
    return report_usage_error(command, describe_parse_error(command.native(), error));
  const std::string& extra = extras.front();
  if (extra.starts_with('-')) {
    std::string name = extra.substr(0, extra.find('='));
    if (command.has_option(name))
      return report_usage_error(command, fmt::format("{} must come after `{}`", name, command_path(command)));
    return report_usage_error(command, "unknown option " + name + similar_option(command, name));
  }
  if (!command.subcommands().empty()) return report_unknown_command(command, extra);
  return report_usage_error(command, "unexpected argument " + extra);
}

// Reports the first word that should name a command and does not. CLI11 would read it as something else.
std::optional<int> refuse_unknown_command(const std::vector<std::string>& args, const App& root) {
  const App* command = &root;
  for (const std::string& word : args) {
    if (command->subcommands().empty() || word.empty() || word[0] == '-') return std::nullopt;
    const App* next = find_subcommand(*command, word);
    if (next == nullptr) return report_unknown_command(*command, word);
    command = next;
  }
  return std::nullopt;
}

// Removes the separator from `troupe run --nodes 2 -- PROGRAM`, because CLI11 would end the subcommand there.
void drop_separator(std::vector<std::string>& args, const App& root) {
  const App* command = &root;
  std::size_t first = 0;
  for (; first < args.size(); ++first) {
    const App* next = find_subcommand(*command, args[first]);
    if (next == nullptr) break;
    command = next;
  }
  const CLI::App& native = command->native();
  if (!native.get_prefix_command()) return;
  for (std::size_t i = first; i < args.size() && args[i].starts_with('-'); ++i) {
    if (args[i] == "--") {
      args.erase(args.begin() + static_cast<std::ptrdiff_t>(i));
      return;
    }
    bool has_value = args[i].find('=') != std::string::npos;
    const CLI::Option* option = has_value ? nullptr : native.get_option_no_throw(args[i]);
    if (option != nullptr && option->get_expected_min() > 0) ++i;
  }
}

}  // namespace

std::optional<int> parse_command_line(App& root, std::vector<std::string> args) {
  if (args.front() == "help") {
    args.erase(args.begin());
    args.emplace_back("--help");
  }
  if (auto refused = refuse_unknown_command(args, root)) return refused;
  drop_separator(args, root);
  std::ranges::reverse(args);  // CLI11 takes the arguments from the back.
  try {
    root.native().parse(args);
  } catch (const CLI::CallForVersion& version) {
    std::printf("%s\n", version.what());
    return kOk;
  } catch (const CLI::ParseError& error) {
    return report_parse_error(root, error);
  }
  return std::nullopt;
}

const App& selected_command(const App& root) {
  std::vector<CLI::App*> chosen = root.native().get_subcommands();
  return chosen.empty() ? root : selected_command(*find_subcommand(root, chosen.front()->get_name()));
}

int report_usage_error(const App& command, const std::string& message) {
  std::string name = command_path(command);
  std::fprintf(stderr, "%s: %s\nsee `%s --help`\n", name.c_str(), message.c_str(), name.c_str());
  return kUsage;
}

}  // namespace troupe::tools
