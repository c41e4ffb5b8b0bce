#include "actors/serve/process/model_directory.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>

#include "actors/serve/process/python_files.h"
#include "actors/serve/registry/companions.h"
#include "actors/serve/registry/registry.h"
#include "core/config/kept_files.h"
#include "troupe/errors.h"
#include "troupe/metrics.h"

namespace troupe::serve {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kLargestCopy = std::uint64_t{64} << 20;

// With fs::copy_file, a replica that starts meanwhile would inherit the open copy, and running it would fail.
void copy_blob(const std::string& from, const std::string& to) {
  int in = ::open(from.c_str(), O_RDONLY | O_CLOEXEC);
  int out = in < 0 ? -1 : ::open(to.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0700);
  ssize_t sent = out < 0 ? -1 : 1;
  while (sent > 0) sent = ::sendfile(out, in, nullptr, std::size_t{1} << 30);
  int error = errno;
  for (int one : {in, out})
    if (one >= 0) ::close(one);
  if (sent == 0) return;
  ::unlink(to.c_str());
  throw_failure(system_error(error, "cannot copy " + from + " to " + to));
}

// ONNX Runtime refuses external data behind a symbolic link, and the package onnx refuses hard links too.
std::set<std::string> files_that_must_be_copies(const ModelVersion& version, Blobs& blobs) {
  std::set<std::string> out;
  for (const ModelFile& file : version.files) {
    if (!file.path.ends_with(".onnx")) continue;
    for (const std::string& name : external_data_of(blobs.path(file.blob))) {
      out.insert(file.path);
      out.insert((fs::path(file.path).parent_path() / name).lexically_normal());
    }
  }
  return out;
}

void restore_file(const fs::path& at, std::string_view text) {
  std::error_code missing;
  if (fs::file_size(at, missing) == text.size()) return;
  fs::create_directories(at.parent_path());
  if (!(std::ofstream(at) << text << std::flush))
    throw_failure(system_error(errno, "cannot write " + at.string()));
}

}  // namespace

ModelDirectory::ModelDirectory(ModelVersion version, Blobs blobs, std::string program)
    : version_(std::move(version)), blobs_(std::move(blobs)), program_(std::move(program)) {}

ModelDirectory::~ModelDirectory() {
  keep_written_files();
  if (lock_ >= 0) ::close(lock_);
}

void ModelDirectory::keep_written_files() const try {
  std::set<std::string> written;
  for (fs::recursive_directory_iterator at(path()), end; at != end; ++at) {
    fs::path name = at->path().filename();
    if (name == "__pycache__" || name == kProgram || name == fs::path(kPythonScript).parent_path()) {
      at.disable_recursion_pending();
    } else if (at->is_regular_file() && !at->is_symlink()) {
      auto copy = restored_.find(at->path());
      if (copy == restored_.end() || copy->second != at->last_write_time())
        written.insert(at->path().lexically_relative(path()));
    }
  }
  if (written.empty()) return;
  auto kept = keep_files(path(), written, "model");
  std::string what = "the temporary directory of " + version_.name();
  std::string why = kept ? *kept + "; the next version starts without them, so use an absolute path for data"
                         : "the files written there are lost: " + kept.error().message;
  std::printf("warning: %s: %s\n", what.c_str(), why.c_str());
  std::fflush(stdout);
  telemetry::tell_end(what, why, false);
} catch (const std::exception& error) {
  std::printf("warning: cannot list the files that %s has written: %s\n", version_.model.c_str(),
              error.what());
}

void ModelDirectory::restore() {
  std::lock_guard lock(mutex_);
  lock_against_cleaners();
  restore_model();
  if (program_.empty()) return restore_runner();
  if (fs::path copy = fs::path(path()) / kProgram; !fs::exists(copy))
    copy_blob(blobs_.path(find_file(version_.files, ".", program_)->blob), copy);
}

// systemd-tmpfiles skips a directory that has a BSD lock.
void ModelDirectory::lock_against_cleaners() {
  if (::mkdir(path().c_str(), 0700) != 0 && errno != EEXIST)
    throw_failure(system_error(errno, "cannot create the directory " + path()));
  // If a cleaner has removed the directory, another user can have created it again.
  struct stat status{};
  if (::lstat(path().c_str(), &status) != 0 || !S_ISDIR(status.st_mode) || status.st_uid != ::geteuid())
    throw_failure(Error(ErrorKind::unavailable, "the directory " + path() + " now belongs to another user"));
  int before = std::exchange(lock_, ::open(path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (lock_ >= 0) ::flock(lock_, LOCK_SH | LOCK_NB);
  if (before >= 0) ::close(before);
}

// The model may change, run and resolve the copies. Large files stay in the blob store.
void ModelDirectory::restore_model() {
  std::set<std::string> copies = files_that_must_be_copies(version_, blobs_);
  for (const ModelFile& file : version_.files) {
    fs::path at = model_file_path(path(), file);
    if (fs::exists(at)) continue;
    fs::remove(at);  // It may be a dangling link.
    fs::create_directories(at.parent_path());
    if (at.filename() == kDirectoryMarker) continue;
    if (file.size <= kLargestCopy || copies.contains(file.path))
      copy_blob(blobs_.path(file.blob), at);
    else
      fs::create_symlink(blobs_.path(file.blob), at);
    restored_[at] = fs::last_write_time(at);
  }
}

void ModelDirectory::restore_runner() const {
  for (const auto& [name, text] : python_files())
    restore_file((fs::path(path()) / kPythonScript).parent_path() / name, text);
  for (const auto& [name, text] : added_) restore_file(fs::path(path()) / name, text);
}

void ModelDirectory::add_file(std::string_view path, std::string text) {
  added_[std::string(path)] = std::move(text);
}

// Each link is replaced atomically, because other replicas may be reading through it.
std::string ModelDirectory::stable_path() try {
  const char* cache = std::getenv("XDG_CACHE_HOME");
  const char* home = std::getenv("HOME");
  bool has_cache = cache != nullptr && *cache == '/';
  if (!has_cache && home == nullptr) return path();
  fs::path directory =
      (has_cache ? fs::path(cache) : fs::path(home) / ".cache") / "troupe" / "models" / version_.id;
  fs::path temporary = directory / ("." + fs::path(path()).filename().string());
  std::lock_guard lock(mutex_);
  for (const ModelFile& file : version_.files) {
    fs::path link = model_file_path(directory, file);
    fs::create_directories(link.parent_path());
    fs::create_symlink(blobs_.path(file.blob), temporary);
    fs::rename(temporary, link);
  }
  return directory;
} catch (const fs::filesystem_error&) {
  return path();
}

}  // namespace troupe::serve
