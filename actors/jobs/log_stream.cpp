// The functions of log_reader.h that follow a log.
#include <fmt/core.h>

#include <thread>

#include "actors/jobs/endless_wait.h"
#include "actors/jobs/log_reader.h"
#include "core/text/strings.h"

namespace troupe::jobs {
namespace {

constexpr std::chrono::milliseconds kMinPollInterval{5};
constexpr std::chrono::milliseconds kMaxPollInterval{200};

}  // namespace

StreamedLog stream_job_log(JobSession& session, std::uint64_t id, const LogSelection& selection,
                           const WriteOutput& write) {
  JobLogReader reader(
      selection, {.write = write,
                  .header = [](const std::string& line) { fmt::print(stderr, "{}\n", line); },
                  .note = [](const std::string& sentence) { fmt::print(stderr, "note: {}\n", sentence); },
                  .hint = fmt::format("`troupe job logs {} --all` shows everything", id)});
  BatchJob job;
  auto read_once = [&](HeadClient& client) {
    job = get_batch_job(client, id);
    return reader.read(client, job, session.has_just_reconnected());
  };
  if (!selection.follows) {
    read_once(session.client());
    return {job, reader.missing_bytes()};
  }
  // A job that only watches another's log, as with `troupe job logs`, need not wait for its end.
  std::optional<EndlessWait> wait;
  if (selection.is_verbatim) wait.emplace(JobIds{id});
  for (auto interval = kMinPollInterval;; interval = std::min(interval * 2, kMaxPollInterval)) {
    if (session.retry(read_once)) interval = kMinPollInterval;
    if (reader.is_done(job)) return {job, reader.missing_bytes()};
    if (job.has_finished()) {
      std::this_thread::sleep_for(interval);
    } else {
      // Unlike a sleep, this returns as soon as the job finishes.
      session.retry([&](HeadClient& client) {
        return wait ? wait->await(client, interval) : await_jobs(client, {id}, interval);
      });
    }
  }
}

BatchJob relay_job_log(JobSession& session, std::uint64_t id, const WriteOutput& write) {
  StreamedLog log = stream_job_log(session, id, {.follows = true, .is_verbatim = true}, write);
  if (log.job.state == JobState::succeeded && log.missing_bytes > 0)
    throw_failure(ErrorKind::unavailable,
                  fmt::format("job {} succeeded, but {} of its output could not be printed; submit with "
                              "--output FILE, and read that file",
                              id, text::count_of(log.missing_bytes, "byte", "bytes")));
  return log.job;
}

}  // namespace troupe::jobs
