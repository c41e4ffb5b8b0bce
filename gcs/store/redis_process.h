// The head's own redis-server: a child on a private Unix socket that dies with the head. It holds a lock on
// its directory for as long as it lives, so that the server of the next head does not begin while this one
// still writes.
//
// Owner: the head command. Thread: one that lives as long as the head, since the server is told to end when
// the thread that started it does; start() and stop() block, so start it before the loop runs. Lifetime: the
// destructor stops the server. Errors: a missing binary or a refusal to start say what to do.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <memory>
#include <string>

#include "core/os/child_process.h"
#include "gcs/store/redis_url.h"

namespace troupe::gcs {

class RedisProcess {
 public:
  struct Options {
    std::string directory;                       // state directory, made private (0700) if it is missing
    std::string binary = "redis-server";         // see find_redis_program()
    std::chrono::milliseconds patience{15'000};  // anew whenever it has read more of its data
  };

  // Returns when the server answers.
  static Result<std::unique_ptr<RedisProcess>> start(Options options);
  ~RedisProcess();
  RedisProcess(const RedisProcess&) = delete;

  const RedisAddress& address() const { return address_; }
  pid_t pid() const { return server_ ? server_->pid() : 0; }
  bool running();  // reaps it if it has ended
  // Starts it again after it has ended, under the same address and password. Does not wait until it answers.
  Result<void> relaunch();
  std::string likely_cause() const;  // why it may have ended, where that can be seen; else empty
  void stop();                       // asks, waits, then kills; everything acknowledged is on disk either way
  void kill();                       // at once, for tests

 private:
  RedisProcess() = default;
  Result<void> lock_directory();
  Result<void> launch();
  Result<void> wait_until_it_answers();
  void end(int signal, std::chrono::milliseconds patience);

  Options options_;
  RedisAddress address_;
  std::string checker_;
  UniqueFd lock_;    // shared with the server
  UniqueFd folder_;  // where its path is too long for a socket's, this is the way there
  std::optional<ChildProcess> server_;
};

}  // namespace troupe::gcs
