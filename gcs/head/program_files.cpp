#include "gcs/head/program_files.h"

#include <fmt/core.h>

#include <optional>
#include <set>

#include "core/base/log.h"
#include "core/blobs/blob_directory.h"
#include "core/blobs/blob_worker.h"
#include "core/control/kj_error.h"
#include "core/programs/elf_file.h"
#include "gcs/head/head_state.h"

namespace troupe::gcs {
namespace {

constexpr auto kPieceTimeout = 60 * kj::SECONDS;
constexpr const char* kOwnExecutable = "/proc/self/exe";

bool is_copy_of(const std::string& path, const ProgramFile& file) {
  auto found = read_elf_file(path);
  return found && found->build == file.build && found->size == file.size;
}

}  // namespace

// The blob store and the thread that uses it. All methods but run() require that thread.
class ProgramFiles::Disk {
 public:
  Disk(const std::string& cluster, std::string owner)
      : names_("programs/" + cluster), worker_(std::move(owner)) {}

  kj::Promise<std::string> run(std::function<Result<std::string>(Disk&)> work) {
    return worker_.run<std::string>([this, work = std::move(work)](BlobDirectory& blobs) {
      blobs_ = &blobs;
      return work(*this);
    });
  }

  // Returns an empty string if this machine lacks the file.
  Result<std::string> find(const ProgramFile& file) {
    if (auto known = known_.find(file.build); known != known_.end() && blobs_->has(known->second))
      return known->second;
    if (auto named = blobs_->find(name_of(file)); named && blobs_->has(*named)) return named;
    for (const std::string& path : {file.path, std::string(kOwnExecutable)}) {
      if (!worker_.user().empty() && path != kOwnExecutable)
        continue;  // The user may have no right to read it.
      if (is_copy_of(path, file)) return remember(file, blobs_->add_file(path));
    }
    return std::string();
  }

  Result<std::string> append(std::optional<BlobWriter>& writer, const ProgramFile& file,
                             const std::string& piece) {
    if (!writer) {
      auto begun = blobs_->write();
      if (!begun) return begun.error();
      writer.emplace(std::move(*begun));
    }
    if (piece.empty()) return remember(file, writer->end());
    if (auto added = writer->add(piece); !added) return added.error();
    return std::string();
  }

  Result<std::string> keep(const ProgramFile& file, const std::string& blob) {
    if (auto bound = blobs_->bind(name_of(file), blob); !bound) return bound.error();
    return blob;
  }

  void release_all_but(const std::set<std::string>& builds) {
    auto all = blobs_->list(names_);
    if (!all) return;
    for (const auto& [name, blob] : *all) {
      if (!builds.contains(name.substr(names_.size() + 1))) (void)blobs_->unbind(name);
    }
    blobs_->collect_hourly();
  }

 private:
  std::string name_of(const ProgramFile& file) const { return names_ + "/" + file.build; }

  Result<std::string> remember(const ProgramFile& file, Result<std::string> blob) {
    if (!blob) return blob;
    if (!is_copy_of(blobs_->path_of(*blob), file))
      return Error(ErrorKind::mismatch,
                   fmt::format("{} was overwritten after the driver started", file.path));
    known_[file.build] = *blob;
    return blob;
  }

