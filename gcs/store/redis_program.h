// Chooses the server that the head starts for its store. Thread-safe.
#pragma once

#include <string>

#include "core/base/error.h"

namespace troupe::gcs {

struct RedisProgram {
  std::string path;
  std::string settings;  // Lines that this server needs in its configuration.
  std::string checker;   // The shell command that checks and repairs its append-only files.
};

// `name` is a path, or a name in PATH. For the default name, redis-server, the Valkey server that the
// portable packages contain comes first, and a valkey-server in PATH last. Fails with not_found.
Result<RedisProgram> find_redis_program(const std::string& name);

}  // namespace troupe::gcs
