// One replica of a model outside this process: a process on this machine, or an actor that the cluster has
// placed.
//
// Owner: a WorkerPool. Thread: one at a time, except that the pool may call the const functions and
// last_start(), under its lock, while another thread uses the worker.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "actors/serve/engine/engine.h"
#include "actors/serve/engine/pipe.h"
#include "troupe/errors.h"
#include "troupe/serve.h"

namespace troupe::serve {

// An error in the code of a model that does not depend on the request, such as Python's NameError.
struct ProgrammingError : ActorError {
  explicit ProgrammingError(const std::string& why) : ActorError(Error(ErrorKind::actor_error, why)) {}
};

// The actor of a replica was lost, or no node has the resources for one.
struct ClusterFault : Failure {
  explicit ClusterFault(Error why) : Failure(std::move(why)) {}
};

class Worker {
 public:
  Worker() = default;
  virtual ~Worker() = default;
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  virtual const Signature& signature() const = 0;
  // These throw BadRequest if the model rejects the request, and Failure if it fails or has exited.
  virtual Values predict(const Values& inputs) = 0;
  virtual void generate(const std::string& request, const OnChunk& on_piece) = 0;
  virtual bool has_ended() = 0;
  virtual bool is_near() const { return true; }  // Workers on this machine are preferred.
  // If its node is being drained, returns the last time at which it may start a request.
  virtual std::optional<std::chrono::steady_clock::time_point> last_start() { return std::nullopt; }
  virtual std::string node() const { return ""; }   // Empty if the cluster has not placed it.
  virtual bool generates() const { return false; }  // Whether it has declared a generate() function.
  // Returns its side for concurrent requests, or null. Those requests do not need the worker itself.
  virtual std::shared_ptr<Engine> engine() const { return nullptr; }
  // Returns how to reach a process that takes requests over a link (linked_worker.h), or an empty function.
  virtual OpenPipe pipe() const { return {}; }
  // Returns a function that lists the files that the model has written to its directory, or an empty one. The
  // function may block, throw Failure, and outlive the worker.
  using ListFiles = std::function<std::vector<std::string>()>;
  virtual ListFiles written_files() const { return {}; }
  // Tells the worker that its process has ended, and that another one replaces it.
  virtual void expect_successor() {}
};

}  // namespace troupe::serve
