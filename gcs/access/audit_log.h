// The record of who did what: a file with one JSON object per line (docs/operations/security.md).
//
// Owner: the head. Thread: the control thread. The file is opened for each entry, so it may be rotated at any
// time. A failed write is reported by problem(), and does not fail the action.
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

  explicit AuditLog(std::string path);  // With an empty path, entries are kept only in memory.

  void add(const Caller& caller, const AuditEntry& entry, std::int64_t now);
  // Returns at most `limit` of the latest entries, the oldest first. An empty `user` matches everybody.
  std::vector<std::string> recent(const std::string& user, std::size_t limit) const;
  const std::string& problem() const { return problem_; }

 private:
  void keep(std::string user, std::string line);

  std::string path_;
  std::deque<std::pair<std::string, std::string>> recent_;  // Each is a user and a line.
  bool lacks_newline_ = false;
  std::string problem_;
};

}  // namespace troupe::gcs
