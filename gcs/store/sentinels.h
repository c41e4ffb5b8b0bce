// Asks all sentinels at once where the master is. The one that most of them name counts: a sentinel that is
// cut off from the others names the old one, and may well be the quickest.
//
// Owner: RedisDialer. Thread: that of the io_context. Nothing is called after drop() or its end.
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
  // After a master was found: tells if a replica may be promoted that need not have confirmed a write. The
  // same is not told twice.
  void check_priorities(std::function<void(const std::string&)> warn);
  void drop();

 private:
  struct Asked {
    std::unique_ptr<RedisConnection> connection;
    std::optional<Master> master;
    std::string trouble;
  };
  void ask(std::size_t index);
  void heard(std::size_t index, std::optional<Master> master, const std::string& trouble);
  std::size_t votes(const Asked& one) const;
  void decide_in(std::chrono::milliseconds time);
  void decide();

  asio::io_context& io_;
  RedisAddress address_;
  std::chrono::milliseconds timeout_;
  Found found_;
  std::vector<Asked> asked_;
  std::size_t awaited_ = 0;
  std::size_t round_ = 0;  // in a tie each is believed in turn
  std::unique_ptr<RedisConnection> believed_;
  std::size_t told_ = 0;  // the number of replicas that was last advised
  asio::steady_timer timer_;
  std::shared_ptr<int> alive_ = std::make_shared<int>();  // expires with this, for timers
};

}  // namespace troupe::gcs
