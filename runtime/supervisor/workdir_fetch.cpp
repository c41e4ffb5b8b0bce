#include "runtime/supervisor/workdir_fetch.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <signal.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <thread>

#include "core/auth/tls_settings.h"
#include "core/base/backoff.h"
#include "core/base/throws_error.h"
#include "core/blobs/cluster_blobs.h"
#include "core/blobs/directory_listing.h"
#include "core/os/child_process.h"
#include "core/os/job_cgroup.h"
#include "core/os/signals.h"
#include "runtime/agent/tasks/task_files.h"

namespace troupe::node_tasks {
namespace {

constexpr std::size_t kMaxFetchMessage = 2048;
constexpr auto kHeadOutageTimeout = std::chrono::seconds(60);

// Returns the blob's path.
std::string fetch_blob_here(const BlobDirectory& cache, const std::string& blob) {
  auto deadline = std::chrono::steady_clock::now() + kHeadOutageTimeout;
  Backoff backoff(std::chrono::milliseconds(100), std::chrono::milliseconds(2000));
  while (!cache.has(blob)) {
    auto fetched = ClusterBlobs(cache).fetch(blob);
    if (fetched) break;
    if (fetched.error().kind != ErrorKind::unavailable || std::chrono::steady_clock::now() >= deadline)
      throw ThrowsError(fetched.error());
    std::this_thread::sleep_for(backoff.next());
  }
  return cache.path_of(blob);
}

void fetch_and_unpack(const Launch& launch) {
  if (!launch.head.empty()) ::setenv("TROUPE_HEAD", launch.head.c_str(), 1);
  ::setenv("TROUPE_TOKEN", launch.token.c_str(), 1);
  if (!launch.owner_directory.empty()) {
    ::setenv("TROUPE_HOME", launch.owner_directory.c_str(), 1);
    ::unsetenv("TROUPE_BLOBS");
    ::unsetenv(kTlsAuthorityVariable);
  }
  auto path = blobs_path();
  if (!path) throw ThrowsError(path.error());
  auto cache = BlobDirectory::open(*path);
  if (!cache) throw ThrowsError(cache.error());
  fetch_blob_here(*cache, launch.tree);
  auto listing = cache->read(launch.tree);
  if (!listing) throw ThrowsError(listing.error());
  std::string partial = launch.tree_parent + kPartialWorkDirectory;
  std::filesystem::create_directories(partial);
  auto locate = [&](const std::string& blob) { return fetch_blob_here(*cache, blob); };
  if (auto unpacked = unpack_listing(*listing, locate, partial); !unpacked)
    throw ThrowsError(unpacked.error());
  std::filesystem::rename(partial, launch.tree_parent + kWorkDirectory);
}

[[noreturn]] void run_fetch_process(const Launch& launch, int messages) {
  take_signals();
  try {
    fetch_and_unpack(launch);
    ::_exit(0);
  } catch (const ThrowsError& failure) {
    write_fully(messages, failure.error().message.substr(0, kMaxFetchMessage));
  } catch (const std::exception& failure) {
    write_fully(messages, std::string_view(failure.what()).substr(0, kMaxFetchMessage));
  }
  ::_exit(1);
}

}  // namespace

Result<void> WorkdirFetch::start(const Launch& launch) {
  auto pipe = open_pipe(O_NONBLOCK);
  if (!pipe) return pipe.error();
  messages_ = std::move(pipe->reader);
  SpawnOptions options;
  if (!launch.cgroup.empty()) options.cgroups = JobCgroup(launch.cgroup).process_files();
  options.account = launch.account;
  options.new_group = false;
  options.death_signal = SIGKILL;
  auto pid = fork_process(options, "cannot start a process to copy the uploaded working directory");
  if (!pid) return pid.error();
  if (*pid == 0) run_fetch_process(launch, pipe->writer.get());
  pid_ = *pid;
  return {};
}

Result<void> WorkdirFetch::finish(int wait_status) {
  pid_ = 0;
  UniqueFd messages = std::move(messages_);
  if (wait_status == 0) return {};
  char bytes[kMaxFetchMessage];
  ssize_t count = ::read(messages.get(), bytes, sizeof bytes);
  std::string reason = count > 0 ? std::string(bytes, static_cast<std::size_t>(count))
                                 : "the process " + describe_exit(wait_status);
  return Error(ErrorKind::unavailable, fmt::format("cannot copy the uploaded working directory: {}", reason));
}

}  // namespace troupe::node_tasks
