// Decides from the output of INFO whether a Redis server can store the records. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace troupe::gcs {

struct RedisCondition {
  // The server is loading its data after a start, and serves no requests. `loaded` shows its progress.
  bool loading = false;
  std::uint64_t loaded = 0;  // bytes
  std::string percent;       // For messages, as in "43.2".
  // If the server may evict records when its memory is full, this names the setting and the fix.
  std::string evicts;
  // If the server is not a plain server, this says what it is and what to use instead.
  std::string other_mode;

  std::string progress() const { return "it is loading its data, " + percent + " % so far"; }
};

RedisCondition read_condition(std::string_view info);

// Returns whether an error reply describes a temporary state of the server, regardless of the request.
bool is_transient_error(std::string_view error);

}  // namespace troupe::gcs
