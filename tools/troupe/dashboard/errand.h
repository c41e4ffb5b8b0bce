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
  Errand(const std::string& head, const Token& token)
      : cluster_{"TROUPE_HEAD=" + head, "TROUPE_TOKEN=" + token.hex()} {}

  // Told what the command has said. It fails at once while the last one runs.
  using Done = std::function<void(bool is_good, const std::string& said)>;
  void start(std::vector<std::string> words, const Done& done);

 private:
  bool run(const std::vector<std::string>& words, std::string& said, const std::stop_token& unwanted) const;

  std::vector<std::string> cluster_;
  std::atomic<bool> is_busy_{false};
  std::jthread thread_;
};

}  // namespace troupe::tools
