#include "gcs/backup/archive.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

namespace troupe::gcs {
namespace {

constexpr std::string_view kArchiveMagic = "troupe backup ";
constexpr std::string_view kArchiveVersion = "1\n";
constexpr std::size_t kSizeBytes = 4;
constexpr std::size_t kMaxRecordBytes = std::size_t{512} << 20;  // The largest value of Redis.
constexpr std::size_t kReadAheadBytes = 1 << 20;

void append_size(std::string& to, std::size_t size) {
  for (std::size_t i = 0; i < kSizeBytes; ++i) to += static_cast<char>(size >> (8 * i));
}

std::size_t parse_size(std::string_view from) {
  std::size_t size = 0;
  for (std::size_t i = 0; i < kSizeBytes; ++i)
    size |= std::size_t{static_cast<unsigned char>(from[i])} << (8 * i);
  return size;
}

std::optional<BackupManifest> parse_manifest(const std::string& text) try {
  auto json = nlohmann::json::parse(text);
  return BackupManifest{json.at("time"), json.at("release"), json.at("cluster_key"), json.at("omissions")};
} catch (const nlohmann::json::exception&) {
  return std::nullopt;
}

bool stays_inside(const std::filesystem::path& path) {
  return path.is_relative() && path.has_filename() && std::find(path.begin(), path.end(), "..") == path.end();
}

bool may_follow(const ArchiveRecord& record, ArchiveRecordKind previous) {
  using Kind = ArchiveRecordKind;
  switch (record.kind) {
    case Kind::token:
      return previous == Kind::manifest;
    case Kind::table:
      return previous != Kind::manifest;
    case Kind::entry:
      return previous == Kind::table || previous == Kind::entry;
    case Kind::state_file:
    case Kind::blob_file:
      return previous != Kind::manifest && stays_inside(record.name);
    case Kind::content:
      return previous == Kind::state_file || previous == Kind::blob_file || previous == Kind::content;
    default:
      return false;
  }
}

class ArchiveInput {
 public:
  ArchiveInput(int file, std::string path, std::uint64_t size)
      : file_(file), path_(std::move(path)), size_(size) {}

  Error damaged(const std::string& how) const {
    return {ErrorKind::mismatch, fmt::format("{} is damaged: {}; use another backup", path_, how)};
  }
  bool is_at_end() const { return position_ == size_; }
  std::uint64_t position() const { return position_; }
  std::string digest() { return hash_.digits(); }

  Result<void> read_version() {
    auto magic = read(kArchiveMagic.size());
    if (!magic && magic.error().kind != ErrorKind::mismatch) return magic.error();
    if (!magic || *magic != kArchiveMagic)
      return Error(ErrorKind::mismatch, fmt::format("{} is not a file of `troupe backup`", path_));
    auto version = read(kArchiveVersion.size());
    if (!version) return version.error();
    if (*version != kArchiveVersion)
      return Error(ErrorKind::mismatch,
                   fmt::format("{} has a format other than version 1; restore it with the release of Troupe "
                               "that wrote it",
                               path_));
    hash_.add(*magic + *version);
    return {};
  }

  Result<ArchiveRecord> read_record() {
    auto header = read(1 + 2 * kSizeBytes);
    if (!header) return header.error();
    auto name = read(parse_size(std::string_view(*header).substr(1)));
    if (!name) return name.error();
    auto data = read(parse_size(std::string_view(*header).substr(1 + kSizeBytes)));
    if (!data) return data.error();
    auto kind = static_cast<ArchiveRecordKind>(header->front());
    if (kind != ArchiveRecordKind::end) {
      hash_.add(*header);
      hash_.add(*name);
      hash_.add(*data);
    }
    return ArchiveRecord{kind, std::move(*name), std::move(*data)};
  }

 private:
  Error truncated() const { return damaged(fmt::format("it ends unexpectedly after {} bytes", size_)); }

