#include "gcs/access/audit_log.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <nlohmann/json.hpp>

#include "core/base/log.h"
#include "core/os/fd.h"
#include "core/text/strings.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMaxAuditField = 1000;
constexpr std::streamoff kAuditTailBytes = 4 << 20;

}  // namespace

AuditLog::AuditLog(std::string path) : path_(std::move(path)) {
  std::ifstream file(path_, std::ios::ate);
  if (!file) return;
  file.seekg(std::max<std::streamoff>(file.tellg() - kAuditTailBytes, 0));
  for (std::string line; std::getline(file, line);) {
    lacks_newline_ = file.eof();
    auto entry = nlohmann::json::parse(line, nullptr, false);
    if (entry.is_object() && entry["user"].is_string()) keep(entry["user"].get<std::string>(), line);
  }
}

void AuditLog::keep(std::string user, std::string line) {
  if (recent_.size() == kMaxRecent) recent_.pop_front();
  recent_.emplace_back(std::move(user), std::move(line));
}

void AuditLog::add(const Caller& caller, const AuditEntry& entry, std::int64_t now) {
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
  if (path_.empty()) return;
  line = (lacks_newline_ ? "\n" : "") + line + "\n";
  UniqueFd file(::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  ssize_t written = file ? ::write(file.get(), line.data(), line.size()) : -1;
  if (written > 0) lacks_newline_ = written < std::ssize(line);
  if (written == std::ssize(line) || !problem_.empty()) return;
  problem_ =
      system_error(written < 0 ? errno : ENOSPC, "the audit log " + path_ + " is missing entries").message;
  log(Level::error, problem_);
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
