#include "actors/serve/process/model_directory.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>

#include "actors/serve/process/python_files.h"
#include "actors/serve/registry/companions.h"
#include "actors/serve/registry/registry.h"
#include "actors/support/checked.h"
#include "core/config/written_files.h"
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

void restore_file(const fs::path& at, std::string_view text, std::vector<std::string>& created) {
  std::error_code missing;
  if (fs::file_size(at, missing) == text.size()) return;
  fs::create_directories(at.parent_path());
  if (!(std::ofstream(at) << text << std::flush))
    throw_failure(system_error(errno, "cannot write " + at.string()));
  created.push_back(at);
}

// Removes the other directories of links whose blobs have been collected.
void remove_dangling_versions(const fs::path& own) {
  std::error_code failed, ignored;
  for (fs::directory_iterator at(own.parent_path(), failed), end; !failed && at != end;
       at.increment(failed)) {
    auto dangles = [&](const fs::directory_entry& link) {
      return !fs::exists(link.path(), ignored) && !ignored;
    };
    if (at->path() != own && std::ranges::any_of(fs::recursive_directory_iterator(*at, ignored), dangles))
      fs::remove_all(*at, ignored);
  }
}

}  // namespace

ModelDirectory::ModelDirectory(ModelVersion version, Blobs blobs, std::string program)
    : version_(std::move(version)),
      blobs_(std::move(blobs)),
      program_(std::move(program)),
      path_(scratch_.path() + kScratchCopy) {}

ModelDirectory::~ModelDirectory() {
  if (auto kept = keep_written_files(scratch_.path(), "model"); !kept || !kept->empty()) {
    std::string what = "the temporary directory of " + version_.name();
    std::string why = kept ? *kept : "its written files remain in " + path_ + ": " + kept.error().message;
    std::printf("%s: %s\n", what.c_str(), why.c_str());
    std::fflush(stdout);
    telemetry::tell_end(what, why, false);
  }
  if (lock_ >= 0) ::close(lock_);
}

std::vector<std::string> ModelDirectory::written_files() const {
  return {std::from_range, checked(list_written_files(scratch_.path()))};
}

void ModelDirectory::restore() {
  std::lock_guard lock(mutex_);
  lock_against_cleaners();
  fs::create_directory(path_);
  std::vector<std::string> created;
  try {
    restore_model(created);
    restore_runner(created);
  } catch (...) {
    record_original_files(scratch_.path(), created);
    throw;
  }
  record_original_files(scratch_.path(), created);
}

// systemd-tmpfiles skips a directory that has a BSD lock.
void ModelDirectory::lock_against_cleaners() {
  const std::string& scratch = scratch_.path();
  if (::mkdir(scratch.c_str(), 0700) != 0 && errno != EEXIST)
    throw_failure(system_error(errno, "cannot create the directory " + scratch));
  // If a cleaner has removed the directory, another user can have created it again.
  struct stat status{};
  if (::lstat(scratch.c_str(), &status) != 0 || !S_ISDIR(status.st_mode) || status.st_uid != ::geteuid())
    throw_failure(Error(ErrorKind::unavailable, "the directory " + scratch + " now belongs to another user"));
  int before = std::exchange(lock_, ::open(scratch.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (lock_ >= 0) ::flock(lock_, LOCK_SH | LOCK_NB);
  if (before >= 0) ::close(before);
}

// The model may change, run and resolve the copies. Large files stay in the blob store.
void ModelDirectory::restore_model(std::vector<std::string>& created) {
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
    created.push_back(at);
  }
}

void ModelDirectory::restore_runner(std::vector<std::string>& created) {
  if (!program_.empty()) {
    const fs::path copy = fs::path(path()) / kProgram;
    if (fs::exists(copy)) return;
    copy_blob(blobs_.path(find_file(version_.files, ".", program_)->blob), copy);
    return created.push_back(copy);
  }
  for (const auto& [name, text] : python_files())
    restore_file((fs::path(path()) / kPythonScript).parent_path() / name, text, created);
  for (const auto& [name, text] : added_) restore_file(fs::path(path()) / name, text, created);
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
  fs::path temporary = directory / ("." + fs::path(scratch_.path()).filename().string());
  std::lock_guard lock(mutex_);
  remove_dangling_versions(directory);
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
