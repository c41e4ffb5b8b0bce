#include "gcs/store/redis_program.h"

#include <fmt/core.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <sstream>

#include "core/os/process.h"

namespace troupe::gcs {
namespace {

// Redis cannot read the snapshots of Valkey 9, but every server reads a log of commands.
constexpr const char* kValkeySettings = "aof-use-rdb-preamble no\n";
// Redis 7.4 and later write a snapshot version that Valkey refuses by default. The head stores only types
// that both know.
constexpr const char* kBundledSettings = "rdb-version-check relaxed\n";

bool is_executable_file(const std::string& path) { return ::access(path.c_str(), X_OK) == 0; }

std::string search_path(const std::string& name) {
  const char* path = std::getenv("PATH");
  std::istringstream directories(std::string(path != nullptr ? path : "") + ":/usr/bin:/usr/local/bin");
  for (std::string directory; std::getline(directories, directory, ':');) {
    std::string full = fmt::format("{}/{}", directory, name);
    if (!directory.empty() && is_executable_file(full)) return full;
  }
  return "";
}

RedisProgram installed_program(const std::string& path) {
  std::error_code unknown;  // Some distributions link redis-server to Valkey.
  if (std::filesystem::canonical(path, unknown).filename().string().starts_with("valkey"))
    return {path, kValkeySettings, "valkey-check-aof"};
  return {path, "", "redis-check-aof"};
}

}  // namespace

Result<RedisProgram> find_redis_program(const std::string& name) {
  bool is_path = name.find('/') != std::string::npos;
  std::string path = is_path ? name : search_path(name);
  if (name == "redis-server") {
    std::string bundled =
        std::filesystem::path(own_executable()).parent_path().parent_path() / "lib/troupe/valkey-server";
    if (is_executable_file(bundled)) {
      // The server is also the checker when it runs under that name, and a wheel cannot contain a link.
      return RedisProgram{bundled, std::string(kValkeySettings) + kBundledSettings,
                          fmt::format(R"(bash -c 'exec -a valkey-check-aof "$0" "$@"' "{}")", bundled)};
    }
    if (path.empty()) path = search_path("valkey-server");
  }
  if (is_executable_file(path)) return installed_program(path);
  return Error(
      ErrorKind::not_found,
      fmt::format(
          "{} {}; install your distribution's package of Redis or Valkey, or use a running server with "
          "--redis redis://host:port",
          name, is_path ? "cannot be executed" : "is not installed"));
}

}  // namespace troupe::gcs
