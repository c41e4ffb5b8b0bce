#include "gcs/backup/store_copy.h"

#include <fmt/core.h>
#include <hiredis/hiredis.h>

#include <algorithm>
#include <csignal>
#include <optional>

#include "gcs/store/redis_dialer.h"
#include "gcs/store/redis_store.h"

namespace troupe::gcs {
namespace {

constexpr std::chrono::seconds kFirstReplyTimeout{30};
constexpr std::chrono::seconds kCopyTimeout{300};
constexpr std::size_t kEntriesPerCommand = 1000;

// In both scripts, ARGV[1] is the prefix. SCAN may return a key twice.
constexpr const char* kForEachKey =
    "local function each_key(visit) "
    "  local cursor, seen = '0', {} "
    "  repeat "
    "    local page = redis.call('SCAN', cursor, 'MATCH', ARGV[1] .. '*', 'COUNT', 1000) "
    "    cursor = page[1] "
    "    for _, key in ipairs(page[2]) do "
    "      if not seen[key] then seen[key] = true visit(key, redis.call('TYPE', key).ok) end "
    "    end "
    "  until cursor == '0' "
    "end "
    "local out = {} ";
// Returns the name and the type of each key.
constexpr const char* kListKeys =
    "each_key(function(key, kind) out[#out + 1] = key out[#out + 1] = kind end) return out";
// Returns the name and the content of each hash that the other arguments do not name.
constexpr const char* kReadOtherHashes =
    "local known = {} "
    "for i = 2, #ARGV do known[ARGV[i]] = true end "
    "each_key(function(key, kind) "
    "  if kind == 'hash' and not known[key] then "
    "    out[#out + 1] = key out[#out + 1] = redis.call('HGETALL', key) "
    "  end "
    "end) return out";

std::string string_in(const redisReply& reply) {
  return reply.str != nullptr ? std::string(reply.str, reply.len) : "";
}

std::vector<Entry> pairs_in(const redisReply& reply) {
  std::vector<Entry> pairs;
  pairs.reserve(reply.elements / 2);
  for (std::size_t i = 0; i + 1 < reply.elements; i += 2)
    pairs.push_back({string_in(*reply.element[i]), string_in(*reply.element[i + 1])});
  return pairs;
}

// A blocking connection. The first error is final.
class RedisSession {
 public:
  explicit RedisSession(const RedisAddress& address) : shown_(address.shown()), dialer_(io_, address) {
    std::signal(SIGPIPE, SIG_IGN);  // hiredis may write to a closed socket.
    auto on_failure = [this](const std::string& why) { fail(why); };
    dialer_.dial({[this](std::unique_ptr<RedisConnection> made) { connection_ = std::move(made); },
                  on_failure, on_failure, [](const std::string&) {}});
    run_until([this] { return connection_ != nullptr; }, kFirstReplyTimeout);
  }

  const std::string& prefix() const { return prefix_; }

  // `read` gets the reply during wait(), unless the reply or one of its elements is an error.
  void send(const std::vector<std::string>& words, RedisConnection::Reply read = {}) {
    if (failure_) return;
    ++unanswered_;
    connection_->command(words, [this, read = std::move(read)](const redisReply& reply) {
      --unanswered_;
      if (reply.type == REDIS_REPLY_ERROR) fail(string_in(reply));
      for (std::size_t i = 0; i < reply.elements; ++i) {
        if (reply.element[i]->type == REDIS_REPLY_ERROR) fail(string_in(*reply.element[i]));
      }
      if (!failure_ && read) read(reply);
    });
  }

  Result<void> wait(std::chrono::seconds timeout) {
    run_until([this] { return unanswered_ == 0; }, timeout);
    if (failure_) return *failure_;
    return {};
  }

