// troupe sweep list
#include <fmt/core.h>

#include <filesystem>
#include <memory>
#include <set>

#include "actors/support/settings/section.h"
#include "actors/sweep/controller/view.h"
#include "actors/sweep/storage/directory.h"
#include "tools/client/table.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/sweep/sweep.h"
#include "troupe/errors.h"

namespace troupe::tools {
namespace {

struct SweepListOptions {
  std::vector<std::string> directories;
  bool json = false;
};

// Returns the sweeps among the directories and their entries, the oldest first.
std::vector<std::string> find_sweeps(const std::vector<std::string>& directories) {
  std::set<std::pair<std::filesystem::file_time_type, std::string>> found;
  auto consider = [&](const std::string& path) {
    std::error_code missing;
    auto time = std::filesystem::last_write_time(sweep::journal_of(path), missing);
    if (!missing) found.emplace(time, path);
  };
  for (const std::string& directory : directories) {
    consider(directory);
    std::error_code missing;
    for (const auto& entry : std::filesystem::directory_iterator(directory, missing)) consider(entry.path());
  }
  std::vector<std::string> out;
  out.reserve(found.size());
  for (const auto& one : found) out.push_back(one.second);
  return out;
}

void list_sweep(const std::string& directory, bool as_json, Table& table) {
  sweep::JournalReader all(directory);
  sweep::View view = all.view();
  const char* state = sweep::is_driven(directory) ? "running" : view.over ? "finished" : "interrupted";
  const std::string& metric = all.plan().metric.name;
  double best = view.best.trial != 0 ? view.best.best : NAN;
  if (as_json)
    return fmt::print(
        "{{\"directory\":{},\"state\":\"{}\",\"trials\":{},\"failed\":{},\"metric\":{},\"best\":{}}}\n",
        sweep::quote_json(directory), state, view.begun, view.failed, sweep::quote_json(metric),
        sweep::json_number(best));
  table.add({directory, state, std::to_string(view.begun), std::to_string(view.failed), metric,
             std::isnan(best) ? "-" : fmt::format("{:.6g}", best)});
}

int list_sweeps(SweepListOptions options) {
  for (const std::string& directory : options.directories)
    if (!std::filesystem::is_directory(directory)) throw Failed(directory + " is not a directory");
  if (options.directories.empty()) options.directories = {"sweeps", settings::expand_home("~/ray_results")};
  Table table({"DIRECTORY", "STATE", "TRIALS", "FAILED", "METRIC", "BEST"});
  int status = kOk;
  for (const std::string& directory : find_sweeps(options.directories)) {
    try {
      list_sweep(directory, options.json, table);
    } catch (const Failure& failure) {
      fmt::print(stderr, "cannot read {}: {}\n", directory, failure.error().message);
      status = kFailed;
    }
  }
  if (!options.json) fmt::print("{}", table.text());
  return status;
}

}  // namespace

Run add_sweep_list(App& app) {
  auto options = std::make_shared<SweepListOptions>();
  app.add_option("DIR", options->directories,
                 "directories that contain sweeps (default: sweeps/, and ~/ray_results for troupe.ray)");
  app.add_flag("--json", options->json, "print JSON");
  set_help(app, {.examples = {"troupe sweep list", "troupe sweep list /shared/results --json"}});
  return [options] { return list_sweeps(*options); };
}

}  // namespace troupe::tools
