// The API keys of a gateway. They follow the key file, if the gateway's node has it.
//
// Owner: the gateway. Thread: any.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/serve/deployment/messages.h"

namespace troupe::serve {

// Returns one key for each line. If there are several lines, those that start with # are comments.
std::vector<std::string> parse_keys(std::string_view text);

class KeyRing {
 public:
  explicit KeyRing(const ApiKeys& keys);

  bool is_required() const { return is_required_; }
  bool admits(std::string_view authorization) const;
  // Takes the keys of a later deployment.
  void update(const ApiKeys& keys);
  ApiKeys deployed() const;
  // Takes the keys of the file if it has changed. A missing or empty file changes nothing.
  void reload();

 private:
  static std::optional<std::string> read_file(const ApiKeys& keys);
  void take_file(const std::optional<std::string>& text);  // Requires the lock.

  const bool is_required_;
  mutable std::mutex mutex_;
  ApiKeys deployed_;
  bool has_update_ = false;
  std::optional<std::string> last_read_;
  std::vector<std::string> keys_;
};

}  // namespace troupe::serve
