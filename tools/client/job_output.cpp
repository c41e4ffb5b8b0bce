#include "tools/client/job_output.h"

#include <fmt/core.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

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

}  // namespace troupe::tools
