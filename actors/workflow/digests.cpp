#include "actors/workflow/digests.h"

#define XXH_INLINE_ALL
#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>
#include <xxhash.h>

#include <chrono>
#include <filesystem>
#include <utility>

#include "actors/support/checked.h"
#include "actors/workflow/file_view.h"
#include "core/os/files.h"
#include "core/text/strings.h"

namespace troupe::workflow {
namespace {

constexpr std::int64_t kSecondNs = 1'000'000'000;

std::string in_hexadecimal(XXH128_hash_t hash) {
  return fmt::format("{:016x}{:016x}", hash.high64, hash.low64);
}

std::int64_t nanoseconds_of(const timespec& time) { return time.tv_sec * kSecondNs + time.tv_nsec; }

std::uint64_t mixed(std::uint64_t state, std::initializer_list<std::int64_t> numbers) {
  return XXH3_64bits_withSeed(numbers.begin(), numbers.size() * sizeof(std::int64_t), state);
}

void add_to_stamp(Stamp& stamp, const Stamp& more) {
  stamp = {mixed(stamp.writes, {std::int64_t(more.writes)}),
           mixed(stamp.attributes, {std::int64_t(more.attributes)}),
           mixed(stamp.changes, {std::int64_t(more.changes)})};
}

// The times of a directory also change with the entries that do not count.
Stamp stamp_of(const struct stat& status) {
  std::int64_t written =
      S_ISDIR(status.st_mode) ? 0 : std::int64_t(mixed(status.st_size, {nanoseconds_of(status.st_mtim)}));
  return {mixed(status.st_ino, {written}), mixed(status.st_nlink, {status.st_mode}),
          mixed(0, {nanoseconds_of(status.st_ctim)})};
}

// It omits the device, whose number differs between the clients of a network file system.
std::string identity_of(const struct stat& status) {
  return fmt::format("{} {} {} {}", status.st_ino, status.st_size, nanoseconds_of(status.st_mtim),
                     nanoseconds_of(status.st_ctim));
}

std::string read_digest(const std::string& path, std::size_t size) {
  XXH3_state_t state{};
  XXH3_128bits_reset(&state);
  UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  std::string block(std::clamp<std::size_t>(size, 1 << 10, 1 << 17), 0);
  ssize_t count = -1;
  while (file && (count = ::read(file.get(), block.data(), block.size())) > 0)
    XXH3_128bits_update(&state, block.data(), static_cast<std::size_t>(count));
  if (count < 0) throw_failure(system_error(errno, "cannot read " + path));
  return in_hexadecimal(XXH3_128bits_digest(&state));
}

std::string cache_header(std::string_view body) { return "troupe digests 1 " + digest_of_text(body); }

// `troupe sweep report` adds this file to a finished sweep.
bool is_sweep_report(const std::string& directory, const std::string& name) {
  std::error_code ignored;
  return name == "report.html" && std::filesystem::exists(directory + "/journal", ignored) &&
         std::filesystem::exists(directory + "/trials", ignored);
}

}  // namespace

std::string digest_of_text(std::string_view text) {
  return in_hexadecimal(XXH3_128bits(text.data(), text.size()));
}

std::int64_t modification_time(const std::string& path) {
  struct stat status{};
  return ::stat(path.c_str(), &status) == 0 ? nanoseconds_of(status.st_mtim) : 0;
}

std::int64_t resolution_of(std::int64_t file_time) {
  return file_time % kSecondNs == 0 ? 2 * kSecondNs : kSecondNs / 20;
}

// The file has a header line, and then the path, identity and digest of each file, which end with NUL.
Digests::Digests(const Workflow& workflow, std::function<bool(const std::string& path)> is_added)
    : cache_file_(workflow.state_directory() / "digests"),
      untracked_(workflow.untracked),
      is_added_(std::move(is_added)) {
  Result<std::string> content = read_file(cache_file_);
  std::size_t header_size = content ? content->find('\n') : std::string::npos;
  if (header_size == std::string::npos) return;
  std::string_view body = std::string_view(*content).substr(header_size + 1);
  if (content->substr(0, header_size) != cache_header(body)) return;
  std::vector<std::string> fields = text::split(body, '\0');
  for (std::size_t at = 0; at + 2 < fields.size(); at += 3)
    files_[std::move(fields[at])] = {std::move(fields[at + 1]), std::move(fields[at + 2]), true};
}

void Digests::save() {
  if (!std::exchange(has_unsaved_, false)) return;
  std::string body;
  for (const auto& [path, known] : files_) {
    if (!known.is_settled || ::access(path.c_str(), F_OK) != 0) continue;
    for (const std::string* field : {&path, &known.identity, &known.digest})
      body.append(*field).append(1, '\0');
  }
  (void)replace_file(cache_file_, cache_header(body) + "\n" + body,
                     {.mode = kSharedFileMode, .syncs = false});
}

void Digests::forget() {
  inputs_ = {};
  for (const std::string& path : std::exchange(unsettled_, {})) files_.erase(path);
}

void Digests::forget(const std::string& path) {
  for (auto found = inputs_.overlapping(path); !found.empty(); found = inputs_.overlapping(path)) {
    for (const auto* entry : found) inputs_.erase(std::string(entry->first));
  }
}

std::string Digests::digest_of_file(const std::string& path, const struct stat& status) {
  std::string identity = identity_of(status);
  if (auto known = files_.find(path); known != files_.end() && known->second.identity == identity)
    return known->second.digest;
  std::chrono::nanoseconds now = std::chrono::system_clock::now().time_since_epoch();
  std::int64_t changed = nanoseconds_of(status.st_ctim);
  bool is_settled = now.count() > changed + resolution_of(changed);
  std::string digest = read_digest(path, static_cast<std::size_t>(status.st_size));
  files_[path] = {identity, digest, is_settled};
  if (!is_settled) unsettled_.push_back(path);
  has_unsaved_ |= is_settled;
  return digest;
}

void Digests::add_entries(const std::string& path, bool is_input, Snapshot& snapshot) {
  int error = 0;
  std::string listing;
  for (const std::string& name : list_directory(path, error)) {
    std::string entry = join_path(path, name);
    if (is_ignored_name(name) || is_sweep_report(path, name) || untracked_.has_path(entry) ||
        is_added_(entry)) {
      ++snapshot.stamp.attributes;
      continue;
    }
    Snapshot inner = examine(entry, is_input, is_input);
    listing += fmt::format("{}/{}\n", name, inner.digest.empty() ? "special" : inner.digest);
    add_to_stamp(snapshot.stamp, inner.stamp);
    snapshot.modified = std::max(snapshot.modified, inner.modified);
    snapshot.changed = std::max(snapshot.changed, inner.changed);
  }
  if (error != 0) throw_failure(system_error(error, "cannot read " + path));
  snapshot.digest = "directory " + digest_of_text(listing);
}

// The system ends a cycle of links with an error.
Snapshot Digests::examine(const std::string& path, bool is_input, bool follows_link) {
  struct stat status{};
  int result = ::lstat(path.c_str(), &status);
  Stamp stamp = stamp_of(status);
  if (result == 0 && S_ISLNK(status.st_mode) && follows_link) {
    result = ::stat(path.c_str(), &status);
    add_to_stamp(stamp, stamp_of(status));
  }
  if (result != 0 && (errno == ENOENT || errno == ENOTDIR)) return {};
  if (result != 0) throw_failure(system_error(errno, "cannot read " + path));
  Snapshot snapshot{"special", stamp, nanoseconds_of(status.st_mtim), nanoseconds_of(status.st_ctim)};
  snapshot.modified = std::min(snapshot.modified, snapshot.changed);  // An archive may set a future time.
  if (S_ISDIR(status.st_mode)) {
    add_entries(path, is_input, snapshot);
  } else if (S_ISLNK(status.st_mode)) {
    snapshot.digest = kLinkDigest + digest_of_text(std::filesystem::read_symlink(path).native());
  } else if (S_ISREG(status.st_mode)) {
    bool is_executable = !is_input && (status.st_mode & S_IXUSR) != 0;
    snapshot.digest = (is_executable ? "executable " : "") + digest_of_file(path, status);
  } else {
    snapshot = {"special"};  // The times of a device or pipe change with each use.
  }
  return snapshot;
}

Snapshot Digests::of_input(const std::string& path) {
  if (auto known = inputs_.entries().find(path); known != inputs_.entries().end()) return known->second;
  Snapshot snapshot = examine(path, true, true);
  inputs_.set(path, snapshot);
  return snapshot;
}

Snapshot Digests::of_output(const std::string& path, bool follows_link) {
  return examine(path, false, follows_link);
}

}  // namespace troupe::workflow
