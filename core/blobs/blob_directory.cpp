#include "core/blobs/blob_directory.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "core/blobs/blob_snapshot.h"
#include "core/blobs/hash.h"
#include "core/blobs/names.h"
#include "core/config/home.h"
#include "core/os/fd.h"
#include "core/os/files.h"

namespace troupe {
namespace {

namespace fs = std::filesystem;

constexpr const char* kFormat = "troupe blobs 1\n";

bool is_absent(int error) { return error == ENOENT || error == ENOTDIR || error == ENAMETOOLONG; }

// Fails with not_found unless the path is a file.
Result<std::string> read_stored_file(const std::string& path, std::uint64_t offset = 0,
                                     std::uint64_t max_size = UINT64_MAX) {
  auto bytes = read_file_part(path, offset, max_size);
  if (bytes || !(is_absent(bytes.error().error_number) || bytes.error().error_number == EISDIR)) return bytes;
  return Error(ErrorKind::not_found, fmt::format("{} not found", path));
}

// Returns the blob that the file of a name refers to, or an empty string if there is no such name.
Result<std::string> read_name(const std::string& path) {
  auto text = read_stored_file(path);
  if (!text && text.error().kind != ErrorKind::not_found) return text;
  std::string blob = text ? text->substr(0, text->find('\n')) : "";
  return is_hash(blob) ? blob : "";
}

}  // namespace

Result<std::string> blobs_path_of(const std::string& user) {
  auto path = blobs_path();
  return path && !user.empty() ? *path + "/users/" + user : path;
}

Result<std::string> blobs_path() {
  if (const char* given = std::getenv("TROUPE_BLOBS"); given != nullptr && *given != 0)
    return std::string(given);
  auto directory = home();
  return directory ? Result<std::string>(*directory + "/blobs") : directory;
}

Result<BlobDirectory> BlobDirectory::open(const std::string& path) {
  std::error_code error;
  if (auto made = make_private_directory(path); !made) return made.error();
  for (const char* part : {"files", "names", "new"}) fs::create_directories(path + "/" + part, error);
  if (error) return system_error(error.value(), fmt::format("cannot create directories in {}", path));
  auto format = read_stored_file(path + "/format");
  if (!format && format.error().kind != ErrorKind::not_found) return format.error();
  if (!format) {
    if (auto written = replace_file(path + "/format", kFormat); !written) return written.error();
  } else if (*format != kFormat) {
    return Error(ErrorKind::mismatch, path + " was written by another version of Troupe: " + *format);
  }
  return BlobDirectory(path);
}

std::string BlobDirectory::path_of(const std::string& blob) const { return path_of_blob(path_, blob); }

bool BlobDirectory::has(const std::string& blob) const {
  return is_hash(blob) && ::access(path_of(blob).c_str(), R_OK) == 0;
}

Result<std::string> BlobDirectory::add(std::string_view bytes) const {
  auto writer = write();
  if (!writer) return writer.error();
  if (auto added = writer->add(bytes); !added) return added.error();
  return writer->end();
}

Result<std::string> BlobDirectory::add_file(const std::string& path) const {
  UniqueFd from(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!from) return system_error(errno, "cannot read " + path);
  auto writer = write();
  if (!writer) return writer.error();
  std::string piece(kPiece, 0);
  for (ssize_t size; (size = ::read(from.get(), piece.data(), piece.size())) != 0;) {
    if (size < 0 && errno == EINTR) continue;
    if (size < 0) return system_error(errno, "cannot read " + path);
    if (auto added = writer->add({piece.data(), static_cast<std::size_t>(size)}); !added)
      return added.error();
  }
  return writer->end();
}

Result<std::string> BlobDirectory::read_range(const std::string& blob, std::uint64_t offset,
                                              std::uint64_t max_size) const {
  if (is_hash(blob)) {
    auto bytes = read_stored_file(path_of(blob), offset, max_size);
    if (bytes || bytes.error().kind != ErrorKind::not_found) return bytes;
  }
  return Error(ErrorKind::not_found, fmt::format("blob {} not found in {}", blob, path_));
}

Result<std::string> BlobDirectory::read_piece(const std::string& blob, std::uint64_t at) const {
  if (!is_hash(blob))
    return Error(ErrorKind::invalid_argument, fmt::format("invalid blob hash \"{}\"", blob));
  return read_range(blob, at, kPiece);
}

Result<std::string> BlobDirectory::read(const std::string& blob) const {
  auto bytes = read_range(blob, 0, UINT64_MAX);
  // A bad sector counts as corruption, like wrong content, because a retry would not help.
  if (!bytes && bytes.error().kind == ErrorKind::unavailable)
    return Error(ErrorKind::mismatch, bytes.error().message);
  if (bytes && hash_of(*bytes) != blob)
    return Error(ErrorKind::mismatch,
                 fmt::format("blob {} is corrupt: its content does not match its hash", path_of(blob)));
  return bytes;
}

Result<std::string> BlobDirectory::path_of_name(const std::string& name) const {
  auto path = to_path(name);
  return path ? Result<std::string>(path_ + "/names/" + *path) : path;
}

Result<void> BlobDirectory::bind(const std::string& name, const std::string& blob,
                                 const std::optional<std::string>& before,
                                 const std::vector<std::string>& needed) const {
  auto name_path = path_of_name(name);
  if (!name_path) return name_path.error();
  UniqueFd locked = lock_blob_directory(path_);
  if (before) {
    auto now = read_name(*name_path);
    if (!now) return now.error();
    if (*now != *before)
      return Error(ErrorKind::already_exists,
                   fmt::format("{} was modified concurrently by another writer", name));
  }
  std::string text = blob;
  for (const std::string& one : needed) (text += '\n') += one;
  std::istringstream all(text);
  for (std::string one; std::getline(all, one);)
    if (!has(one)) return Error(ErrorKind::not_found, fmt::format("blob {} not found in {}", one, path_));
  return write_name(path_, *name_path, text);
}

Result<void> BlobDirectory::bind_ahead(const std::string& name, const std::vector<std::string>& blobs) const {
  auto name_path = path_of_name(name);
  if (!name_path) return name_path.error();
  std::string text;
  for (const std::string& one : blobs) (text += text.empty() ? "" : "\n") += one;
  UniqueFd locked = lock_blob_directory(path_);
  return write_name(path_, *name_path, text);
}

Result<void> BlobDirectory::unbind(const std::string& name) const {
  auto name_path = path_of_name(name);
  if (!name_path) return name_path.error();
  UniqueFd locked = lock_blob_directory(path_);
  if (::unlink(name_path->c_str()) != 0)
    return Error(ErrorKind::not_found, fmt::format("{} not found", name));
  return {};
}

Result<std::string> BlobDirectory::find(const std::string& name) const {
  auto name_path = path_of_name(name);
  if (!name_path) return name_path.error();
  auto blob = read_name(*name_path);
  if (blob && blob->empty()) return Error(ErrorKind::not_found, fmt::format("{} not found", name));
  return blob;
}

Result<std::vector<std::pair<std::string, std::string>>> BlobDirectory::list(
    const std::string& directory) const {
  auto name_path = path_of_name(directory);
  if (!name_path) return name_path.error();
  std::vector<std::pair<std::string, std::string>> out;
  std::error_code error;
  for (fs::recursive_directory_iterator at(*name_path, error), end; !error && at != end;
       at.increment(error)) {
    if (std::error_code unknown; !at->is_regular_file(unknown) && !unknown) continue;
    std::string name = directory + "/" + from_path(fs::relative(at->path(), *name_path, error).string());
    auto blob = read_name(at->path().string());
    if (!blob) return blob.error();
    if (!blob->empty()) out.emplace_back(name, *blob);
  }
  if (error && !is_absent(error.value())) return system_error(error.value(), "cannot list " + *name_path);
  std::sort(out.begin(), out.end());
  return out;
}

Result<std::set<std::string>> BlobDirectory::needed() const {
  std::set<std::string> out;
  std::error_code error;
  for (fs::recursive_directory_iterator at(path_ + "/names", error), end; !error && at != end;
       at.increment(error)) {
    if (std::error_code none; at->is_directory(none)) continue;
    std::ifstream in(at->path());
    if (!in) return system_error(errno, "cannot read " + at->path().string());
    for (std::string line; std::getline(in, line);) out.insert(line);
    if (in.bad()) return system_error(EIO, "cannot read " + at->path().string());
  }
  if (error) return system_error(error.value(), fmt::format("cannot list {}", path_));
  return out;
}

Result<std::uint64_t> BlobDirectory::collect(const std::vector<std::string>& at_once) const {
  using namespace std::chrono_literals;
  UniqueFd locked = lock_blob_directory(path_);
  auto kept = needed();
  if (!kept) return kept.error();  // Any blob may still be referenced.
  std::set<std::string> now(at_once.begin(), at_once.end());
  auto cutoff = fs::file_time_type::clock::now() - 24h;
  std::uint64_t sum = 0;
  std::error_code error, none;
  std::vector<fs::path> gone;
  for (fs::recursive_directory_iterator at(path_ + "/files", error), end; !error && at != end;
       at.increment(error)) {
    std::string blob = at->path().parent_path().filename().string() + at->path().filename().string();
    if (!is_hash(blob) || kept->count(blob) > 0) continue;
    if (now.count(blob) > 0 || at->last_write_time(none) < cutoff) gone.push_back(at->path());
  }
  if (error) return system_error(error.value(), fmt::format("cannot list {}", path_));
  // Killed writers leave partial files behind.
  for (fs::directory_iterator at(path_ + "/new", error), end; !error && at != end; at.increment(error)) {
    if (!at->path().filename().string().starts_with(kPartialBlobPrefix)) continue;
    if (at->last_write_time(none) < cutoff && !none) gone.push_back(at->path());
  }
  for (const fs::path& file : gone) {
    std::uint64_t size = fs::file_size(file, none);
    if (fs::remove(file, none)) sum += size;
  }
  return sum;
}

void BlobDirectory::collect_hourly() const {
  const std::string stamp = path_ + "/collected";
  std::error_code missing;
  auto last = fs::last_write_time(stamp, missing);
  if (!missing && fs::file_time_type::clock::now() - last < std::chrono::hours(1)) return;
  (void)replace_file(stamp, "", {.syncs = false});
  (void)collect({});
}

}  // namespace troupe
