#include "runtime/supervisor/task_output.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <linux/magic.h>
#include <sys/vfs.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>

#include "core/os/child_process.h"
#include "runtime/agent/tasks/task_files.h"
#include "runtime/supervisor/failure_excerpt.h"

namespace troupe::node_tasks {
namespace {

constexpr auto kMaxLineDelay = std::chrono::milliseconds(200);
constexpr std::size_t kMaxHeldBytes = std::size_t{64} << 10;
// A launcher's report and the tracebacks of eight workers fit into it.
constexpr std::size_t kTailBytes = std::size_t{128} << 10;
// This is more than a pipe holds. A process outside the task, such as an SSH master, can keep writing to it.
constexpr int kMaxFinalReads = 64;

// For a user, /proc/self would be the supervisor.
bool is_in_proc(int descriptor) {
  struct statfs info{};
  return ::fstatfs(descriptor, &info) == 0 && info.f_type == PROC_SUPER_MAGIC;
}

}  // namespace

Result<void> TaskOutput::open_files(const Launch& launch) {
  output_file_.path = launch.output_file;
  error_file_.path = launch.error_file;
  FileAccessAs as_owner(account_);
  for (File* file : {&output_file_, &error_file_}) {
    if (file->path.empty()) continue;
    // submitit creates the directory only after sbatch has returned, when the job may have started already.
    if (std::error_code reported_below; launch.slurm)
      std::filesystem::create_directories(std::filesystem::path(file->path).parent_path(), reported_below);
    // With O_NONBLOCK, a FIFO without a reader is an error and not an endless wait.
    int flags = O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOCTTY | O_NONBLOCK;
    file->descriptor.reset(::open(file->path.c_str(), launch.appends ? flags : flags | O_TRUNC, 0666));
    if (account_ && file->descriptor && is_in_proc(file->descriptor.get())) {
      file->descriptor.reset();
      errno = EACCES;
    }
    if (!file->descriptor) {
      int number = errno;
      return system_error(
          number, fmt::format("cannot open the output file {} on node {}", file->path, launch.node_name));
    }
    ::fcntl(file->descriptor.get(), F_SETFL, O_APPEND);
  }
  return {};
}

bool TaskOutput::shares_file() const {
  if (output_file_.path.empty() || output_file_.path == "/dev/null") return false;
  return error_file_.path.empty() || error_file_.path == output_file_.path;
}

Result<TaskOutput::WriteEnds> TaskOutput::add_process() {
  WriteEnds writers;
  for (bool is_error : {false, true}) {
    if (is_error && shares_file()) break;
    auto pipe = open_pipe();
    if (!pipe) return pipe.error();
    ::fcntl(pipe->reader.get(), F_SETFL, O_NONBLOCK);
    streams_.push_back({std::move(pipe->reader), tails_.size(), is_error});
    (is_error ? writers.error : writers.output) = std::move(pipe->writer);
  }
  tails_.emplace_back();
  return writers;
}

void TaskOutput::add_waits(std::vector<pollfd>& waits) const {
  for (const Stream& stream : streams_) {
    if (stream.pipe) waits.push_back({stream.pipe.get(), POLLIN, 0});
  }
}

void TaskOutput::pump() {
  for (Stream& stream : streams_) {
    read_from(stream);
    if (!stream.pipe || std::chrono::steady_clock::now() - stream.held_since >= kMaxLineDelay)
      release(stream, stream.held.size());
  }
}

void TaskOutput::drain() {
  for (Stream& stream : streams_) {
    int reads = 0;
    while (reads < kMaxFinalReads && read_from(stream)) ++reads;
    release(stream, stream.held.size());
  }
  // A network file system may report a failed write only now.
  for (File* file : {&output_file_, &error_file_}) {
    if (!file->descriptor) continue;
    int copy = ::dup(file->descriptor.get());
    if (copy >= 0 && ::close(copy) != 0) fail(*file);
  }
}

bool TaskOutput::has_incomplete_lines() const {
  return std::any_of(streams_.begin(), streams_.end(), [](const Stream& one) { return !one.held.empty(); });
}

bool TaskOutput::read_from(Stream& stream) {
  if (!stream.pipe) return false;
  char buffer[1 << 16];
  ssize_t count = ::read(stream.pipe.get(), buffer, sizeof buffer);
  if (count == 0) stream.pipe.reset();
  if (count <= 0) return false;
  std::string_view bytes(buffer, static_cast<std::size_t>(count));
  std::string& tail = tails_[stream.process];
  tail += bytes;
  if (tail.size() > 2 * kTailBytes) tail.erase(0, tail.size() - kTailBytes);
  if (!merges_lines_) {
    write(stream.is_error, bytes);
    return true;
  }
  if (stream.held.empty()) stream.held_since = std::chrono::steady_clock::now();
  stream.held += bytes;
  if (std::size_t end = stream.held.rfind('\n'); end != std::string::npos) release(stream, end + 1);
  if (stream.held.size() >= kMaxHeldBytes) release(stream, stream.held.size());
  return true;
}

void TaskOutput::release(Stream& stream, std::size_t count) {
  if (count == 0) return;
  write(stream.is_error, std::string_view(stream.held).substr(0, count));
  stream.held.erase(0, count);
  stream.held_since = std::chrono::steady_clock::now();
}

void TaskOutput::write(bool is_error, std::string_view bytes) {
  log_.append(is_error, bytes);
  if (is_error || shares_file()) is_mid_line_ = bytes.back() != '\n';
  File& file = is_error && !error_file_.path.empty() ? error_file_ : output_file_;
  if (!file.descriptor) return;
  FileAccessAs as_owner(account_);  // Root would be exempt from the account's disk quota.
  if (!write_fully(file.descriptor.get(), bytes)) fail(file);
}

void TaskOutput::fail(File& file) {
  int number = errno;
  if (!failure_)
    failure_ = system_error(number, fmt::format("cannot write the output file {}", file.path)).message;
  file.descriptor.reset();
}

void TaskOutput::note(const std::string& text) {
  write(true, fmt::format("{}troupe: {}\n", is_mid_line_ ? "\n" : "", text));
}

std::string TaskOutput::last_lines(std::size_t process) const { return failure_excerpt(tails_.at(process)); }

}  // namespace troupe::node_tasks
