#include "gcs/store/redis_condition.h"

#include <fmt/core.h>

#include <charconv>

namespace troupe::gcs {
namespace {

// The rest of the line that begins with `name:`.
std::string_view field(std::string_view info, std::string_view name) {
  for (std::size_t at = 0; at < info.size();) {
    std::size_t end = std::min(info.find('\n', at), info.size());
    std::string_view line = info.substr(at, end - at);
    if (!line.empty() && line.back() == '\r') line.remove_suffix(1);
    if (line.size() > name.size() && line.substr(0, name.size()) == name && line[name.size()] == ':')
      return line.substr(name.size() + 1);
    at = end + 1;
  }
  return {};
}

std::uint64_t info_number(std::string_view text) {
  std::uint64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

}  // namespace

RedisCondition read_condition(std::string_view info) {
  RedisCondition out;
  out.loading = info_number(field(info, "loading")) != 0;
  out.loaded = info_number(field(info, "loading_loaded_bytes"));
  out.percent = field(info, "loading_loaded_perc");
  std::string policy(field(info, "maxmemory_policy"));
  if (info_number(field(info, "maxmemory")) != 0 && !policy.empty() && policy != "noeviction") {
    out.evicts = fmt::format(
        "it evicts records when its memory is full: change its maxmemory-policy from {} to noeviction",
        policy);
  }
  if (info_number(field(info, "cluster_enabled")) != 0) {
    out.other_mode =
        "it is part of a Redis Cluster, which cannot write the head's records atomically: use a server with "
        "`cluster-enabled no`, and Redis Sentinel for failover";
  } else if (!field(info, "sentinel_masters").empty()) {
    out.other_mode = "it is a sentinel, which stores no records: use redis+sentinel://host:port/master-name";
  }
  return out;
}

bool is_transient_error(std::string_view error) {
  for (const char* begin : {"ERR max number of clients", "LOADING", "BUSY", "MASTERDOWN", "TRYAGAIN"})
    if (error.starts_with(begin)) return true;
  return false;
}

}  // namespace troupe::gcs
