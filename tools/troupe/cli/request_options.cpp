#include "tools/troupe/cli/request_options.h"

#include <fmt/core.h>

#include "actors/jobs/job_file.h"
#include "actors/jobs/sbatch_directives.h"
#include "actors/support/settings/section.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

// What follows "=" may be the value of an environment variable.
std::string without_value(const std::string& word) { return word.substr(0, word.find('=')); }

std::string unknown_option_hint(const App& app, const std::string& name) {
  if (app.get_name() == "submit" && jobs::is_sbatch_option(name))
    return "; put this option of sbatch into an #SBATCH line of the script, or see `troupe job submit "
           "--help`";
  return similar_option(app, name);
}

// Adds the flag for the member of its type.
struct FlagAdder {
  App& app;
  const jobs::JobOption& option;
  OptionSpec spec{option.flags, option.metavar, option.help, option.default_text};

  Option* operator()(std::string& to) const {
    Option* flag = add_value(app, to, spec);
    return option.choices.empty() ? flag : limit_to(flag, {option.choices.begin(), option.choices.end()});
  }
  Option* operator()(bool& to) const { return app.add_flag(option.flags, to, option.help); }
  Option* operator()(double& to) const { return add_amount(app, to, spec); }
  Option* operator()(std::vector<std::string>& to) const { return add_repeated(app, to, spec); }
  Option* operator()(std::optional<std::chrono::milliseconds>& to) const {
    return add_duration(app, to, spec);
  }
  template <std::integral T>
  Option* operator()(T& to) const {
    return add_integer(app, to, spec, option.min, std::numeric_limits<T>::max());
  }
};

}  // namespace

void add_job_options(App& app, RequestOptions& options, jobs::JobOption::Scope widest) {
  for (const jobs::JobOption& option : jobs::job_options()) {
    if (option.scope > widest) continue;
    const FlagAdder add{app, option};
    const bool is_size = option.field == jobs::JobOption::Field(&jobs::JobRequest::memory);
    Option* flag = is_size
                       ? add(options.memory)
                       : std::visit([&](auto field) { return add(options.request.*field); }, option.field);
    if (option.check != nullptr) flag->check(option.check);
  }
}

std::vector<std::string> command_after_options(const App& app) {
  std::vector<std::string> command = app.remaining();
  if (!command.empty() && command.front() == "--") command.erase(command.begin());
  if (command.empty()) return command;
  std::string name = without_value(command.front());
  if (name.starts_with('-')) throw UsageError("unknown option " + name + unknown_option_hint(app, name));
  if (name != command.front() && name.find_first_of("/.") == std::string::npos)
    throw UsageError(fmt::format(
        "COMMAND: expected a program, got an assignment to {0}; write `env {0}=VALUE PROGRAM`", name));
  return command;
}

jobs::JobRequest parsed_request(const App& app, const RequestOptions& options) {
  jobs::JobRequest request = options.request;
  request.command = command_after_options(app);
  if (!options.memory.empty()) {
    request.memory = static_cast<double>(parse_size_option("--memory", options.memory));
  }
  for (const char* key : jobs::kNumberKeys)
    if (app.count(fmt::format("--{}", key)) > 0) request.explicit_numbers.emplace_back(key);
  for (const jobs::JobOption& option : jobs::job_options()) {
    if (!option.needs_time_unit || app.count(option.flag()) == 0) continue;
    std::string problem =
        settings::describe_missing_time_unit(option.flag(), app.results(option.flag()).back());
    if (!problem.empty()) throw UsageError(problem);
  }
  return request;
}

void merge_job_file(const App& app, jobs::JobRequest& request) {
  const std::string path = request.command.front();
  if (request.command.size() > 1)
    throw UsageError(fmt::format("options must come before the job file {}, got \"{}\" after it", path,
                                 without_value(request.command[1])));
  jobs::JobRequest file = jobs::read_job_file(path);
  for (const jobs::JobOption& option : jobs::job_options()) {
    if (app.count(option.flag()) == 0) {
      std::visit([&](auto field) { request.*field = file.*field; }, option.field);
    } else if (option.adds_to_file) {
      auto list = std::get<std::vector<std::string> jobs::JobRequest::*>(option.field);
      (request.*list).insert((request.*list).begin(), (file.*list).begin(), (file.*list).end());
    }
  }
  request.command = file.command;
  request.explicit_numbers.insert(request.explicit_numbers.end(), file.explicit_numbers.begin(),
                                  file.explicit_numbers.end());
}

}  // namespace troupe::tools
