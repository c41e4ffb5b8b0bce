// Nodes as processes of this machine. They outlive the head, and go on with the next one on the same state.
//
// Owner: the head command. Thread: the control thread. A node's folder, with its logs, lies below the given
// one; those of the last eight that have ended are kept.
#pragma once

#include <sys/types.h>

#include <functional>
#include <map>

#include "gcs/providers/provider.h"

namespace troupe::gcs {

class LocalProvider final : public Provider {
 public:
  struct Options {
    std::string executable;                                    // of the `troupe` command
    std::string directory;                                     // is made when it is missing
    std::function<std::vector<std::string>()> arguments = {};  // more for `troupe node`: where the head is
  };
  explicit LocalProvider(Options options) : options_(std::move(options)) {}

  kj::Promise<void> launch(const std::string& name, const NodeType& type) override;
  kj::Promise<void> end(const std::string& name) override;
  kj::Promise<std::vector<Machine>> list() override;
  kj::Duration pause() const override { return 500 * kj::MILLISECONDS; }

 private:
  struct Child {
    pid_t pid = 0;
    bool is_told = false;  // to end
    std::string ending;    // how it has ended; empty: it runs
  };
  Result<pid_t> start(const std::string& name, const NodeType& type);
  void find_children();  // of a head before this one
  void reap(const std::string& name, Child& child);
  std::string path(const std::string& name) const { return options_.directory + "/" + name; }

  Options options_;
  std::map<std::string, Child> children_;
  bool has_looked_ = false;
};

}  // namespace troupe::gcs
