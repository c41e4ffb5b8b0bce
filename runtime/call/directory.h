// What lanes ask of the control plane. Implemented by the process's control thread (runtime/process); answers
// come back as tasks on the lane that asked. All members may be called by any thread and return at once.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "core/base/error.h"
#include "core/cluster/records.h"
#include "core/link/link.h"
#include "runtime/call/interface.h"

namespace troupe {

class Lane;

struct ActorNews {
  ActorId actor;
  std::uint32_t incarnation = 0;
  ActorPhase phase = ActorPhase::pending;
  bool infeasible = false;
  bool durable = false;
  bool is_stopped = false;                // It is dead, but may be resumed.
  std::shared_ptr<const Endpoint> place;  // when alive
  std::shared_ptr<const Error> failure;   // of the incarnation that ended, or why it cannot be placed
  std::string class_name;
  std::uint16_t partitions = 0;  // It is 0 unless the actor is the first partition of a keyed service.
};

struct OpenedLink {
  std::unique_ptr<Link> link;
  std::shared_ptr<const Interfaces> theirs;  // of another build than this one: what its shared classes are
};

class Directory {
 public:
  virtual ~Directory() = default;

  // Answers with lane.routes().learn(news) when the actor is alive with an incarnation > `after`, dead, or
  // known to be infeasible; or with learn_failed when the control plane cannot tell within its bound.
  virtual void resolve(ActorId actor, std::uint32_t after, Lane& lane) = 0;
  // Answers with lane.routes().linked(place, link or error, …).
  virtual void connect(std::shared_ptr<const Endpoint> place, Lane& lane) = 0;

  // Calls `answer` on any thread as soon as the head knows the actor, or has failed to respond.
  virtual void ask_if_durable(ActorId, const std::function<void(Result<bool>)>& answer) { answer(false); }

  // A caller here has got the error that says that this incarnation has ended; 0: that the actor is dead for
  // good.
  virtual void observed(ActorId, [[maybe_unused]] std::uint32_t incarnation) {}
  // So many one-way messages of `sender` (none: the driver) to `target`, which lives on, may not have been
  // run.
  virtual void lost([[maybe_unused]] ActorId sender, [[maybe_unused]] ActorId target,
                    [[maybe_unused]] std::uint64_t count, [[maybe_unused]] const Error& why) {}

  // Calls RouteTable::incarnation_over if the head knows that this incarnation has ended.
  virtual void check_incarnation(ActorId, [[maybe_unused]] std::uint32_t incarnation) {}

  // A durable actor keeps `count` messages that it cannot deliver, or no longer keeps any.
  virtual void keeps_messages(ActorId, [[maybe_unused]] std::uint32_t incarnation,
                              [[maybe_unused]] std::uint64_t count, [[maybe_unused]] const std::string& why) {
  }

  virtual ProcessId self() const = 0;
  virtual Lane* lane_at(std::uint16_t index) = 0;  // of this process, null when there is none
};

}  // namespace troupe
