// Asks all sentinels concurrently for the master, and takes the most frequent answer. A partitioned sentinel
// names the old master, and may well reply first.
//
// Owner: RedisDialer. Thread: that of the io_context. No callback runs after drop() or destruction.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gcs/store/redis_connection.h"

#include <asio/steady_timer.hpp>

namespace troupe::gcs {

class Sentinels {
 public:
  using Master = std::pair<std::string, std::string>;  // host and port
  using Found = std::function<void(const Result<Master>&)>;

  Sentinels(asio::io_context& io, RedisAddress address, std::chrono::milliseconds timeout)
      : io_(io), address_(std::move(address)), timeout_(timeout), timer_(io) {}

  void find_master(Found found);
  // Warns if a replica could be promoted without having confirmed a write. Call it after a master was found.
  // The same warning is not repeated.
  void check_priorities(std::function<void(const std::string&)> warn);
  void drop();

 private:
  struct Asked {
    std::unique_ptr<RedisConnection> connection;
    std::optional<Master> master;
    std::string problem;
  };
  void ask(std::size_t index);
  void on_reply(std::size_t index, std::optional<Master> master, const std::string& problem);
  std::size_t votes(const Asked& one) const;
  void decide_in(std::chrono::milliseconds time);
  void decide();

  asio::io_context& io_;
  RedisAddress address_;
  std::chrono::milliseconds timeout_;
  Found found_;
  std::vector<Asked> asked_;
  std::size_t awaited_ = 0;
  std::size_t round_ = 0;  // Breaks ties round-robin.
  std::unique_ptr<RedisConnection> believed_;
  std::size_t warned_replicas_ = 0;  // The number of replicas in the last warning.
  asio::steady_timer timer_;
  std::shared_ptr<int> alive_ = std::make_shared<int>();  // Expires with this object, for timers.
};

}  // namespace troupe::gcs
