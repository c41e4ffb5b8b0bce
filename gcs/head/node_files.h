// Reaches what users have left on the disks of nodes: the kept files (core/config/kept_files.h) and the logs.
// The head copies both from a node before the autoscaler removes it.
//
// Owner: HeadState. Thread: the control thread. The disk is used on other threads.
#pragma once

#include <kj/async.h>

#include <memory>
#include <string>
#include <vector>

#include "core/control/directory_transfer.h"
#include "gcs/head/log_archive.h"

namespace troupe::gcs {

class HeadState;

class NodeFiles {
 public:
  struct Listing {
    std::vector<KeptDirectory> directories;  // Machines that share a directory contribute it once.
    std::vector<std::string> problems;       // One for each node that has not answered.
  };

  NodeFiles(HeadState& head, const std::string& log_directory) : head_(head), logs_(log_directory) {}

  LogArchive& logs() { return logs_; }
  kj::Promise<Listing> list_kept(const std::string& user);  // An empty name means the cluster token.
  kj::Promise<void> rescue(NodeId node);                    // It may be repeated.

 private:
  kj::Promise<std::vector<KeptDirectory>> ask_node(wire::Agent::Client agent, const std::string& user,
                                                   bool is_leaving);
  kj::Promise<void> rescue_kept(wire::Agent::Client agent, const std::string& user);

  HeadState& head_;
  LogArchive logs_;
  std::shared_ptr<Background> thread_ = std::make_shared<Background>();
};

}  // namespace troupe::gcs
