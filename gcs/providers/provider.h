// A backend that launches and terminates machines: local processes, jobs of a batch system, or pods. Each
// machine runs a node agent that joins this head under the machine's name.
//
// Owner: Fleet (gcs/head) and the creator. Thread: the control thread; blocking work runs on another. Every
// promise eventually resolves or is rejected with an Error. All methods are idempotent.
#pragma once

#include <kj/async.h>
#include <kj/time.h>

#include <string>
#include <vector>

#include "gcs/autoscaler/instance.h"

namespace troupe::gcs {

class Provider {
 public:
  virtual ~Provider() = default;

  // Resolves when the backend has accepted the launch. After unavailable, the outcome is unknown until the
  // next list(). After other errors, nothing was launched.
  virtual kj::Promise<void> launch(const std::string& name, const NodeType& type) = 0;
  // For a machine that has already exited, this discards its exit status.
  virtual kj::Promise<void> end(const std::string& name) = 0;
  // Returns the machines launched by this head, or by an earlier head with the same state.
  virtual kj::Promise<std::vector<Machine>> list() = 0;
  virtual kj::Duration pause() const = 0;  // The interval between calls of list().
};

}  // namespace troupe::gcs
