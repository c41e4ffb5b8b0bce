// The head's calls for backups (core/protocol/backup.capnp).
#include <fmt/core.h>
#include <fmt/ranges.h>

#include "core/control/background.h"
#include "core/control/kj_error.h"
#include "gcs/backup/backup_stream.h"
#include "gcs/head/record_codec.h"
#include "gcs/head/servants.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxNamedActors = 20;

// A call keeps the servant alive, so the thread is idle when the servant is destroyed.
class BackupSourceServant final : public wire::BackupSource::Server {
 public:
  BackupSourceServant(const BackupSources& sources, const BackupManifest& manifest, const Token& token)
      : stream_(sources, manifest, token.text()) {}

  kj::Promise<void> read(ReadContext context) override {
    auto next = background_.run<Result<std::string>>([this] { return stream_.next(); });
    return next.then([context](const Result<std::string>& part) mutable {
      if (!part) kj::throwFatalException(kj_exception(part.error()));
      context.getResults().setBytes(data_of(*part));
    });
  }

 private:
  BackupStream stream_;
  Background background_;  // It is last, because its work uses the stream.
};

std::vector<std::string> list_omissions(const ControlStore& core) {
  std::vector<std::string> omissions;
  std::vector<std::string> actors;
  for (const auto& [id, actor] : core.actors()) {
    if (!actor.spec->durability || actor.is_deleted() || journal_in_store(actor)) continue;
    actors.push_back(actor.spec->name.empty() ? to_string(id) : actor.spec->full_name());
  }
  if (!actors.empty()) {
    std::size_t others = actors.size() - std::min(actors.size(), kMaxNamedActors);
    actors.resize(actors.size() - others);
    omissions.push_back(fmt::format(
        "the state of durable actors whose journals are files on a node or in a shared directory: {}{}; save "
        "it with `troupe durable export`",
        fmt::join(actors, ", "), others > 0 ? fmt::format(" and {} more", others) : ""));
  }
  omissions.emplace_back("blobs and checkpoints in S3, and the files of jobs, sweeps and trainings");
  omissions.emplace_back("the model registries of other machines, except for the deployed versions");
  omissions.emplace_back("the logs on the nodes, except for the end of each job's log");
  omissions.emplace_back("the options of `troupe head`, and its --autoscale file");
  return omissions;
}

}  // namespace

kj::Promise<void> AdminServant::backup(BackupContext context) {
  head().refuse_if_overloaded();
  const HeadServer::Options& options = head().options();
  if (!options.backup_sources || !options.token)
    return kj_exception(Error(ErrorKind::invalid_argument, "this head has no state that can be backed up"));
  audit("backup", "cluster");
  BackupManifest manifest{head().now(), options.version, options.cluster_key, list_omissions(head().core())};
  context.getResults().setSource(
      kj::heap<BackupSourceServant>(*options.backup_sources, manifest, *options.token));
  return kj::READY_NOW;
}

}  // namespace troupe::gcs
