// A cluster within one process, for unit tests and debuggers (RuntimeOptions::in_process). It acts as the
// head for the driver, and as the node for the process's own WorkerServant. Actors run on threads of the
// driver, and reserve resources on one node that has the machine's CPUs and memory.
//
// Owner: Process. Thread: the control thread. Groups, journals in a store and external clients are not
// supported, and such requests fail with invalid_argument.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>

#include "core/auth/token.h"
#include "core/control/loop.h"
#include "core/protocol/cluster.capnp.h"
#include "runtime/objects/object_service.h"
#include "runtime/process/participant.h"
#include "runtime/process/worker_servant.h"

namespace troupe {

class InProcessCluster {
 public:
  static constexpr std::uint64_t kObjectMemory = 256u << 20;
  static constexpr std::size_t kMaxDead = 10'000;

  // The participant and its lanes must be running.
  InProcessCluster(ControlLoop& loop, Participant& participant, const Token& token);
  ~InProcessCluster() noexcept(false);
  InProcessCluster(const InProcessCluster&) = delete;

  Result<void> start();
  // Terminates all actors gracefully. Resolves when their destructors have run.
  kj::Promise<void> end();

 private:
  class Session;
  class Host;
  struct Waiter {
    std::uint32_t after;
    bool over;
    kj::Own<kj::PromiseFulfiller<void>> notify;
  };
  struct Actor {
    capnp::MallocMessageBuilder spec;  // a wire::ActorSpec
    Resources resources;
    std::uint32_t incarnation = 0;
    int restarts_left = 0;  // With -1, there is no limit.
    ActorPhase phase = ActorPhase::pending;
    bool holds = false;  // It holds its resources.
    bool lends = false;  // It has lent its CPUs.
    std::shared_ptr<const Error> failure;
    std::shared_ptr<const Endpoint> place;
    std::vector<Waiter> waiters;

    wire::ActorSpec::Reader read() { return spec.getRoot<wire::ActorSpec>().asReader(); }
  };

  Result<std::uint64_t> spawn(wire::ActorSpec::Reader spec);
  void place_waiting();
  void begin(Actor& actor);
  void ended(std::uint64_t id, const Error& why, bool may_restart);
  void report(wire::NodeEvent::Reader event);
  void notify(std::uint64_t id, Actor& actor);
  void lend(Actor& actor, bool on);
  static void write(wire::ActorState::Builder to, std::uint64_t id, Actor& actor);
  static bool waits(const Actor& actor);  // Such an actor is in `waiting_` exactly once.
  static bool answers(const Actor& actor, std::uint32_t after, bool over);

  ControlLoop& loop_;
  Participant& participant_;
  Token token_;
  std::string directory_, socket_directory_;  // The directories of its files and its socket.
  std::unique_ptr<ObjectService> objects_;
  std::unique_ptr<WorkerServant> host_;
  kj::Maybe<wire::Worker::Client> worker_;
  Resources total_, free_;
  std::unordered_map<std::uint64_t, std::unique_ptr<Actor>> actors_;
  std::map<std::uint64_t, std::size_t> gangs_;  // The number of bundles of each gang.
  std::unordered_map<std::string, std::uint64_t> names_;
  std::deque<std::uint64_t> waiting_;  // The actors that wait for resources, in order.
  bool has_ended_ = false;             // No actor starts after end().
  std::deque<std::uint64_t> dead_;     // The most recently terminated actors.
};

}  // namespace troupe
