// <troupe/sweep.h>: sweeps of a program's own functions.
#include "troupe/sweep.h"
#include "actors/support/checked.h"
#include "core/os/process.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <filesystem>

#include "actors/support/named_values.h"
#include "actors/sweep/driver.h"
#include "actors/sweep/storage/directory.h"
#include "actors/sweep/trial/drain.h"
#include "actors/sweep/trial/worker.h"
#include "troupe/context.h"

namespace troupe::sweep {
namespace {

namespace fs = std::filesystem;
constexpr const char* kSweepVariable = "TROUPE_SWEEP";  // `troupe sweep run` sets it to the directory.

Value value_of(const Plan& plan, const Assignment& trial, const std::string& name) {
  for (auto& [known, value] : plan.parameters(trial.trial, trial.at))
    if (known == name) return value;
  throw_failure(Error(
      ErrorKind::not_found,
      plan.space.has(name)
          ? fmt::format("the condition of the parameter {} does not hold in trial {}", name, trial.trial)
          : "the sweep has no parameter " + name));
}

[[noreturn]] void wrong_type(const std::string& name, const Value& value, const char* wanted) {
  throw_invalid("the parameter {} must be {}, got {}", name, wanted, to_json(value));
}

std::string usual_directory() { return "sweeps/" + fs::path(own_executable()).filename().string(); }

// `is_watched` means that `troupe sweep run` handles stop requests, by terminating this program.
Result drive(const std::string& directory, const detail::Launch& launch, bool is_watched) {
  Driver driver(directory, launch);
  std::vector<std::string> warnings = driver.plan().warnings;
  warnings.push_back(driver.gpu_warning());
  for (const std::string& warning : warnings)
    if (!warning.empty()) std::fprintf(stderr, "%s%s\n", kWarningPrefix, warning.c_str());
  std::fputs("note: the files that trials open are not observed; keep them in Trial::directory()\n", stderr);
  for (;;) {
    View view = driver.turn();
    for (const std::string& line : view.update)
      if (line.starts_with(kWarningPrefix)) std::fprintf(stderr, "%s\n", line.c_str());
    if (view.over) return driver.outcome();
    if (!is_watched && is_asked_to_stop(directory)) {
      driver.interrupt();
      throw_failure(
          Error(ErrorKind::cancelled,
                fmt::format("the sweep in {} was stopped; run the program again to resume it", directory)));
    }
    driver.wait();
  }
}

}  // namespace

std::uint32_t Trial::number() const { return assignment_.trial; }
std::int64_t Trial::until() const { return assignment_.until; }

double Trial::real(const std::string& name) const {
  Value value = value_of(plan_, assignment_, name);
  if (const auto* whole = std::get_if<std::int64_t>(&value)) return static_cast<double>(*whole);
  if (const auto* number = std::get_if<double>(&value)) return *number;
  wrong_type(name, value, "a number");
}

std::int64_t Trial::whole(const std::string& name) const {
  Value value = value_of(plan_, assignment_, name);
  if (const auto* whole = std::get_if<std::int64_t>(&value)) return *whole;
  if (const auto* number = std::get_if<double>(&value); number != nullptr && *number == std::floor(*number))
    return static_cast<std::int64_t>(*number);
  wrong_type(name, value, "an integer");
}

bool Trial::truth(const std::string& name) const {
  Value value = value_of(plan_, assignment_, name);
  if (const auto* boolean = std::get_if<bool>(&value)) return *boolean;
  wrong_type(name, value, "a boolean");
}

std::string Trial::text(const std::string& name) const { return show(value_of(plan_, assignment_, name)); }

bool Trial::report(std::int64_t step, const Metrics& values) {
  if (step < 0) throw_invalid("the step of a report must be >= 0, got {}", step);
  link_.report({step, values});
  return link_.directive().kind == Directive::Kind::proceed && !must_end();
}

std::int64_t Trial::resumed_step() const { return assignment_.progress.checkpoint.step; }

bool Trial::has(const std::string& name) const {
  Parameters parameters = plan_.parameters(assignment_.trial, assignment_.at);
  return find_named(parameters, name) != nullptr;
}

std::string Trial::directory() const {
  std::string out = trial_directory_of(sweep_, assignment_.trial) + "/files";
  fs::create_directories(out);
  return out;
}

namespace detail {

void run_functions(const Handle<SweepController>& controller, std::uint32_t worker, const std::string& source,
                   const std::string& directory, void (*function)(Trial&)) {
  run_trials(
      controller, worker, source, directory,
      [&](const Plan& plan, const std::string& here, const Assignment& assignment, Link& link) {
        Trial trial(plan, assignment, here, link);
        try {
          function(trial);
          bool was_cut = must_end();
          link.ended(
              was_cut ? Ending::interrupted : Ending::complete,
              was_cut ? context().cancelled() ? "the trial was interrupted" : "its node is draining" : "");
        } catch (const std::exception&) {
          if (link.is_broken()) throw;  // The controller is unreachable, so the trial is not at fault.
          link.ended(Ending::failed, fmt::format("the trial threw an exception: {}", exception_text()));
        }
      });
}

Result run(const std::string& text, const std::string& directory, const Launch& launch) {
  std::string path = fs::absolute(directory.empty() ? usual_directory() : directory).string();
  PlanSource source{"the sweep", text, fs::current_path().string(), {}};
  (void)read_plan(source);
  if (!fs::exists(journal_of(path)))
    begin_sweep(path, source);
  else if (decode_record(plan_record(path)).source.text != text)
    throw_failure(
        Error(ErrorKind::already_exists, fmt::format("{} contains a different sweep; choose another "
                                                     "directory with Sweep::directory(), or remove this one",
                                                     path)));
  (void)is_asked_to_stop(path);  // Discards a stale stop request.
  return drive(path, launch, false);
}

bool run_asked(const Launch& launch) {
  const char* directory = std::getenv(kSweepVariable);
  if (directory == nullptr) return false;
  std::string path = directory;
  ::unsetenv(kSweepVariable);
  drive(path, launch, true);
  return true;
}

}  // namespace detail

Sweep& Sweep::parameter(const std::string& name, const std::string& yaml) {
  parameters_.emplace_back(name, yaml);
  return *this;
}
Sweep& Sweep::uniform(const std::string& name, double min, double max) {
  return parameter(name, "{\"distribution\": \"uniform\", \"min\": " + show_number(min) +
                             ", \"max\": " + show_number(max) + "}");
}
Sweep& Sweep::log_uniform(const std::string& name, double min, double max) {
  return parameter(name, "{\"distribution\": \"log_uniform_values\", \"min\": " + show_number(min) +
                             ", \"max\": " + show_number(max) + "}");
}
Sweep& Sweep::integers(const std::string& name, std::int64_t min, std::int64_t max) {
  return parameter(name, "{\"min\": " + std::to_string(min) + ", \"max\": " + std::to_string(max) + "}");
}
Sweep& Sweep::values(const std::string& name, std::initializer_list<double> values) {
  std::string list;
  for (double one : values) list += (list.empty() ? "" : ", ") + show_number(one);
  return parameter(name, "{\"values\": [" + list + "]}");
}
Sweep& Sweep::values(const std::string& name, std::initializer_list<const char*> values) {
  std::string list;
  for (const char* one : values) list += (list.empty() ? "" : ", ") + quote_json(one);
  return parameter(name, "{\"values\": [" + list + "]}");
}
Sweep& Sweep::minimize(const std::string& metric) {
  return set("metric", "{\"name\": " + quote_json(metric) + "}");
}
Sweep& Sweep::maximize(const std::string& metric) {
  return set("metric", "{\"name\": " + quote_json(metric) + ", \"goal\": \"maximize\"}");
}
Sweep& Sweep::searcher(const std::string& name) { return set("troupe.searcher", quote_json(name)); }
Sweep& Sweep::trials(std::uint32_t max) { return set("run_cap", std::to_string(max)); }
Sweep& Sweep::set(const std::string& key, const std::string& value) {
  constexpr std::string_view kParameterPrefix = "parameters.";
  if (key.starts_with(kParameterPrefix)) return parameter(key.substr(kParameterPrefix.size()), value);
  keys_.emplace_back(key, value);
  return *this;
}

std::string Sweep::text() const {
  std::string own = "\"functions\": true, \"searcher\": \"random\"", all, parameters;
  std::vector<std::pair<std::string, std::string>> last;  // The last value of each key applies.
  for (const auto& [key, value] : keys_) {
    std::erase_if(last, [&, name = key](const auto& one) { return one.first == name; });
    last.emplace_back(key, value);
  }
  for (const auto& [key, value] : last) {
    if (key == "troupe.searcher") own = "\"functions\": true";
  }
  for (const auto& [key, value] : last) {
    bool is_own = key.rfind("troupe.", 0) == 0;
    (is_own ? own : all) +=
        (is_own ? ", " : "") + quote_json(is_own ? key.substr(7) : key) + ": " + value + (is_own ? "" : ", ");
  }
  for (const auto& [name, value] : parameters_)
    parameters += (parameters.empty() ? "" : ", ") + quote_json(name) + ": " + value;
  return "{" + all + "\"parameters\": {" + parameters + "}, \"troupe\": {" + own + "}}";
}

}  // namespace troupe::sweep
