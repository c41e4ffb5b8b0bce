// The record of who did what: files with one JSON object per line (docs/design/security.md).
//
// A full file NAME.jsonl is renamed to NAME-TIME.jsonl. Before the oldest such file is deleted, an entry
// records that.
//
// Owner: the head. Thread: the control thread. The file is opened for each entry, so other programs may move
// the files away at any time. A failed write is reported by problem(), and does not fail the action.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "gcs/access/users.h"

namespace troupe::gcs {

struct AuditEntry {
  std::string action;
  std::string target;
  std::string detail = {};
  bool is_denied = false;
};

class AuditLog {
 public:
  static constexpr std::size_t kMaxRecent = 10'000;
  static constexpr std::size_t kFiles = 32;  // They share `max_bytes` equally.
  static constexpr std::uint64_t kDefaultBytes = std::uint64_t{1} << 30;

  // With an empty path, entries are kept only in memory.
  explicit AuditLog(std::string path, std::uint64_t max_bytes = kDefaultBytes);

  void add(const Caller& caller, const AuditEntry& entry, std::int64_t now);
  // Returns at most `limit` of the latest entries, the oldest first. An empty `user` matches everybody.
  std::vector<std::string> recent(const std::string& user, std::size_t limit) const;
  const std::string& problem() const { return problem_; }

 private:
  void load(const std::string& path, std::uint64_t last_bytes);
  void keep(std::string user, std::string line);
  // Returns the size of the file, or 0 if the entry is not in it.
  std::uint64_t append(const Caller& caller, const AuditEntry& entry, std::int64_t now);
  void rotate(std::int64_t now);
  void report(int error, const std::string& what);

  std::string path_;
  std::uint64_t max_bytes_;
  std::deque<std::pair<std::string, std::string>> recent_;  // Each is a user and a line.
  std::uint64_t recent_bytes_ = 0;
  bool lacks_newline_ = false;
  std::string problem_;
};

}  // namespace troupe::gcs
