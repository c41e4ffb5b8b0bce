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

// Locks work only if all trials have the same file. The others belong to compilers, experiment trackers and
// the index of SQLite's log.
constexpr const char* kAlwaysShared[] = {"*.lock",  "*.lck",       "*lockfile", "*/torchinductor_*",
                                         "*mlruns", "*mlflow.db*", "wandb",     "*-shm"};
constexpr std::size_t kMaxSettingsFiles = 20;  // More JSON files than this are a dataset.

std::string access_log_of(const std::string& own, int node_rank) {
  return fmt::format("{}/accesses.{}", own, node_rank);
}

}  // namespace

std::vector<std::string> observation_fields(const Plan& plan, const std::string& directory,
                                            std::uint32_t trial) {
  fs::path project = fs::weakly_canonical(plan.directory);
  std::string sweep = fs::weakly_canonical(directory);
  std::string results = (project / "").native().starts_with(sweep + "/") ? sweep + "/trials" : sweep;
  fs::create_directory(writers_of(sweep));
  std::vector<std::string> fields = {"", project, results, "", writers_of(sweep), std::to_string(trial)};
  fields.insert(fields.end(), std::begin(kAlwaysShared), std::end(kAlwaysShared));
  for (const std::string& pattern : plan.shared) {
    fs::path path = (project / pattern / "").lexically_normal().parent_path();
    fs::path relative = path.lexically_relative(project);
    std::string name = relative == "." ? "*" : *relative.begin() == ".." ? path : relative;
    std::error_code ignored;
    for (const std::string& shared : {name, fs::weakly_canonical(path, ignored).string()}) {
      for (const char* suffix : {"", "-wal", "-journal"}) {  // SQLite keeps these beside a database.
        if (!shared.empty()) fields.push_back(shared + suffix);
      }
    }
  }
  return fields;
}

bool report_foreign_read(const Plan& plan, Link& link, std::uint32_t trial, const ForeignRead& read) {
  std::string what =
      fmt::format("trial {} read {}, which {} had written", trial, text::one_line(read.name, 1000),
                  read.writer == 0 ? "other trials" : fmt::format("trial {}", read.writer));
  // Outside of the project, a file that a trial only reads is more likely a cache.
  if (plan.version >= 4 && (read.is_own_file || !read.name.starts_with('/'))) {
    link.report_sharing(what);
    return true;
  }
  link.notice(fmt::format("{}trials read each other's files, so their results may not be their own\n  {}; {}",
                          kWarningPrefix, what, kSharingAdvice));
  return false;
}

void observe_program(const Plan& plan, const std::string& directory, std::uint32_t trial, int node_rank,
                     ProgramOptions& program) {
  std::vector<std::string> fields = observation_fields(plan, directory, trial);
  std::string own = trial_directory_of(fs::weakly_canonical(directory), trial);
  fields[observation::kLog] = access_log_of(own, node_rank);
  fields[observation::kOwnFiles] = create_own_versions(own, fields[observation::kProject]);
  for (std::string& entry : observation::begin_observing(
           observation::kTrialVariable, fields, fields[observation::kWriters], program.command.at(0)))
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
  if (!access.is_named || !access.version || access.is_written || access.other_trial || code_.contains(path))
    return false;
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
    std::optional<std::uint32_t> writer = access.is_named ? access.other_trial : std::nullopt;
    if (access.updated_version)
      writer = !has_ended ? std::nullopt : writer ? writer : other_updater(path, access);
    if (writer && !has_reported_sharing_ && scope_.contains(path))
      has_reported_sharing_ =
          report_foreign_read(plan_, link_, trial_, {shown(path), *writer, access.is_written});
    if (!is_code(path, access)) continue;
    code_.insert(path);
    link_.add_code(shown(path));
  }
}

// A trial that keeps a file open for updates also reads what other trials write to it later.
std::optional<std::uint32_t> TrialObserver::other_updater(const std::string& path,
                                                          const observation::Access& access) const {
  if (!access.version || !access.is_written || has_own_version(path)) return std::nullopt;
  std::optional<std::uint32_t> writer = last_writer_of(directory_, path);
  return writer == trial_ ? std::nullopt : writer;
}

bool TrialObserver::has_own_version(const std::string& path) const {
  std::error_code ignored;
  return fs::exists(own_versions_of(own_) + path, ignored);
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
    if (!access.is_written || !scope_.contains(path)) continue;
    std::optional<std::uint32_t> writer = last_writer_of(directory_, path);
    if (writer == trial_) {
      written.push_back(path);
    } else if (writer.value_or(0) != 0 && !access.was_removed && !access.updated_version &&
               !has_own_version(path) && may_be_model(path)) {
      link_.notice(
          fmt::format("{}a trial has lost a file that it had saved, because another trial has overwritten "
                      "it\n  trial {} has no copy of {}; save it in $TROUPE_TRIAL_DIR",
                      kWarningPrefix, trial_, text::one_line(shown(path), 1000)));
    }
  }
  if (std::string problem = keep_saved_models(own_, project_, written); !problem.empty())
    link_.notice(problem);
  for (int rank = 0; rank < plan_.needs.nodes; ++rank) fs::remove(access_log_of(own_, rank));
  if (!plan_.copied_tree.empty()) remove_own_versions(own_);
}

}  // namespace troupe::sweep
