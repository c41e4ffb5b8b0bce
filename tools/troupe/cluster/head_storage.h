// The options and files through which `troupe head` and `troupe restore` reach a head's state.
//
// Thread: main. Errors: Failed and UsageError.
#pragma once

#include <optional>
#include <string>

#include "core/auth/tls_context.h"
#include "core/os/fd.h"
#include "gcs/backup/backup_stream.h"
#include "gcs/backup/restore_record.h"
#include "tools/troupe/command.h"

namespace troupe::tools {

struct HeadStorage {
  std::string redis, state;  // The values of the options.

  std::string create_state_directory() const;  // Returns its path.
  std::optional<gcs::RedisAddress> external_store() const;
};

void add_storage_options(App& app, HeadStorage& storage);
std::string redis_program();  // For the embedded store.

// Fails if a head or a restore holds the lock.
UniqueFd lock_state(const std::string& state);
// Returns nothing if the state is not from a backup. Fails if its restore has not finished.
std::optional<gcs::RestoreRecord> check_restore(const std::string& state);

gcs::BackupSources backup_sources(const gcs::RedisAddress& store, const std::string& state,
                                  const CertificateFiles& certificates);
// Returns the options of `troupe head` for the certificate files that a restore has put into the directory.
std::string restored_certificate_options(const std::string& state);

}  // namespace troupe::tools
