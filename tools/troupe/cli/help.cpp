#include "tools/troupe/cli/help.h"

#include <fmt/core.h>
#include <CLI/CLI.hpp>

#include <algorithm>
#include <sstream>
#include <string_view>
#include <utility>

namespace troupe::tools {
namespace {

constexpr std::size_t kLineWidth = 80;
constexpr std::size_t kDescriptionColumn = 30;

bool is_internal(const CLI::Option& option) { return option.get_group().empty(); }

std::vector<std::string> long_names(const CLI::Option& option) {
  std::vector<std::string> names;
  for (const std::string& name : option.get_lnames()) names.push_back("--" + name);
  return names;
}

// The caller indents the first line.
std::string wrap_words(const std::string& paragraph, std::size_t indent) {
  std::string out;
  std::size_t column = indent;
  std::istringstream words(paragraph);
  for (std::string word; words >> word;) {
    if (word == "(default:") {  // It stays on the line of its value.
      std::string value;
      words >> value;
      word += " " + value;
    }
    if (!out.empty()) {
      bool fits = column + 1 + word.size() <= kLineWidth;
      out += fits ? " " : "\n" + std::string(indent, ' ');
      column = fits ? column + 1 : indent;
    }
    out += word;
    column += word.size();
  }
  return out + "\n";
}

std::string format_entry(const std::string& name, const std::string& description) {
  std::string out = "  " + name;
  if (out.size() + 2 <= kDescriptionColumn)
    out.resize(kDescriptionColumn, ' ');
  else
    out += "\n" + std::string(kDescriptionColumn, ' ');
  return out + wrap_words(description, kDescriptionColumn);
}

// Returns, for example, "-n, --lines N" or "JOB...".
std::string synopsis(const CLI::Option& option) {
  if (option.get_positional()) {
    // CLI11 2.4 rejects names such as KEY=VALUE.
    std::string name = option.get_option_text().empty() ? option.get_name(true) : option.get_option_text();
    return name + (option.get_expected_max() > 1 ? "..." : "");
  }
  std::vector<std::string> names = long_names(option);
  for (const std::string& letter : option.get_snames()) names.insert(names.begin(), "-" + letter);
  std::string out;
  for (const std::string& name : names) out += (out.empty() ? "" : ", ") + name;
  return option.get_option_text().empty() ? out : out + " " + option.get_option_text();
}

std::string description_of(const CLI::Option& option) {
  if (option.get_required()) return option.get_description() + (option.get_positional() ? "" : " (required)");
  bool is_flag = option.get_expected_min() == 0;
  if (is_flag || option.get_default_str().empty()) return option.get_description();
  return fmt::format("{} (default: {})", option.get_description(), option.get_default_str());
}

std::string usage_line(const App& app, const CommandHelp& help) {
  std::string out = fmt::format("Usage: {} [OPTIONS]", command_path(app));
  if (!help.arguments.empty()) return out + " " + help.arguments;
  if (!subcommands_of(app).empty()) return out + " SUBCOMMAND";
  for (const CLI::Option* option : app.native().get_options()) {
    if (!option->get_positional()) continue;
    out += option->get_required() ? " " + synopsis(*option) : " [" + synopsis(*option) + "]";
  }
  return out;
}

std::string format_help(const App& app, const CommandHelp& help) {
  std::string positionals;
  std::string options;
  for (const CLI::Option* option : app.native().get_options()) {
    if (is_internal(*option)) continue;
    std::string& list = option->get_positional() ? positionals : options;
    list += format_entry(synopsis(*option), description_of(*option));
  }
  std::string subcommands;
  std::string heading;
  for (const App* sub : subcommands_of(app)) {
    std::string group = app.get_parent() == nullptr ? sub->native().get_group() : "Subcommands";
    if (std::exchange(heading, group) != group) subcommands += "\n" + group + ":\n";
    subcommands += format_entry(sub->get_name(), sub->native().get_description());
  }

  std::string out = wrap_words(app.native().get_description(), 0) + "\n" + usage_line(app, help) + "\n";
  out += subcommands;
  if (!positionals.empty()) out += "\nPositionals:\n" + positionals;
  out += "\nOptions:\n" + options;
  if (!help.notes.empty()) out += "\n";
  for (const std::string& note : help.notes) out += wrap_words(note, 0);
  out += "\nExamples:\n";
  for (const std::string& example : help.examples) out += "  " + example + "\n";
  return out;
}

}  // namespace

void set_help(App& app, CommandHelp help) {
  app.native().formatter_fn(
      [&app, help = std::move(help)](const CLI::App*, const std::string&, CLI::AppFormatMode) {
        return format_help(app, help);
      });
}

void set_heading(App& subcommand, const std::string& heading) { subcommand.native().group(heading); }

std::string command_path(const App& app) {
  const App* parent = app.get_parent();
  return parent == nullptr ? app.get_name() : command_path(*parent) + " " + app.get_name();
}

std::vector<const App*> subcommands_of(const App& app) {
  std::vector<const App*> visible;
  for (const auto& sub : app.subcommands())
    if (!sub->native().get_group().empty()) visible.push_back(sub.get());
  return visible;
}

std::vector<std::string> documented_options(const App& app) {
  std::vector<std::string> names;
  for (const CLI::Option* option : app.native().get_options()) {
    if (is_internal(*option)) continue;
    for (std::string& name : long_names(*option)) names.push_back(std::move(name));
  }
  return names;
}

}  // namespace troupe::tools
