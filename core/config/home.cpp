#include "core/config/home.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "core/os/fd.h"

namespace troupe {
namespace {

std::string home_path() {
  if (const char* given = std::getenv("TROUPE_HOME"); given != nullptr && *given != 0) return given;
  const char* user_home = std::getenv("HOME");
  if (user_home == nullptr || *user_home == 0) {
    const passwd* user = ::getpwuid(::getuid());
    user_home = user != nullptr ? user->pw_dir : nullptr;
  }
  return user_home != nullptr ? std::string(user_home) + "/.troupe" : "";
}

}  // namespace

Result<void> make_private_directory(const std::string& path) {
  std::error_code bad;
  auto above = std::filesystem::path(path).parent_path();
  if (!above.empty()) std::filesystem::create_directories(above, bad);
  if (bad) return system_error(bad.value(), fmt::format("cannot create directory {}", above.string()));
  if (::mkdir(path.c_str(), 0700) == 0) return {};
  if (errno != EEXIST) return system_error(errno, fmt::format("cannot create directory {}", path));
  struct stat info{};
  if (::stat(path.c_str(), &info) != 0)
    return system_error(errno, fmt::format("cannot access directory {}", path));
  if (!S_ISDIR(info.st_mode))
    return Error(ErrorKind::invalid_argument, fmt::format("{} is not a directory", path));
  if (info.st_uid != ::geteuid()) {
    return Error(ErrorKind::invalid_argument, fmt::format("directory {} belongs to another user", path));
  }
  if ((info.st_mode & 077) != 0 && ::chmod(path.c_str(), 0700) != 0) {
    return system_error(errno, fmt::format("cannot restrict the permissions of directory {}", path));
  }
  return {};
}

Result<std::string> home() {
  std::string path = home_path();
  if (path.empty()) {
    return Error(ErrorKind::invalid_argument,
                 "no home directory: set TROUPE_HOME to a directory for Troupe's files");
  }
  std::error_code bad;
  path = std::filesystem::absolute(path, bad).lexically_normal().string();
  while (path.size() > 1 && path.back() == '/') path.pop_back();
  if (auto made = make_private_directory(path); !made) {
    Error error = made.error();
    error.message += "; set TROUPE_HOME to a directory that you own";
    // As services have it, whose user has no home: then there is nothing in it either.
    if (!std::filesystem::exists(path, bad)) error.kind = ErrorKind::not_found;
    return error;
  }
  return path;
}

}  // namespace troupe
