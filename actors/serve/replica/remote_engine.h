// An engine in a Replica actor. The engine listens only on its node's loopback interface, so requests and
// responses pass through a streaming call to the actor.
//
// Owner and thread: as in engine.h.
#pragma once

#include <utility>

#include "actors/serve/engine/engine.h"
#include "actors/serve/replica/replica.h"
#include "troupe/handle.h"

namespace troupe::serve {

class RemoteEngine final : public Engine {
 public:
  RemoteEngine(Handle<Replica> actor, std::uint32_t max_concurrency)
      : Engine(max_concurrency), actor_(std::move(actor)) {}

 private:
  std::unique_ptr<EngineCall> open(const EngineRequest& request) override;

  const Handle<Replica> actor_;
};

// Reaches the linked process of the actor in the same way.
std::unique_ptr<Pipe> open_remote_pipe(const Handle<Replica>& actor, Pipe::Receiver receiver);

}  // namespace troupe::serve
