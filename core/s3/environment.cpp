#include "core/s3/environment.h"

#include <fmt/core.h>
#include <pwd.h>

#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "core/base/log.h"
#include "core/os/files.h"
#include "core/os/process.h"

namespace troupe::s3 {
namespace {

constexpr std::size_t kMaxFileBytes = std::size_t{16} << 20;

std::string home_directory(const Variables& variable) {
  if (std::string home = variable("HOME"); !home.empty()) return home;
  passwd entry{};
  passwd* found = nullptr;
  char buffer[4096];
  ::getpwuid_r(::getuid(), &entry, buffer, sizeof buffer, &found);
  return found == nullptr ? "" : found->pw_dir;
}

Result<ProfileFile> read_profile_file(const Variables& variable, const char* name, const char* default_path) {
  std::string path = variable(name);
  if (path.empty()) path = default_path;
  if (path.starts_with("~/")) path.replace(0, 1, home_directory(variable));
  auto bytes = read_small_file(path, name);
  if (bytes) return ProfileFile{path, std::move(*bytes)};
  if (bytes.error().kind == ErrorKind::not_found) return ProfileFile{path, ""};
  return bytes.error();
}

Result<Profile> read_profile(const Variables& variable) {
  auto config = read_profile_file(variable, "AWS_CONFIG_FILE", "~/.aws/config");
  if (!config) return config.error();
  auto credentials = read_profile_file(variable, "AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials");
  if (!credentials) return credentials.error();
  return parse_profile(variable, *config, *credentials);
}

Error unreadable_file(int number, const std::string& path, const std::string& what) {
  Error error = system_error(number, fmt::format("cannot read {} ({})", path, what));
  error.kind = number == ENOENT || number == ENOTDIR ? ErrorKind::not_found : ErrorKind::invalid_argument;
  return error;
}

}  // namespace

std::string process_variable(const char* name) { return environment_value(name); }

Result<std::string> read_small_file(const std::string& path, const std::string& what) {
  std::error_code ignored;  // Opening a FIFO would wait for a writer.
  if (std::filesystem::is_fifo(path, ignored)) return unreadable_file(ESPIPE, path, what);
  auto bytes = read_file(path, kMaxFileBytes);
  if (bytes) return bytes;
  if (bytes.error().error_number != 0) return unreadable_file(bytes.error().error_number, path, what);
  return Error(ErrorKind::invalid_argument, fmt::format("{} ({}) must be at most 16 MiB", path, what));
}

Result<Profile> load_profile(const Variables& variable) {
  auto profile = read_profile(variable);
  if (profile || variable("AWS_ACCESS_KEY_ID").empty()) return profile;
  static std::atomic<bool> has_warned{false};
  if (!has_warned.exchange(true))
    log(Level::warning, "S3 uses only environment variables: " + profile.error().message);
  return Profile{};
}

}  // namespace troupe::s3
