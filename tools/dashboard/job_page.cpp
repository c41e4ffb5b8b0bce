#include "tools/dashboard/job_page.h"

#include <fmt/core.h>

#include <algorithm>

#include "actors/jobs/log_reader.h"
#include "core/text/strings.h"
#include "tools/client/job_views.h"
#include "tools/client/use_views.h"

namespace troupe::tools {
namespace {

constexpr std::uint32_t kShownLogLines = 5000;
// These bound the head's memory for one request.
constexpr std::uint64_t kShownLogBytes = std::uint64_t{1} << 20;
constexpr std::uint64_t kDownloadedLogBytes = std::uint64_t{64} << 20;
constexpr std::chrono::seconds kShowTimeout{15};
constexpr std::chrono::seconds kDownloadTimeout{60};

std::uint64_t job_id_of(HeadClient& client, const std::string& job) {
  return jobs::resolve_job(client, jobs::parse_job_names({job}, "job").front());
}

}  // namespace

std::string answer_job(HeadClient& client, const std::string& job) {
  jobs::BatchJob found = jobs::get_batch_job(client, job_id_of(client, job));
  nlohmann::ordered_json details = job_details_json(found);
  details["command_line"] = text::quoted_command(found.spec->command);
  details["use_samples"] =
      found.history.empty() ? nlohmann::ordered_json::array() : use_samples_json(found.history.back());
  return json_line(details);
}

std::optional<std::string> read_batch_log(HeadClient& client, const std::string& target, bool is_download) {
  std::optional<jobs::JobName> name = jobs::try_parse_job_name(target);
  if (!target.starts_with("job:") || !name || !jobs::is_batch_job(client, name->id)) return std::nullopt;
  jobs::BatchJob job = jobs::get_batch_job(client, jobs::resolve_job(client, *name));
  std::uint32_t tasks = job.history.empty() ? 1 : std::max(job.history.back().tasks, 1U);
  jobs::LogSelection selection{.bytes = (is_download ? kDownloadedLogBytes : kShownLogBytes) / tasks};
  selection.deadline = std::chrono::steady_clock::now() + (is_download ? kDownloadTimeout : kShowTimeout);
  if (!is_download) selection.lines = kShownLogLines;
  std::string log;
  auto add_line = [&](const std::string& line) {
    if (!log.empty() && log.back() != '\n') log += '\n';
    log += line + "\n";
  };
  jobs::LogSink sink{
      .write = [&](bool, std::string_view bytes) { log += bytes; },
      .header = add_line,
      .note = [&](const std::string& sentence) { add_line(fmt::format("[troupe: {}]", sentence)); },
      .hint = fmt::format("{}run `troupe job logs {} --all`", is_download ? "" : "download the log, or ",
                          job.id)};
  jobs::JobLogReader(selection, std::move(sink)).read(client, job);
  return log;
}

std::string stop_job(HeadClient& client, const std::string& job) {
  jobs::JobFilter filter{.ids = {job_id_of(client, job)}};
  jobs::stop_jobs(client, filter);
  std::vector<jobs::BatchJob> stopped = jobs::list_batch_jobs(client, filter);
  return fmt::format("job {}: {}", job, summarize_states(stopped));
}

std::string set_job_held(HeadClient& client, const std::string& job, bool held) {
  jobs::JobFilter filter{.ids = {job_id_of(client, job)}};
  jobs::JobIds changed = held ? jobs::hold_jobs(client, filter) : jobs::release_jobs(client, filter);
  if (changed.empty())
    throw_failure(ErrorKind::invalid_argument,
                  fmt::format("job {} is {}", job, held ? "already held or no longer waiting" : "not held"));
  return fmt::format("job {} {}", job, held ? "held" : "released");
}

}  // namespace troupe::tools
