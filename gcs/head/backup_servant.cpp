// The head's calls for backups (core/protocol/backup.capnp).
#include "core/control/background.h"
#include "core/control/kj_error.h"
#include "gcs/backup/backup_stream.h"
#include "gcs/head/backup_journals.h"
#include "gcs/head/servants.h"

namespace troupe::gcs {
namespace {

// A call keeps the servant alive, so the thread is idle when the servant is destroyed.
class BackupSourceServant final : public wire::BackupSource::Server {
 public:
  BackupSourceServant(HeadState& head, const BackupManifest& manifest)
      : head_(head.weak_from_this()),
        stream_(*head.options().backup_sources, manifest, head.options().token->text()) {}

  kj::Promise<void> read(ReadContext context) override {
    auto head = head_.lock();
    if (!head) return kj_exception(Error(ErrorKind::unavailable, "the head is shutting down"));
    auto ready = has_snapshot_
                     ? kj::Promise<void>(kj::READY_NOW)
                     : repeat_while_changing(*head, [this, &state = *head] { return take_snapshot(state); });
    return ready
        .then([this] { return background_.run<Result<std::string>>([this] { return stream_.next(); }); })
        .then([context](const Result<std::string>& part) mutable {
          if (!part) kj::throwFatalException(kj_exception(part.error()));
          context.getResults().setBytes(data_of(*part));
        });
  }

 private:
  // The store is copied while the actors with other journals are paused, so all journals are of one moment.
  kj::Promise<void> take_snapshot(HeadState& head) {
    auto journals = std::make_shared<BackupJournals>(head);
    return journals->collect()
        .then([this, copies = journals->copies()] {
          return background_.run<Result<void>>([this, copies] {
            return stream_.take_snapshot([&](StoreCopy& store) { return add_journals(store, *copies); });
          });
        })
        .then([this, journals](const Result<void>& taken) {
          if (!taken) kj::throwFatalException(kj_exception(taken.error()));
          journals->require_intact();
          has_snapshot_ = true;
        });
  }

  std::weak_ptr<HeadState> head_;
  bool has_snapshot_ = false;
  BackupStream stream_;
  Background background_;  // It is last, because its work uses the stream.
};

}  // namespace

kj::Promise<void> AdminServant::backup(BackupContext context) {
  head().refuse_if_overloaded();
  const HeadServer::Options& options = head().options();
  if (!options.backup_sources || !options.token)
    return kj_exception(Error(ErrorKind::invalid_argument, "this head has no state that can be backed up"));
  head().require_durable_state();
  audit("backup", "cluster");
  BackupManifest manifest{head().now(), options.version, head().cluster_id()};
  manifest.omissions = {"blobs and checkpoints in S3, and the files of jobs, sweeps and trainings",
                        "the model registries of other machines, except for the deployed versions",
                        "the logs on the nodes, except for the end of each job's log",
                        "the options of `troupe head`, and its --autoscale file"};
  context.getResults().setSource(kj::heap<BackupSourceServant>(head(), manifest));
  return kj::READY_NOW;
}

}  // namespace troupe::gcs