  std::string names_;
  BlobDirectory* blobs_ = nullptr;
  std::map<std::string, std::string> known_;  // The blob of each build.
  BlobWorker worker_;                         // It is last, because its work uses the other members.
};

struct ProgramFiles::Upload {
  JobId job;
  std::size_t index = 0;
  ProgramFile file;
  std::uint64_t received = 0;
  std::optional<BlobWriter> writer;
};

ProgramFiles::ProgramFiles(HeadState& head, std::string owner)
    : head_(head), owner_(std::move(owner)), tasks_(head) {}
ProgramFiles::~ProgramFiles() noexcept(false) = default;

ProgramFiles::Disk& ProgramFiles::disk() {
  bool is_kept = head_.options().keeps != KeptState::nothing;
  if (!disk_) disk_ = std::make_unique<Disk>(is_kept ? head_.cluster_id() : "temporary", owner_);
  return *disk_;
}

kj::Promise<std::string> ProgramFiles::blob_of(JobId job, std::size_t index) {
  const JobRecord* record = head_.core().job(job);
  if (record == nullptr || index >= record->info.manifest.files.size()) {
    return kj_exception(
        Error(ErrorKind::not_found, fmt::format("job {} has no program file {}", to_string(job), index)));
  }
  const ProgramFile& file = record->info.manifest.files[index];
  auto pending = pending_.find(file.build);
  if (pending != pending_.end()) {
    // The transfer may come from another job's driver, which can exit at any time.
    return pending->second.addBranch().catch_([](kj::Exception&& failure) -> kj::Promise<std::string> {
      return kj_exception(Error(ErrorKind::unavailable, error_of(failure).message));
    });
  }
  tasks_.add(release_unused().catch_([](kj::Exception&&) {}));
  pending = pending_.emplace(file.build, obtain(job, index, file).fork()).first;
  auto finished = pending->second.addBranch().ignoreResult().catch_([](kj::Exception&&) {});
  tasks_.add(finished.then([this, build = file.build] { pending_.erase(build); }));
  return pending->second.addBranch();
}

kj::Promise<std::string> ProgramFiles::obtain(JobId job, std::size_t index, ProgramFile file) {
  auto upload = std::make_shared<Upload>(Upload{job, index, std::move(file)});
  auto found = disk().run([upload](Disk& disk) { return disk.find(upload->file); });
  return found.then([this, upload](const std::string& blob) {
    return blob.empty() ? pull(upload) : kj::Promise<std::string>(kj::cp(blob));
  });
}

kj::Promise<std::string> ProgramFiles::pull(const std::shared_ptr<Upload>& upload) {
  const JobRecord* job = head_.core().job(upload->job);
  if (job == nullptr || job->ended)
    return kj_exception(Error(ErrorKind::not_found, "the driver has exited, and the head has no copy"));
  ClientOutbox* driver = head_.client(job->driver);
  if (driver == nullptr) return kj_exception(Error(ErrorKind::unavailable, "the driver is not connected"));
  auto request = driver->client().readProgramFileRequest();
  request.setIndex(static_cast<std::uint32_t>(upload->index));
  request.setAt(upload->received);
  auto written = head_.timer()
                     .timeoutAfter(kPieceTimeout, request.send().then([](auto reply) {
                       return std::string(reply.getBytes().asChars().begin(), reply.getBytes().size());
                     }))
                     .then([this, upload](std::string piece) {
                       upload->received += piece.size();
                       return disk().run([upload, piece = std::move(piece)](Disk& disk) {
                         return disk.append(upload->writer, upload->file, piece);
                       });
                     });
  return written.then([this, upload](const std::string& blob) {
    return blob.empty() ? pull(upload) : kj::Promise<std::string>(kj::cp(blob));
  });
}

void ProgramFiles::retain(JobId job) {
  const JobRecord* record = head_.core().job(job);
  bool has_files = record != nullptr && !record->info.manifest.files.empty();
  if (head_.options().keeps == KeptState::nothing || !has_files || retained_.contains(job)) return;
  std::erase_if(retained_, [this](const auto& entry) { return head_.core().job(entry.first) == nullptr; });
  auto done = retain_from(job, 0).catch_([job](kj::Exception&& failure) {
    log(Level::warning,
        fmt::format("the detached actors of job {} can restart only on nodes that have its program: {}",
                    to_string(job), error_of(failure).message));
  });
  retained_.emplace(job, done.fork());
}

kj::Promise<void> ProgramFiles::retain_from(JobId job, std::size_t index) {
  const JobRecord* record = head_.core().job(job);
  if (record == nullptr || index == record->info.manifest.files.size()) return release_unused();
  ProgramFile file = record->info.manifest.files[index];
  auto installed = disk().run([file](Disk&) {
    // With "..", a user could make the head open any file.
    bool is_system = is_system_library(file.path) && file.path.find("/../") == std::string::npos;
    bool is_installed = is_copy_of(is_system ? file.path : kOwnExecutable, file);
    return is_installed ? file.path : "";
  });
  auto kept = installed.then([this, job, index, file](const std::string& path) -> kj::Promise<void> {
    if (!path.empty()) return kj::READY_NOW;
    return blob_of(job, index).then([this, file](const std::string& blob) {
      return disk().run([file, blob](Disk& disk) { return disk.keep(file, blob); }).ignoreResult();
    });
  });
  return kept.then([this, job, index] { return retain_from(job, index + 1); });
}

kj::Promise<void> ProgramFiles::release_unused() {
  std::set<std::string> builds;
  for (const auto& [id, job] : head_.core().jobs()) {
    if (job.info.owner != owner_ || (job.ended && job.actors.empty() && job.heirs == 0)) continue;
    for (const ProgramFile& file : job.info.manifest.files) builds.insert(file.build);
  }
  auto released = disk().run([builds = std::move(builds)](Disk& disk) {
    disk.release_all_but(builds);
    return std::string();
  });
  return released.ignoreResult();
}

kj::Promise<void> ProgramFiles::when_retained(JobId job) {
  auto found = retained_.find(job);
  if (found == retained_.end()) return kj::READY_NOW;
  return found->second.addBranch();
}

}  // namespace troupe::gcs
