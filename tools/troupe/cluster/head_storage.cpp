#include "tools/troupe/cluster/head_storage.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>

#include <array>
#include <cerrno>
#include <filesystem>
#include <thread>

#include "actors/support/checked.h"
#include "core/blobs/blob_directory.h"
#include "core/config/home.h"
#include "core/os/process.h"
#include "tools/troupe/cli/options.h"

namespace troupe::tools {
namespace {

constexpr int kLockTries = 100;

// In a restored state directory, the file of each option is OPTION.pem.
constexpr std::array<std::pair<const char*, std::string CertificateFiles::*>, 3> kCertificateOptions = {
    {{"tls-cert", &CertificateFiles::certificate},
     {"tls-key", &CertificateFiles::key},
     {"tls-ca", &CertificateFiles::authority}}};

}  // namespace

std::string HeadStorage::create_state_directory() const {
  std::string path = state.empty() ? checked(home()) + "/head" : state;
  checked(make_private_directory(path));
  return path;
}

std::optional<gcs::RedisAddress> HeadStorage::external_store() const {
  if (redis.empty()) return std::nullopt;
  auto parsed = gcs::parse_redis_url(redis);
  if (!parsed) throw UsageError(parsed.error());
  return std::move(*parsed);
}

void add_storage_options(App& app, HeadStorage& storage) {
  add_value(app, storage.redis,
            {"--redis", "URL", "external Redis server for the cluster's state", "an embedded server"});
  add_value(app, storage.state, {"--state", "DIR", "state directory", "$TROUPE_HOME/head"});
}

std::string redis_program() { return environment_value("TROUPE_REDIS_SERVER", "redis-server"); }

UniqueFd lock_state(const std::string& state) {
  std::string path = state + "/" + gcs::kStateLockFile;
  UniqueFd lock(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!lock) throw Failed(system_error(errno, "cannot open " + path));
  // A head that was just killed may not have exited yet.
  for (int tries = 0; ::flock(lock.get(), LOCK_EX | LOCK_NB) != 0; ++tries) {
    if (tries == kLockTries) {
      throw Failed(fmt::format(
          "another head is using {}: stop it with `troupe down`, or choose another directory with --state",
          state));
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return lock;
}

std::optional<gcs::RestoreRecord> check_restore(const std::string& state) {
  std::optional<gcs::RestoreRecord> record = checked(gcs::read_restore_record(state));
  if (record && record->stage == gcs::RestoreRecord::Stage::incomplete)
    throw Failed(
        fmt::format("the restore into {} did not finish; run `troupe restore --force` again", state));
  return record;
}

gcs::BackupSources backup_sources(const gcs::RedisAddress& store, const std::string& state,
                                  const CertificateFiles& certificates) {
  gcs::BackupSources sources{store, state, checked(blobs_path()), {}};
  for (const auto& [option, path] : kCertificateOptions) {
    if (!(certificates.*path).empty())
      sources.other_files[fmt::format("{}.pem", option)] = certificates.*path;
  }
  return sources;
}

std::string restored_certificate_options(const std::string& state) {
  std::string options;
  for (const auto& [option, member] : kCertificateOptions) {
    std::string path = fmt::format("{}/{}.pem", state, option);
    if (std::error_code unknown; std::filesystem::exists(path, unknown))
      options += fmt::format(" --{} {}", option, path);
  }
  return options;
}

}  // namespace troupe::tools
