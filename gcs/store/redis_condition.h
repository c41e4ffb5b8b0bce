// What a Redis says of itself (INFO) that decides whether records may lie there. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace troupe::gcs {

struct RedisCondition {
  // It reads its data after a start and serves nobody meanwhile; `loaded` grows as long as it gets on.
  bool loading = false;
  std::uint64_t loaded = 0;  // bytes
  std::string percent;       // "43.2", for people
  // It may drop records when its memory is full: the setting at fault and its cure; empty: it will not.
  std::string evicts;
  // It is no plain server: what it is, and what to name instead; empty: it is one.
  std::string other_mode;

  std::string progress() const { return "it is loading its data, " + percent + " % so far"; }
};

RedisCondition read_condition(std::string_view info);

// Whether an error reply is about the server's state of the moment, whatever was asked.
bool is_passing(std::string_view error);

}  // namespace troupe::gcs