  Result<std::string> read(std::size_t count) {
    if (count > size_ - position_) return truncated();
    if (count > kMaxRecordBytes) return damaged(fmt::format("the record at byte {} is invalid", position_));
    std::string bytes;
    while (bytes.size() < count) {
      if (unread_.empty()) {
        ssize_t size = ::pread(file_, buffer_.data(), buffer_.size(), static_cast<off_t>(position_));
        if (size < 0 && errno == EINTR) continue;
        if (size < 0) return system_error(errno, "cannot read " + path_);
        if (size == 0) return truncated();
        unread_ = {buffer_.data(), static_cast<std::size_t>(size)};
      }
      std::string_view part = unread_.substr(0, count - bytes.size());
      bytes += part;
      unread_.remove_prefix(part.size());
      position_ += part.size();
    }
    return bytes;
  }

  int file_;
  std::string path_;
  std::uint64_t size_;
  std::uint64_t position_ = 0;
  std::string buffer_ = std::string(kReadAheadBytes, '\0');
  std::string_view unread_;
  Hash hash_;
};

}  // namespace

ArchiveWriter::ArchiveWriter(const BackupManifest& manifest) {
  pending_ = fmt::format("{}{}", kArchiveMagic, kArchiveVersion);
  hash_.add(pending_);
  nlohmann::json json = {{"time", manifest.time},
                         {"release", manifest.release},
                         {"cluster_key", manifest.cluster_key},
                         {"omissions", manifest.omissions}};
  add(ArchiveRecordKind::manifest, "", json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
}

void ArchiveWriter::add(ArchiveRecordKind kind, std::string_view name, std::string_view data) {
  std::size_t start = pending_.size();
  pending_ += static_cast<char>(kind);
  append_size(pending_, name.size());
  append_size(pending_, data.size());
  pending_ += name;
  pending_ += data;
  if (kind != ArchiveRecordKind::end) hash_.add(std::string_view(pending_).substr(start));
}

void ArchiveWriter::finish() { add(ArchiveRecordKind::end, "", hash_.digits()); }

std::string ArchiveWriter::take_pending() { return std::exchange(pending_, {}); }

Result<ArchiveSummary> read_archive(int file, const std::string& path,
                                    const std::function<Result<void>(ArchiveRecord&)>& visit) {
  using Kind = ArchiveRecordKind;
  struct stat status{};
  if (::fstat(file, &status) != 0) return system_error(errno, "cannot read " + path);
  if (!S_ISREG(status.st_mode))
    return Error(ErrorKind::invalid_argument, fmt::format("{} must be a regular file", path));
  auto size = static_cast<std::uint64_t>(status.st_size);
  ArchiveInput input(file, path, size);
  if (auto known = input.read_version(); !known) return known.error();
  auto first = input.read_record();
  if (!first) return first.error();
  auto manifest = first->kind == Kind::manifest ? parse_manifest(first->data) : std::nullopt;
  if (!manifest) return input.damaged("its manifest is invalid");
  ArchiveSummary summary{.manifest = std::move(*manifest), .bytes = size};
  for (Kind previous = Kind::manifest;;) {
    std::uint64_t start = input.position();
    auto record = input.read_record();
    if (!record) return record.error();
    if (record->kind == Kind::end && previous != Kind::manifest) {
      if (!record->name.empty() || record->data != input.digest() || !input.is_at_end())
        return input.damaged("its content does not match its checksum");
      return summary;
    }
    if (!may_follow(*record, std::exchange(previous, record->kind)))
      return input.damaged(fmt::format("the record at byte {} is invalid", start));
    if (record->kind == Kind::entry) ++summary.entries;
    if (record->kind == Kind::state_file || record->kind == Kind::blob_file) ++summary.files;
    if (!visit) continue;
    if (auto visited = visit(*record); !visited) return visited.error();
  }
}

}  // namespace troupe::gcs
