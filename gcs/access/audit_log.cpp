#include "gcs/access/audit_log.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <map>
#include <nlohmann/json.hpp>

#include "core/base/log.h"
#include "core/os/fd.h"
#include "core/text/local_time.h"
#include "core/text/strings.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxAuditField = 1000;
constexpr std::uint64_t kAuditTailBytes = 4 << 20;

std::filesystem::path rotated_audit_path(std::filesystem::path path, std::int64_t time) {
  return path.replace_filename(fmt::format("{}-{}{}", path.stem().string(), time, path.extension().string()));
}

// Returns the paths by the time of their rotation.
std::map<std::int64_t, std::filesystem::path> rotated_audit_files(const std::filesystem::path& path) {
  std::map<std::int64_t, std::filesystem::path> files;
  std::error_code error;
  for (std::filesystem::directory_iterator at(path.parent_path(), error), end; !error && at != end;
       at.increment(error)) {
    std::string name = at->path().filename();
    std::int64_t time = 0;
    std::from_chars(name.data() + name.rfind('-') + 1, name.data() + name.size(), time);
    if (rotated_audit_path(path, time).filename() == name) files[time] = at->path();
  }
  return files;
}

}  // namespace

AuditLog::AuditLog(std::string path, std::uint64_t max_bytes)
    : path_(std::move(path)), max_bytes_(max_bytes) {
  if (path_.empty()) return;
  std::vector<std::string> paths;
  for (const auto& entry : rotated_audit_files(path_)) paths.push_back(entry.second);
  paths.push_back(path_);
  std::vector<std::uint64_t> tails(paths.size());
  for (std::uint64_t i = paths.size(), remaining = kAuditTailBytes; i-- > 0; remaining -= tails[i]) {
    std::error_code missing;
    std::uint64_t size = std::filesystem::file_size(paths[i], missing);
    tails[i] = missing ? 0 : std::min(size, remaining);
  }
  for (std::size_t i = 0; i < paths.size(); ++i) load(paths[i], tails[i]);
}

void AuditLog::load(const std::string& path, std::uint64_t last_bytes) {
  std::ifstream file(path);
  file.seekg(-static_cast<std::streamoff>(last_bytes), std::ios::end);
  lacks_newline_ = false;
  for (std::string line; std::getline(file, line);) {
    lacks_newline_ = file.eof();
    auto entry = nlohmann::json::parse(line, nullptr, false);
    if (entry.is_object() && entry["user"].is_string()) keep(entry["user"].get<std::string>(), line);
  }
}

void AuditLog::keep(std::string user, std::string line) {
  recent_bytes_ += line.size();
  recent_.emplace_back(std::move(user), std::move(line));
  for (; recent_.size() > kMaxRecent || recent_bytes_ > max_bytes_; recent_.pop_front())
    recent_bytes_ -= recent_.front().second.size();
}

void AuditLog::add(const Caller& caller, const AuditEntry& entry, std::int64_t now) {
  if (append(caller, entry, now) >= max_bytes_ / kFiles) rotate(now);
}

void AuditLog::rotate(std::int64_t now) {
  auto files = rotated_audit_files(path_);
  // The names keep their order even if the clock was set back.
  std::int64_t time = files.empty() ? now : std::max(now, files.rbegin()->first + 1);
  files[time] = rotated_audit_path(path_, time);
  if (::rename(path_.c_str(), files[time].c_str()) != 0) return report(errno, "cannot be rotated");
  for (; files.size() >= kFiles; files.erase(files.begin())) {
    const auto& [end, oldest] = *files.begin();
    std::string detail = fmt::format("the entries until {} exceed the limit of `troupe head --keep-audit`",
                                     text::format_local_time(end / 1000));
    if (append({Role::administrator, ""}, {"delete audit file", oldest.filename(), detail}, now) == 0) return;
    log(Level::warning, fmt::format("deleting {}: {}", oldest.string(), detail));
    if (::unlink(oldest.c_str()) != 0) return report(errno, "has an old file that cannot be deleted");
  }
}

void AuditLog::report(int error, const std::string& what) {
  if (!problem_.empty()) return;
  problem_ = system_error(error, fmt::format("the audit log {} {}", path_, what)).message;
  log(Level::error, problem_);
}

std::uint64_t AuditLog::append(const Caller& caller, const AuditEntry& entry, std::int64_t now) {
  nlohmann::ordered_json fields = {
      {"format", 1},
      {"time", now},
      {"user", caller.name()},
      {"from_job", caller.job ? nlohmann::ordered_json(caller.job.value) : nullptr},
      {"action", entry.action.substr(0, kMaxAuditField)},
      {"target", entry.target.substr(0, kMaxAuditField)},
      {"detail", entry.detail.substr(0, kMaxAuditField)},
      {"denied", entry.is_denied}};
  std::string line = text::dump_json(fields);
  keep(caller.name(), line);
  if (path_.empty()) return 0;
  line = (lacks_newline_ ? "\n" : "") + line + "\n";
  UniqueFd file(::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  ssize_t written = file ? ::write(file.get(), line.data(), line.size()) : -1;
  if (written > 0) lacks_newline_ = written < std::ssize(line);
  if (written == std::ssize(line)) return std::max<off_t>(::lseek(file.get(), 0, SEEK_CUR), 0);
  report(written < 0 ? errno : ENOSPC, "is missing entries");
  return 0;
}

std::vector<std::string> AuditLog::recent(const std::string& user, std::size_t limit) const {
  std::vector<std::string> lines;
  for (auto entry = recent_.rbegin(); entry != recent_.rend() && lines.size() < limit; ++entry) {
    if (user.empty() || entry->first == user) lines.push_back(entry->second);
  }
  std::ranges::reverse(lines);
  return lines;
}

}  // namespace troupe::gcs
