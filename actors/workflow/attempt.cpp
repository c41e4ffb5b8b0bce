#include "actors/workflow/attempt.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>

#include "actors/support/checked.h"
#include "actors/support/observation/observation.h"
#include "actors/workflow/digests.h"
#include "actors/workflow/output_store.h"
#include "core/os/files.h"
#include "core/os/process.h"
#include "core/os/process_tree.h"
#include "core/text/strings.h"

namespace troupe::workflow {
namespace {

// Each entry of the file is one of these, a text and NUL. The text of a task is ATTEMPT.RANK.
constexpr std::string_view kOutputEntry = "output ";
constexpr std::string_view kPreparedEntry = "prepared ";
constexpr std::string_view kTaskEntry = "task ";
constexpr std::string_view kObservedEntry = "observed";
constexpr std::string_view kAttemptFileKind = "troupe attempts 1";

void observe_task(const std::filesystem::path& log, const char* program) {
  std::vector<std::string> fields = {std::filesystem::absolute(log), std::filesystem::current_path()};
  for (const std::string& entry : observation::begin_observing(observation::kStepVariable, fields,
                                                               parent_of(parent_of(fields.front())), program))
    ::setenv(entry.substr(0, entry.find('=')).c_str(), &entry[entry.find('=') + 1], 1);
}

// The first task of an attempt removes the outputs, while the others wait for the lock.
void begin_task(const std::string& path, const char* program) {
  UniqueFd file(::open(path.c_str(), O_RDWR | O_APPEND | O_CLOEXEC));
  if (!file || ::flock(file.get(), LOCK_EX) != 0) throw_failure(system_error(errno, "cannot use " + path));
  std::vector<std::string> task = text::split(environment_value("TROUPE_TASK"), '.');
  std::vector<std::string> entries = text::split(checked(read_file(path)), '\0');
  if (task.size() < 3 || entries.empty() || entries.front() != kAttemptFileKind)
    throw_invalid("{} is only for the jobs of a workflow", kAttemptArgument);
  bool is_observed = std::ranges::count(entries, kObservedEntry) > 0;
  if (entries.back().starts_with(kTaskEntry)) {
    auto latest = std::stoul(entries.back().substr(kTaskEntry.size()));
    if (latest > std::stoul(task[1])) throw_invalid("attempt {} has already started", latest);
    if (latest == std::stoul(task[1])) entries.clear();
    for (const std::string& entry : entries) {
      if (entry.starts_with(kOutputEntry) || entry.starts_with(kPreparedEntry))
        remove_output(entry.substr(entry.find(' ') + 1), entry.starts_with(kPreparedEntry));
    }
  }
  if (!write_fully(file.get(), fmt::format("{}{}.{}{}", kTaskEntry, task[1], task[2], '\0')))
    throw_failure(system_error(errno, "cannot write " + path));
  if (is_observed) observe_task(fmt::format("{}.{}.{}", path, task[1], task[2]), program);
}

}  // namespace

std::filesystem::path attempt_file(const Workflow& workflow, const std::string& job_name) {
  return workflow.state_directory() / "attempts" / job_name;
}

void write_attempt_file(const Workflow& workflow, const std::string& job_name, const Step& step,
                        const Values& prepared) {
  std::string content = fmt::format("{}{}", kAttemptFileKind, '\0');
  if (step.is_observed) content += fmt::format("{}{}", kObservedEntry, '\0');
  for (const std::string& output : step.outputs) {
    if (std::ranges::count(step.resumed, output) == 0)
      content += fmt::format("{}{}{}", prepared.contains(output) ? kPreparedEntry : kOutputEntry,
                             workflow.path_of(output), '\0');
  }
  std::filesystem::path path = attempt_file(workflow, job_name);
  std::filesystem::create_directories(path.parent_path());
  checked(replace_file(path, content, {.mode = kSharedFileMode, .syncs = false}));
}

bool lacks_task(const std::string& file, std::uint32_t attempt, std::size_t rank) {
  Result<std::string> content = read_file(file);
  return content && std::ranges::count(text::split(*content, '\0'),
                                       fmt::format("{}{}.{}", kTaskEntry, attempt, rank)) == 0;
}

std::int64_t latest_end_of(const std::string& file, std::int64_t duration_ms) {
  std::int64_t start = modification_time(file);
  return start == 0 ? 0 : start + duration_ms * 1'000'000 + resolution_of(start);
}

std::vector<std::string> access_logs(const std::string& file) {
  std::vector<std::string> logs;
  Result<std::string> content = read_file(file);
  for (const std::string& entry : text::split(content ? *content : "", '\0')) {
    if (entry.starts_with(kTaskEntry)) logs.push_back(file + "." + entry.substr(kTaskEntry.size()));
  }
  return logs;
}

void remove_attempt_files(const std::string& file) {
  for (const std::string& log : access_logs(file)) ::unlink(log.c_str());
  ::unlink(file.c_str());
}

int start_attempt(char** arguments) {
  if (arguments[0] == nullptr || arguments[1] == nullptr) return 2;
  try {
    begin_task(arguments[0], arguments[1]);
  } catch (const std::exception& error) {
    fmt::print(stderr, "troupe: cannot prepare the step: {}\n", error.what());
    return EXIT_FAILURE;
  }
  ::execvp(arguments[1], arguments + 1);
  fmt::print(stderr, "troupe: cannot run {}: {}\n", arguments[1], std::strerror(errno));
  return kCannotRunStatus;
}

}  // namespace troupe::workflow
