#include "actors/sweep/trial/command_line.h"

#include <fmt/core.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <sstream>

#include "troupe/errors.h"

namespace troupe::sweep {
namespace {

bool is_in_path(const std::string& program) {
  const char* path = std::getenv("PATH");
  std::istringstream folders(path != nullptr ? path : "/usr/bin:/bin");
  for (std::string folder; std::getline(folders, folder, ':');)
    if (::access((std::filesystem::path(folder) / program).c_str(), X_OK) == 0) return true;
  return false;
}

// Those that stand for several arguments, or for none; false: it is another.
bool add_arguments(const std::string& name, const Parameters& parameters, std::vector<std::string>& to) {
  if (name == "args") {
    for (const auto& [key, value] : parameters) to.push_back("--" + key + "=" + show(value));
  } else if (name == "args_no_hyphens") {
    for (const auto& [key, value] : parameters) to.push_back(key + "=" + show(value));
  } else if (name == "args_no_equals") {
    for (const auto& [key, value] : parameters) {
      to.push_back("--" + key);
      to.push_back(show(value));
    }
  } else if (name == "args_no_boolean_flags") {
    for (const auto& [key, value] : parameters) {
      const bool* truth = std::get_if<bool>(&value);
      if (truth == nullptr)
        to.push_back("--" + key + "=" + show(value));
      else if (*truth)
        to.push_back("--" + key);
    }
  } else {
    return false;
  }
  return true;
}

std::string text_of(const std::string& name, const Plan& plan, const Parameters& parameters,
                    const std::string& json_file) {
  if (name == "env") return "/usr/bin/env";
  if (name == "interpreter") return is_in_path("python") ? "python" : "python3";
  if (name == "program") return plan.program;
  if (name == "args_json") return to_json(parameters);
  if (name == "args_json_file") return json_file;
  if (name.rfind("envvar:", 0) == 0) {
    const char* value = std::getenv(name.c_str() + 7);
    if (value != nullptr) return value;
    throw_failure(Error(
        ErrorKind::invalid_argument,
        fmt::format("command uses ${{{}}}, but that environment variable is not set on this node", name)));
  }
  throw_failure(Error(
      ErrorKind::invalid_argument,
      fmt::format(
          "unknown macro ${{{}}} in command; the valid macros are env, interpreter, program, args, "
          "args_no_equals, args_no_hyphens, args_no_boolean_flags, args_json, args_json_file and envvar:NAME",
          name)));
}

}  // namespace

std::vector<std::string> command_line(const Plan& plan, const Parameters& parameters,
                                      const std::string& json_file) {
  std::vector<std::string> out;
  for (const std::string& part : plan.command) {
    bool is_one_name = part.size() > 3 && part.rfind("${", 0) == 0 && part.find('}') == part.size() - 1;
    if (is_one_name && add_arguments(part.substr(2, part.size() - 3), parameters, out)) continue;
    std::string text;
    std::size_t from = 0;
    for (std::size_t at; (at = part.find("${", from)) != part.npos;) {
      std::size_t end = part.find('}', at);
      if (end == part.npos) break;
      text += part.substr(from, at - from) +
              text_of(part.substr(at + 2, end - at - 2), plan, parameters, json_file);
      from = end + 1;
    }
    out.push_back(text + part.substr(from));
  }
  return out;
}

}  // namespace troupe::sweep
