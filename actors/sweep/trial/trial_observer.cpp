#include "actors/sweep/trial/trial_observer.h"

#include <fmt/core.h>
#include <unistd.h>

#include <filesystem>

#include "actors/sweep/storage/code_files.h"
#include "actors/sweep/storage/directory.h"
#include "actors/sweep/storage/saved_models.h"
#include "actors/sweep/trial/python_hooks.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::sweep {
namespace {

namespace fs = std::filesystem;

// Locks work only if all trials have the same file. The others belong to compilers and experiment trackers.
constexpr const char* kAlwaysShared[] = {"*.lock",  "*.lck",      "*lockfile", "*/torchinductor_*",
                                         "*mlruns", "*mlflow.db", "wandb"};
constexpr std::size_t kMaxSettingsFiles = 20;  // More JSON files than this are a dataset.

std::string access_log_of(const std::string& own, int node_rank) {
  return fmt::format("{}/accesses.{}", own, node_rank);
}

}  // namespace

void observe_program(const Plan& plan, const std::string& directory, std::uint32_t trial, int node_rank,
                     ProgramOptions& program) {
  fs::path project = fs::weakly_canonical(plan.directory);
  std::string sweep = fs::weakly_canonical(directory);
  std::string own = trial_directory_of(sweep, trial);
  std::string results = (project / "").native().starts_with(sweep + "/") ? sweep + "/trials" : sweep;
  fs::create_directory(writers_of(sweep));
  std::vector<std::string> fields = {access_log_of(own, node_rank), project,           results,
                                     own_versions_of(own),          writers_of(sweep), std::to_string(trial)};
  fields.insert(fields.end(), std::begin(kAlwaysShared), std::end(kAlwaysShared));
  for (const std::string& pattern : plan.shared) {
    fs::path path = (project / pattern / "").lexically_normal().parent_path();
    fs::path relative = path.lexically_relative(project);
    fields.push_back(relative == "." ? "*" : *relative.begin() == ".." ? path : relative);
    if (std::error_code missing; fs::exists(path, missing)) fields.push_back(fs::canonical(path));
  }
  for (std::string& entry : observation::begin_observing(observation::kTrialVariable, fields,
                                                         writers_of(sweep), program.command.at(0)))
    program.environment.push_back(std::move(entry));
}

TrialObserver::TrialObserver(const Plan& plan, const std::string& directory, std::uint32_t trial, Link& link)
    : plan_(plan),
      directory_(directory),
      own_(trial_directory_of(directory, trial)),
      project_(fs::weakly_canonical(plan.directory)),
      trial_(trial),
      link_(link),
      scope_(project_) {}

std::string TrialObserver::shown(const std::string& path) const {
  return path.starts_with(project_ + "/") ? path.substr(project_.size() + 1) : path;
}

// A program reads its code early, and may read many files of data later.
void TrialObserver::poll() {
  auto now = std::chrono::steady_clock::now();
  if (now < next_poll_) return;
  report(false);
  next_poll_ = now + std::min<std::chrono::nanoseconds>((now - began_) / 2, std::chrono::seconds(10));
}

bool TrialObserver::is_code(const std::string& path, const observation::Access& access) {
  if (!access.version || access.is_written || access.other_trial || code_.contains(path)) return false;
  bool is_in_project = shown(path) != path;
  bool is_settings = is_in_project && path.ends_with(".json") && settings_files_ < kMaxSettingsFiles;
  bool is_program =
      is_in_project &&
      (path.ends_with(".so") || (fs::path(path).extension().empty() && ::access(path.c_str(), X_OK) == 0));
  if ((!is_settings && !is_program && !observation::is_source_file(path)) || !scope_.contains(path))
    return false;
  if (path.find(std::string("/python-") + kPythonHooksDigest) != std::string::npos) return false;
  if (is_settings) ++settings_files_;
  return text::is_utf8(path) && code_.size() < kMaxCodeFiles;
}

void TrialObserver::report(bool has_ended) {
  for (int rank = 0; rank < plan_.needs.nodes; ++rank) accesses_.read(access_log_of(own_, rank));
  for (const auto& [path, access] : accesses_.files()) {
    if (access.other_trial && (has_ended || !access.is_updated) && !has_reported_sharing_ &&
        scope_.contains(path))
      report_foreign_read(path, *access.other_trial, access.is_written);
    if (!is_code(path, access)) continue;
    code_.insert(path);
    link_.add_code(shown(path));
  }
}

// Outside of the project, a file that a trial only reads is more likely a cache.
void TrialObserver::report_foreign_read(const std::string& path, std::uint32_t writer, bool is_own_file) {
  std::string name = text::one_line(shown(path), 1000);
  std::string what = fmt::format("trial {} read {}, which {} had written", trial_, name,
                                 writer == 0 ? "other trials" : fmt::format("trial {}", writer));
  has_reported_sharing_ = plan_.version >= 4 && (is_own_file || shown(path) != path);
  if (has_reported_sharing_) return link_.report_sharing(what);
  link_.notice(
      fmt::format("{}trials read each other's files, so their results may not be their own\n  {}; {}",
                  kWarningPrefix, what, kSharingAdvice));
}

void TrialObserver::end() {
  report(true);
  for (const std::string& program : accesses_.unobserved_programs())
    link_.notice(
        fmt::format("{}the program {} cannot be observed, as happens if it is linked statically, so the "
                    "sweep does not know "
                    "its code, or whether trials share files through it",
                    kWarningPrefix, text::one_line(program)));
  std::vector<std::string> written;
  for (const auto& [path, access] : accesses_.files()) {
    if (access.is_written && scope_.contains(path) && last_writer_of(directory_, path) == trial_)
      written.push_back(path);
  }
  if (std::string problem = keep_saved_models(own_, project_, written); !problem.empty())
    link_.notice(problem);
  for (int rank = 0; rank < plan_.needs.nodes; ++rank) fs::remove(access_log_of(own_, rank));
  if (std::error_code ignored; !plan_.copied_tree.empty()) fs::remove_all(own_versions_of(own_), ignored);
}

}  // namespace troupe::sweep