  // Each entry has a key and its type.
  Result<std::vector<Entry>> list_keys() {
    std::vector<Entry> keys;
    send({"EVAL", std::string(kForEachKey) + kListKeys, "0", prefix_},
         [&](const redisReply& reply) { keys = pairs_in(reply); });
    if (auto done = wait(kFirstReplyTimeout); !done) return done.error();
    return keys;
  }

 private:
  void fail(const std::string& why) {
    if (!failure_) failure_ = Error(ErrorKind::unavailable, fmt::format("Redis at {}: {}", shown_, why));
  }

  void run_until(const std::function<bool()>& is_done, std::chrono::seconds timeout) {
    auto deadline = std::chrono::steady_clock::now() + timeout;
    while (!failure_ && !is_done()) {
      io_.restart();
      if (io_.run_one_until(deadline) == 0) fail(fmt::format("no response within {} s", timeout.count()));
    }
  }

  std::string shown_;
  std::string prefix_ = RedisStore::Options().prefix;
  std::optional<Error> failure_;
  std::size_t unanswered_ = 0;
  asio::io_context io_;
  RedisDialer dialer_;
  std::unique_ptr<RedisConnection> connection_;
};

}  // namespace

// A script would be much slower for large tables, so it reads only the hashes that are newer than the list.
Result<StoreCopy> copy_store(const RedisAddress& address) {
  RedisSession redis(address);
  auto keys = redis.list_keys();
  if (!keys) return keys.error();
  std::erase_if(*keys, [](const Entry& key) { return key.value != "hash"; });
  std::vector<std::string> script = {"EVAL", std::string(kForEachKey) + kReadOtherHashes, "0",
                                     redis.prefix()};
  redis.send({"MULTI"});
  for (const Entry& key : *keys) {
    redis.send({"HGETALL", key.key});
    script.push_back(key.key);
  }
  redis.send(script);
  std::optional<StoreCopy> copy;
  redis.send({"EXEC"}, [&](const redisReply& replies) {
    if (replies.elements != keys->size() + 1) return;
    copy.emplace();
    auto add = [&](const std::string& key, const redisReply& content) {
      if (content.elements > 0) (*copy)[key.substr(redis.prefix().size())] = pairs_in(content);
    };
    for (std::size_t i = 0; i < keys->size(); ++i) add((*keys)[i].key, *replies.element[i]);
    const redisReply& others = *replies.element[keys->size()];
    for (std::size_t i = 0; i + 1 < others.elements; i += 2)
      add(string_in(*others.element[i]), *others.element[i + 1]);
  });
  if (auto done = redis.wait(kCopyTimeout); !done) return done.error();
  if (!copy)
    return Error(ErrorKind::unavailable,
                 fmt::format("Redis at {} sent an invalid response", address.shown()));
  return std::move(*copy);
}

Result<StoreUse> inspect_store(const RedisAddress& address) {
  RedisSession redis(address);
  auto keys = redis.list_keys();
  if (!keys) return keys.error();
  if (std::ranges::count(*keys, redis.prefix() + "lease", &Entry::key) > 0) return StoreUse::has_active_head;
  return std::ranges::count(*keys, "hash", &Entry::value) > 0 ? StoreUse::has_records : StoreUse::empty;
}

Result<void> replace_store(const RedisAddress& address, const StoreCopy& copy) {
  RedisSession redis(address);
  auto keys = redis.list_keys();
  if (!keys) return keys.error();
  redis.send({"MULTI"});
  for (const Entry& key : *keys) redis.send({"DEL", key.key});
  for (const auto& [name, entries] : copy) {
    for (std::size_t first = 0; first < entries.size(); first += kEntriesPerCommand) {
      std::vector<std::string> words = {"HSET", redis.prefix() + name};
      for (std::size_t i = first; i < std::min(first + kEntriesPerCommand, entries.size()); ++i) {
        words.push_back(entries[i].key);
        words.push_back(entries[i].value);
      }
      redis.send(words);
    }
  }
  redis.send({"EXEC"});
  return redis.wait(kCopyTimeout);
}

}  // namespace troupe::gcs
