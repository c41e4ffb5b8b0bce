#include "actors/serve/process/shared_gpu.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <thread>

#include "actors/serve/process/installed_engines.h"
#include "troupe/errors.h"
#include "troupe/program.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

int open_gpu_lock(const std::string& gpu) {
  std::string path = std::filesystem::temp_directory_path() /
                     fmt::format("troupe-gpu-{}-{:x}.lock", ::geteuid(), std::hash<std::string>()(gpu));
  int file = ::open(path.c_str(), O_RDONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);
  if (file < 0) throw_failure(system_error(errno, "cannot open " + path));
  return file;
}

}  // namespace

GpuStartLock::GpuStartLock(const std::string& gpu, std::chrono::milliseconds limit,
                           const std::stop_token& unwanted)
    : file_(open_gpu_lock(gpu)) {
  auto end = std::chrono::steady_clock::now() + limit;
  for (bool is_first = true; ::flock(file_, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
       is_first = false) {
    if (is_first) std::fprintf(stderr, "waiting for another engine to start on GPU %s\n", gpu.c_str());
    if (unwanted.stop_requested() || std::chrono::steady_clock::now() > end) {
      ::close(file_);
      throw_failure(
          Error(ErrorKind::deadline_exceeded,
                fmt::format("another engine on GPU {} did not finish its start within {} (load_timeout)", gpu,
                            text::format_limit(limit))));
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
}

GpuStartLock::~GpuStartLock() { ::close(file_); }

std::optional<double> free_share_of_gpu(const std::string& gpu, const std::vector<std::string>& environment) {
  constexpr std::chrono::seconds kLimit{30};
  std::string program = program_in_path("nvidia-smi", environment);
  if (program.empty()) return std::nullopt;
  ChildProgram query({.command = {program, "--id=" + gpu, "--query-gpu=memory.free,memory.total",
                                  "--format=csv,noheader,nounits"}});
  std::string output;
  for (auto end = std::chrono::steady_clock::now() + kLimit;
       query.runs(std::chrono::seconds(1), [&](std::string_view text) { output += text; });)
    if (std::chrono::steady_clock::now() > end) return std::nullopt;
  double free = 0;
  double total = 0;
  if (std::sscanf(output.c_str(), "%lf, %lf", &free, &total) != 2 || free <= 0 || total < free)
    return std::nullopt;
  return free / total;
}

}  // namespace troupe::serve
