#include "runtime/agent/program_stager.h"

#include <fmt/core.h>

#include <chrono>
#include <optional>

#include "core/blobs/fetch.h"
#include "core/config/head_connection.h"
#include "core/control/background.h"
#include "core/control/kj_error.h"
#include "core/control/loop.h"
#include "core/os/signals.h"
#include "runtime/agent/stage_process.h"

namespace troupe {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::minutes kStagingTimeout{30};
constexpr std::chrono::seconds kRetryTimeout{60};  // It covers a restart of the head.
constexpr std::chrono::milliseconds kPollInterval{100};

class Downloader {
 public:
  Downloader(std::uint64_t job, std::string head, const std::atomic<bool>& is_stopping)
      : job_(job), head_(std::move(head)), is_stopping_(is_stopping) {}

  bool is_canceled() const { return is_stopping_ || Clock::now() >= deadline_; }
  std::optional<std::string> head() const { return head_.empty() ? std::nullopt : std::optional(head_); }

  Result<std::string> download(std::size_t index, const BlobDirectory& to) const {
    std::optional<Clock::time_point> first_failure;
    for (;;) {
      auto blob = try_download(index, to);
      if (blob) return blob;
      if (Clock::now() >= deadline_)
        return Error(ErrorKind::deadline_exceeded,
                     fmt::format("timed out after {} min", kStagingTimeout.count()));
      first_failure = first_failure.value_or(Clock::now());
      bool may_pass = blob.error().kind == ErrorKind::unavailable;
      if (!may_pass || is_stopping_ || Clock::now() - *first_failure > kRetryTimeout) return blob;
      std::this_thread::sleep_for(kPollInterval);
    }
  }

 private:
  kj::Promise<void> until_canceled(ControlLoop& loop) const {
    if (is_canceled()) return kj_exception(Error(ErrorKind::cancelled, "the download was canceled"));
    return loop.timer().afterDelay(kPollInterval.count() * kj::MILLISECONDS).then([this, &loop] {
      return until_canceled(loop);
    });
  }

  template <class T>
  T wait(ControlLoop& loop, kj::Promise<T> promise) const {
    auto canceled = until_canceled(loop).then([]() -> kj::Promise<T> { return kj::NEVER_DONE; });
    return promise.exclusiveJoin(kj::mv(canceled)).wait(loop.scope());
  }

  Result<std::string> try_download(std::size_t index, const BlobDirectory& to) const try {
    ControlLoop loop;
    auto connection = wait(loop, find_head(loop, head()));
    auto door = connection->bootstrap().castAs<wire::Door>();
    auto request = door.programFileRequest();
    request.setJob(job_);
    request.setIndex(static_cast<std::uint32_t>(index));
    std::string blob =
        wait(loop, request.send().then([](auto reply) { return std::string(reply.getBlob()); }));
    if (to.has(blob)) return blob;
    auto fetched = fetch_blob(loop, door, blob, to, [this] { return is_canceled(); });
    if (!fetched) return fetched.error();
    return blob;
  } catch (const kj::Exception& failure) {
    return error_of(failure);
  } catch (const std::exception& failure) {
    return Error(ErrorKind::resource_exhausted, failure.what());
  }

  std::uint64_t job_;
  std::string head_;
  const std::atomic<bool>& is_stopping_;
  Clock::time_point deadline_ = Clock::now() + kStagingTimeout;
};

Result<StagedProgram> stage_from_cluster(const StageRequest& request, const Downloader& downloader) {
  if (!request.environment_scratch.empty()) {
    auto staged = stage_environment(request.environment, request.environment_scratch, downloader.head(),
                                    [&] { return downloader.is_canceled(); });
    if (!staged) return staged.error();
    return StagedProgram{.environment = *staged};
  }
  auto blobs = blobs_path();
  if (!blobs) return blobs.error();
  return stage_program(
      request,
      {*blobs, [&](std::size_t index, const BlobDirectory& to) { return downloader.download(index, to); },
       [&] { return downloader.is_canceled(); }});
}

}  // namespace

Result<StagedProgram> stage_from_head(std::uint64_t job, const StageRequest& request,
                                      const std::string& head) {
  std::atomic<bool> never_stops = false;
  return stage_from_cluster(request, Downloader(job, head, never_stops));
}

ProgramStager::~ProgramStager() {
  is_stopping_ = true;
  for (Task& task : tasks_) task.thread.join();
}

kj::Promise<Result<StagedProgram>> ProgramStager::stage(std::uint64_t job, StageRequest request,
                                                        std::string head, std::optional<JobOwner> owner) {
  tasks_.remove_if([](Task& task) {
    if (!task.is_done) return false;
    task.thread.join();
    return true;
  });
  auto [promise, work] = cross_thread_task<Result<StagedProgram>>(
      [request = std::move(request), job, head = std::move(head), owner = std::move(owner), this] {
        Downloader downloader(job, head, is_stopping_);
        if (owner)
          return stage_as_owner(*owner, job, request, head, [&] { return downloader.is_canceled(); });
        return stage_from_cluster(request, downloader);
      });
  Task& task = tasks_.emplace_back();
  try {
    task.thread = thread_without_signals([&task, work = std::move(work)] {
      work();
      task.is_done = true;
    });
  } catch (const std::system_error& failure) {
    tasks_.pop_back();
    return Result<StagedProgram>(system_error(failure.code().value(), "cannot start a thread"));
  }
  return kj::mv(promise);
}

}  // namespace troupe
