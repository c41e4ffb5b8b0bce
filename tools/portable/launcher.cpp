// The `troupe` that a wheel installs in an environment's bin directory. It runs the command inside the Python
// package. Unlike the script that pip would write, it starts no interpreter, and works after the environment
// has moved. It uses only the C library.
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstring>

namespace {

// Relative to this program: an environment or a user's directory, `pip install --target`, and a link into
// uv's cache.
constexpr const char* kMetadataPattern =
    "{../lib*/python3*/*-packages,..,../..}/troupe_cluster-" TROUPE_VERSION ".dist-info";
constexpr int kCannotRun = 127;

// Several Python versions can share a bin directory. The latest installation has written this program.
// The directories above an environment may be shared, so only the owner of this program is trusted there.
const char* newest_own_path(const glob_t& paths) {
  struct stat own{};
  if (::stat("/proc/self/exe", &own) != 0) return nullptr;
  const char* newest = nullptr;
  time_t latest = 0;
  for (size_t index = 0; index < paths.gl_pathc; ++index) {
    struct stat status{};
    if (::lstat(paths.gl_pathv[index], &status) != 0 || status.st_uid != own.st_uid ||
        status.st_mtime < latest)
      continue;
    newest = paths.gl_pathv[index];
    latest = status.st_mtime;
  }
  return newest;
}

}  // namespace

int main(int, char** argv) {
  std::array<char, PATH_MAX> own{};
  if (::readlink("/proc/self/exe", own.data(), own.size() - 1) <= 0) {
    std::perror("troupe: cannot read /proc/self/exe");
    return kCannotRun;
  }
  *std::strrchr(own.data(), '/') = 0;

  std::array<char, size_t{3} * PATH_MAX> path{};
  char* end = path.data();
  for (const char* character = own.data(); *character != 0; ++character) {
    if (std::strchr("*?[]{},\\", *character) != nullptr) *end++ = '\\';
    *end++ = *character;
  }
  std::snprintf(end, PATH_MAX, "/%s", kMetadataPattern);
  glob_t found{};
  const char* metadata =
      ::glob(path.data(), GLOB_BRACE, nullptr, &found) == 0 ? newest_own_path(found) : nullptr;
  if (metadata == nullptr) {
    std::fprintf(stderr,
                 "troupe: troupe-cluster %s is not installed beside %s; run `python3 -m troupe` instead\n",
                 TROUPE_VERSION, own.data());
    return kCannotRun;
  }
  std::snprintf(path.data(), path.size(), "%.*s/troupe/bin/troupe",
                static_cast<int>(std::strrchr(metadata, '/') - metadata), metadata);
  argv[0] = path.data();
  ::execv(argv[0], argv);
  std::fprintf(stderr, "troupe: cannot run %s: %s\n", argv[0], std::strerror(errno));
  return kCannotRun;
}
