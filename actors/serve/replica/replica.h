// A replica that the cluster schedules: an actor with a model and its reserved CPUs, GPUs and memory.
//
// Owner: the gateway that spawned it. Thread: the actor's, in a process of its own.
#pragma once

#include <memory>
#include <string>

#include "actors/serve/model/worker_pool.h"
#include "troupe/actor.h"
#include "troupe/future.h"
#include "troupe/stream.h"

namespace troupe::serve {

std::string this_machine();  // Returns the machine's name.

struct ReplicaLocation {
  std::string machine;
  std::string node;
};

struct ReplicaState {
  bool generates = false;
  bool has_engine = false;
  bool has_pipe = false;
  bool has_failed = false;            // Its engine has exited, and could not be restarted.
  std::uint32_t max_concurrency = 0;  // It is 0 while the engine is not ready.
};

// The actor can load one model after another, so an update keeps its reservation.
class Replica {
 public:
  Replica();
  ~Replica();
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // Throws Failure if the model cannot be loaded on this node.
  Signature load(const std::string& record, const ModelOptions& options);
  void unload();

  Values predict(const Values& inputs);
  Generator<std::string> generate(std::string request);
  // Passes a request to the engine. Dropping the stream cancels it.
  Generator<EnginePart> forward(EngineRequest request);
  // These relay the pipe of a linked process. The stream ends with the process, and dropping it closes the
  // pipe.
  Generator<std::string> receive();
  void send(std::string bytes);
  // Restarts an engine that has exited, so it must be called regularly.
  ReplicaState state();
  ReplicaLocation location() const;
  std::vector<std::string> written_files() const;
  // Resolves when the node is drained, with the milliseconds that remain. The actor then stays until it is
  // killed or this time is over.
  Future<std::int64_t> eviction();

 private:
  struct Eviction;
  class Pieces;

  void stop_generation();
  std::shared_ptr<Engine> ready_engine() const;  // It may return null.

  std::shared_ptr<Eviction> eviction_;
  std::unique_ptr<Model> model_;
  WorkerPool* pool_ = nullptr;  // It is model_, if that runs in a process.
  std::weak_ptr<Pieces> generation_;
  std::weak_ptr<Pipe> pipe_;
};

}  // namespace troupe::serve

template <>
inline constexpr bool troupe::detail::is_cluster_service<troupe::serve::Replica> = true;
template <>
inline constexpr auto troupe::actor<troupe::serve::Replica> =
    troupe::describe<troupe::serve::Replica>("troupe::serve::Replica")
        .concurrent(1 << 20)  // The gateway limits the calls of forward().
        .methods<&troupe::serve::Replica::load, &troupe::serve::Replica::predict,
                 &troupe::serve::Replica::generate, &troupe::serve::Replica::location,
                 &troupe::serve::Replica::unload, &troupe::serve::Replica::eviction,
                 &troupe::serve::Replica::forward, &troupe::serve::Replica::state,
                 &troupe::serve::Replica::receive, &troupe::serve::Replica::send,
                 &troupe::serve::Replica::written_files>();
