// Runs nodes as processes on this machine. They outlive the head, and join the next head with the same state.
//
// Owner: the head command. Thread: the control thread. Each node has a subdirectory with its logs. Those of
// the last eight nodes that have exited are retained.
#pragma once

#include <sys/types.h>

#include <functional>
#include <map>

#include "gcs/providers/provider.h"

namespace troupe::gcs {

class LocalProvider final : public Provider {
 public:
  struct Options {
    std::string executable;                                    // The path of the `troupe` command.
    std::string directory;                                     // It is created if necessary.
    std::function<std::vector<std::string>()> arguments = {};  // Returns the flags that locate the head.
  };
  explicit LocalProvider(Options options) : options_(std::move(options)) {}

  kj::Promise<void> launch(const std::string& name, const NodeType& type) override;
  kj::Promise<void> end(const std::string& name) override;
  kj::Promise<std::vector<Machine>> list() override;
  kj::Duration pause() const override { return 500 * kj::MILLISECONDS; }

 private:
  struct Child {
    pid_t pid = 0;
    bool is_signaled = false;
    bool is_adopted = false;  // An earlier head started it, so only its lock shows whether it is running.
    std::string ending = {};  // How it exited, or empty while it runs.
  };
  Result<pid_t> start(const std::string& name, const NodeType& type);
  void find_children();  // Finds the nodes of an earlier head.
  void reap(const std::string& name, Child& child);
  std::string path(const std::string& name) const { return options_.directory + "/" + name; }

  Options options_;
  std::map<std::string, Child> children_;
  bool has_scanned_ = false;
};

}  // namespace troupe::gcs
