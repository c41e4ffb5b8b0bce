#include "tools/client/job_output.h"

#include <fmt/core.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <sstream>

#include "tools/client/job_views.h"
#include "tools/client/table.h"

namespace troupe::tools {

void write_output(std::FILE* stream, std::string_view bytes) {
  std::fflush(stream);
  int fd = ::fileno(stream);
  while (!bytes.empty()) {
    ssize_t written = ::write(fd, bytes.data(), bytes.size());
    if (written >= 0) {
      bytes.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno == EAGAIN) {
      pollfd writable{fd, POLLOUT, 0};
      ::poll(&writable, 1, -1);
    } else if (int number = errno; number != EINTR) {
      if (number == EPIPE) {
        std::signal(SIGPIPE, SIG_DFL);
        std::raise(SIGPIPE);
      }
      throw_failure(system_error(number, "cannot write the output"));
    }
  }
}

void write_job_output(bool is_error, std::string_view bytes) {
  write_output(is_error ? stderr : stdout, bytes);
}

void print_job_log(jobs::JobSession& session, std::uint64_t id, const jobs::LogSelection& selection) {
  jobs::BatchJob job = jobs::stream_job_log(session, id, selection, write_job_output).job;
  if (job.state == JobState::succeeded) return;
  std::string reason = one_line(job.reason, std::string::npos);
  if (job.state == JobState::waiting && job.starts == 0) {
    fmt::print(stderr, "job {} has not started{}\n", job_label(job),
               reason.empty() ? "; `troupe job list` shows the reason" : ": " + reason);
  } else if (!reason.empty()) {
    fmt::print(stderr, "job {} {}: {}\n", job_label(job), name_of(job.state), reason);
  }
}

int exit_status_of(const jobs::BatchJob& job) {
  return job.state == JobState::succeeded ? 0 : std::max(job.status, 1);
}

std::string describe_first_failure(const jobs::BatchJob& job) {
  if (job.spec->launch == JobLaunch::once || job.history.empty()) return "";
  const JobAttempt& attempt = job.history.back();
  if (attempt.failed_node.empty()) return "";
  std::string out =
      fmt::format("job {}: the first failure was on node {}{}\n", job_label(job),
                  one_line(attempt.failed_node), attempt.last_lines.empty() ? "" : "; its last lines were:");
  std::istringstream lines(attempt.last_lines);
  for (std::string line; std::getline(lines, line);) out += "  " + one_line(line, std::string::npos) + "\n";
  return out;
}

int report_job_end(const jobs::BatchJob& job) {
  std::string out = job.state == JobState::failed ? describe_first_failure(job) : "";
  out += fmt::format("job {} {}{}{}\n", job_label(job), name_of(job.state), job.reason.empty() ? "" : ": ",
                     one_line(job.reason, std::string::npos));
  std::fputs(out.c_str(), stderr);
  return exit_status_of(job);
}

}  // namespace troupe::tools
