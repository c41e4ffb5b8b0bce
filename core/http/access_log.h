// Logs one line for each HTTP request: the "combined" format of nginx and Apache, followed by the duration in
// seconds and the request ID.
//
// Owner: the server. Thread-safe. The file is reopened after it has been moved, as by logrotate. At 100 MiB,
// it is rotated to FILE.1 automatically.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "core/base/error.h"
#include "core/os/fd.h"

namespace troupe {

class AccessLog {
 public:
  static Result<std::unique_ptr<AccessLog>> open(const std::string& path);
  ~AccessLog();
  AccessLog(const AccessLog&) = delete;
  AccessLog& operator=(const AccessLog&) = delete;

  struct Entry {
    std::string_view client, method, target, agent, referer, id;
    int status = 0;
    std::size_t bytes = 0;  // The size of the response body.
    double seconds = 0;
  };
  void add(const Entry& entry);
  // Writes the buffered lines. One call per second is enough.
  void flush();

 private:
  explicit AccessLog(std::string path) : path_(std::move(path)) {}
  Result<void> open_file();  // This and the following methods require the lock.
  void write();
  void make_room();

  std::string path_;
  std::mutex mutex_;
  UniqueFd file_;
  std::uint64_t device_ = 0, inode_ = 0;
  std::string lines_;
};

}  // namespace troupe
