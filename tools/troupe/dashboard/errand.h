// Runs the command `troupe` for a button that has to wait: those that stop a job or a sweep.
//
// Owner: the dashboard. Thread: its server's starts one; it waits on one of its own, a minute at most.
#pragma once

#include <atomic>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include "core/auth/token.h"

namespace troupe::tools {

class Errand {
 public:
  explicit Errand(std::string head) : head_(std::move(head)) {}

  // Told what the command has said. It fails at once while the last one runs.
  using Done = std::function<void(bool is_good, const std::string& said)>;
  void start(std::vector<std::string> words, const Token& token, const Done& done);

 private:
  bool run(const std::vector<std::string>& words, const Token& token, std::string& said,
           const std::stop_token& unwanted) const;

  std::string head_;
  std::atomic<bool> is_busy_{false};
  std::jthread thread_;
};

}  // namespace troupe::tools
