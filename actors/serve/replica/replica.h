// A replica that the cluster places: an actor with a model, and the CPUs, GPUs and memory that were asked
// for.
//
// Owner: the gateway that made it. Thread: its own process's.
#pragma once

#include <memory>
#include <string>

#include "actors/serve/model/model.h"
#include "troupe/actor.h"
#include "troupe/future.h"
#include "troupe/stream.h"

namespace troupe::serve {

std::string this_machine();  // its name

struct ReplicaLocation {
  std::string machine;
  std::string node;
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
  ReplicaLocation location() const;
  // Resolves when the node is drained, with the milliseconds that remain. The actor then stays until it is
  // killed or this time is over.
  Future<std::int64_t> eviction();

 private:
  struct Eviction;
  class Pieces;

  void stop_generation();

  std::shared_ptr<Eviction> eviction_;
  std::unique_ptr<Model> model_;
  std::weak_ptr<Pieces> generation_;
};

}  // namespace troupe::serve

template <>
inline constexpr auto troupe::actor<troupe::serve::Replica> =
    troupe::describe<troupe::serve::Replica>("troupe::serve::Replica")
        .concurrent(2)  // The call of eviction() is always in progress.
        .methods<&troupe::serve::Replica::load, &troupe::serve::Replica::predict,
                 &troupe::serve::Replica::generate, &troupe::serve::Replica::location,
                 &troupe::serve::Replica::unload, &troupe::serve::Replica::eviction>();
