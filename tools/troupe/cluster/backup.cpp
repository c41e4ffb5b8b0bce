// troupe backup, troupe restore
#include <fcntl.h>
#include <fmt/core.h>

#include <cerrno>
#include <filesystem>
#include <memory>

#include "actors/support/checked.h"
#include "core/auth/tls_settings.h"
#include "core/base/clock.h"
#include "core/blobs/blob_directory.h"
#include "core/cluster/job_spec.h"
#include "core/config/find_cluster.h"
#include "core/config/home.h"
#include "core/os/files.h"
#include "core/os/process.h"
#include "core/protocol/backup.capnp.h"
#include "core/text/local_time.h"
#include "core/text/units.h"
#include "gcs/backup/unpack.h"
#include "tools/client/table.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/cluster/head_storage.h"

namespace troupe::tools {
namespace {

constexpr auto kBackupPartTimeout = 10 * kj::MINUTES;  // The first part waits for the snapshot.

struct BackupOptions {
  std::optional<std::string> head;
  std::string file;
  bool allows_plaintext = false;
};

struct RestoreOptions {
  HeadStorage storage;
  std::string file;
  bool force = false;
};

std::string describe_archive(const gcs::ArchiveSummary& archive) {
  std::string out = fmt::format(
      "the state of {} with {} and {} ({})\nIt does not contain:\n",
      text::format_local_time(archive.manifest.time / 1000), count_of(archive.entries, "record", "records"),
      count_of(archive.files, "file", "files"), text::format_size(static_cast<double>(archive.bytes)));
  for (const std::string& omission : archive.manifest.omissions)
    out += fmt::format("  - {}\n", one_line(omission, std::string::npos));
  return out;
}

wire::BackupSource::Client begin_backup(HeadClient& client) {
  return client.wait(client.admin().castAs<wire::BackupAdmin>().backupRequest().send()).getSource();
}

void refuse_plaintext(const ClusterLocation& cluster) {
  for (const Address& address : cluster.addresses) {
    std::string own = host_towards(address);
    if (is_tls_required() || own == address.host || own.starts_with("127.") || own == "::1") continue;
    throw UsageError(
        fmt::format("the backup has the cluster token, which would cross the network from {} unencrypted; "
                    "run the command on that machine, set TROUPE_TLS=1, or pass --allow-plaintext",
                    address.text()));
  }
}

int run_backup(const BackupOptions& options) {
  std::error_code missing;
  auto existing = std::filesystem::status(options.file, missing);
  if (options.file.empty() ||
      (std::filesystem::exists(existing) && !std::filesystem::is_regular_file(existing)))
    throw UsageError(fmt::format("FILE must be the path of a regular file, got \"{}\"", options.file));
  HeadClient client(options.head);
  if (!options.allows_plaintext) refuse_plaintext(checked(find_cluster(options.head)));
  wire::BackupSource::Client source = begin_backup(client);
  FileReplacement file = checked(FileReplacement::begin(options.file + ".partial"));
  for (;;) {
    auto part = client.wait(source.readRequest().send(), kBackupPartTimeout);
    if (part.getBytes().size() == 0) break;
    checked(file.append(bytes_of(part.getBytes())));
  }
  UniqueFd written(::open(fmt::format("/proc/self/fd/{}", file.descriptor()).c_str(), O_RDONLY | O_CLOEXEC));
  if (!written) throw Failed(system_error(errno, "cannot read the backup again"));
  gcs::ArchiveSummary archive = checked(gcs::read_archive(written.get(), options.file));
  checked(file.commit(options.file));
  fmt::print(
      "wrote {}: {}Keep the file private, because it has the cluster token and the jobs' environments.\n",
      options.file, describe_archive(archive));
  return kOk;
}

int run_restore(const RestoreOptions& options) {
  gcs::RestoreTarget target{.token_file = checked(home()) + "/token",
                            .state_directory = options.storage.create_state_directory(),
                            .blob_directory = checked(blobs_path()),
                            .external_store = options.storage.external_store(),
                            .redis_program = redis_program(),
                            .overwrites = options.force};
  UniqueFd lock = lock_state(target.state_directory);
  auto now = static_cast<std::int64_t>(unix_seconds() * 1000);
  gcs::RestoreOutcome outcome = checked(gcs::unpack_backup(options.file, target, now));
  fmt::print("restored {}", describe_archive(outcome.archive));
  if (!outcome.replaced_directory.empty())
    fmt::print("The previous token and state files are in {}.\n", outcome.replaced_directory);
  fmt::print("Start the head with its previous options: troupe head{}{}{}\n",
             options.storage.state.empty() ? "" : " --state " + options.storage.state,
             target.external_store ? " --redis URL" : "",
             restored_certificate_options(target.state_directory));
  fmt::print(stderr, "warning: {}\n", gcs::RestoreRecord::warning());
  std::string variable = environment_value("TROUPE_TOKEN");
  if (auto given = Token::parse(variable); given && *given != checked(load_token(target.token_file)))
    fmt::print(stderr, "warning: TROUPE_TOKEN has another token than the backup; unset it for the head\n");
  return kOk;
}

}  // namespace

Run add_backup(App& app) {
  auto options = std::make_shared<BackupOptions>();
  app.add_option("FILE", options->file, "file to write, or to replace when the backup is complete")
      ->required();
  add_head_option(app, options->head);
  app.add_flag("--allow-plaintext", options->allows_plaintext, "back up a remote head without TLS");
  set_help(app, {.notes = {"This needs the cluster token. The cluster keeps running."},
                 .examples = {"troupe backup /backups/troupe.backup"}});
  return [options] { return run_backup(*options); };
}

Run add_restore(App& app) {
  auto options = std::make_shared<RestoreOptions>();
  app.add_option("FILE", options->file, "file that `troupe backup` wrote")->required();
  add_storage_options(app, options->storage);
  app.add_flag("--force", options->force, "replace an existing token and state");
  set_help(app, {.notes = {"Run this on the head's machine and as its user, while no head is running."},
                 .examples = {"troupe restore /backups/troupe.backup"}});
  return [options] { return run_restore(*options); };
}

}  // namespace troupe::tools
