#include "actors/sweep/trial/command_line.h"

#include <fmt/core.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <map>
#include <sstream>

#include "actors/support/checked.h"
#include "actors/support/settings/section.h"

namespace troupe::sweep {
namespace {

bool is_in_path(const std::string& program) {
  const char* path = std::getenv("PATH");
  std::istringstream directories(path != nullptr ? path : "/usr/bin:/bin");
  for (std::string directory; std::getline(directories, directory, ':');)
    if (::access((std::filesystem::path(directory) / program).c_str(), X_OK) == 0) return true;
  return false;
}

const std::map<std::string, std::string> kArgumentPrefixes = {
    {"args", "--"},          {"args_no_equals", "--"},   {"args_no_boolean_flags", "--"},
    {"args_no_hyphens", ""}, {"args_append_hydra", "+"}, {"args_override_hydra", "++"}};

void add_arguments(const Plan& plan, const std::string& macro, const Parameters& parameters,
                   std::vector<std::string>& to) {
  for (const auto& [key, value] : parameters) {
    std::string text = plan.version >= 3 ? format_as_python(value) : format_value(value);
    std::string flag = kArgumentPrefixes.at(macro) + key;
    const bool* boolean = std::get_if<bool>(&value);
    if (macro == "args_no_equals") {
      to.push_back(std::move(flag));
      to.push_back(std::move(text));
    } else if (macro != "args_no_boolean_flags" || boolean == nullptr) {
      to.push_back(flag.append("=").append(text));
    } else if (*boolean) {
      to.push_back(std::move(flag));
    }
  }
}

std::string text_of(const std::string& name, bool is_whole_item, const Plan& plan,
                    const MacroValues& values) {
  if (name == "env") return "/usr/bin/env";
  if (name == "interpreter") return is_in_path("python") ? "python" : "python3";
  if (name == "program") return plan.program;
  if (name == "args_json") return plan.space.wandb_json(values.parameters);
  if (name == "args_json_file") return values.json_file;
  if (name == "trial") return values.trial;
  if (name == "trial_dir") return values.trial_directory;
  if (name == "port") return values.port;
  if (name.starts_with("envvar:") && values.expands_variables) {
    if (const char* value = std::getenv(name.c_str() + 7)) return value;
    throw_invalid("command uses ${{{}}}, but that environment variable is not set on this node", name);
  }
  if (kArgumentPrefixes.contains(name))
    throw_invalid("${{{}}} expands to several arguments, so it must be an item of command by itself", name);
  std::vector<std::string> macros = {"env",       "interpreter",    "program",
                                     "args_json", "args_json_file", "trial_dir"};
  for (const auto& one : kArgumentPrefixes) macros.push_back(one.first);
  std::string hint = settings::suggestion(name, macros);
  bool is_plain_name = name.find_first_of(":.") == name.npos;
  if (!is_plain_name || (!is_whole_item && !name.starts_with("arg"))) return "${" + name + "}";
  if (hint.empty()) {
    hint = "; the valid macros are";
    for (const std::string& macro : macros) hint += " " + macro + ",";
    hint += " trial, port and envvar:NAME";
  }
  throw_invalid("unknown macro ${{{}}} in command{}", name, hint);
}

}  // namespace

std::vector<std::string> command_line(const Plan& plan, const MacroValues& values) {
  std::vector<std::string> out;
  for (const std::string& part : plan.command) {
    bool is_one_name = part.size() > 3 && part.rfind("${", 0) == 0 && part.find('}') == part.size() - 1;
    if (is_one_name && kArgumentPrefixes.contains(part.substr(2, part.size() - 3))) {
      add_arguments(plan, part.substr(2, part.size() - 3), values.parameters, out);
      continue;
    }
    std::string text;
    std::size_t from = 0;
    for (std::size_t at; (at = part.find("${", from)) != part.npos;) {
      std::size_t end = part.find('}', at);
      if (end == part.npos) break;
      text += part.substr(from, at - from) +
              text_of(part.substr(at + 2, end - at - 2), is_one_name, plan, values);
      from = end + 1;
    }
    out.push_back(text + part.substr(from));
  }
  // A minimal image may lack env. Without options or variables, it only searches PATH, as Troupe does too.
  bool is_plain_env = out.size() > 1 && plan.command.front() == "${env}" && !out[1].starts_with('-') &&
                      out[1].find('=') == std::string::npos;
  if (is_plain_env && ::access(out.front().c_str(), X_OK) != 0) out.erase(out.begin());
  return out;
}

std::string describe_arguments(const Parameters& parameters) {
  std::string items;
  for (const auto& [name, value] : parameters) {
    // JSON would turn infinity into a string.
    if (std::optional<double> number = as_number(value); number && !std::isfinite(*number)) continue;
    items += fmt::format("{}[{},{},{}]", items.empty() ? "" : ",", quote_json(name),
                         quote_json(format_as_python(value)), to_json(value));
  }
  return "[" + items + "]";
}

}  // namespace troupe::sweep
