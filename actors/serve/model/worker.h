// Somebody outside of this process who computes with a model, for one who asks at a time: a process on this
// machine, or an actor that the cluster has placed.
//
// Owner: a WorkerPool. Thread: one at a time.
#pragma once

#include "troupe/serve.h"

namespace troupe::serve {

class Worker {
 public:
  Worker() = default;
  virtual ~Worker() = default;
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  virtual const Signature& signature() const = 0;
  // BadRequest: the model does not like its inputs; Failure: it failed, or has ended.
  virtual Values predict(const Values& inputs) = 0;
  virtual void generate(const std::string& request, const OnPiece& on_piece) = 0;
  virtual bool has_ended() = 0;
  virtual bool is_near() const { return true; }  // on this machine: asked first
};

}  // namespace troupe::serve
