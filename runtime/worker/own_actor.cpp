#include "runtime/worker/own_actor.h"

#include <mutex>
#include <utility>

namespace troupe {
namespace {

struct OwnActor {
  std::mutex mutex;
  std::shared_ptr<const ActorIdentity> identity;
};

OwnActor& own_actor_record() {
  static auto* const own = new OwnActor;  // Threads may outlive main.
  return *own;
}

}  // namespace

void set_own_actor(std::shared_ptr<const ActorIdentity> actor) {
  std::lock_guard lock(own_actor_record().mutex);
  own_actor_record().identity = std::move(actor);
}

std::shared_ptr<const ActorIdentity> own_actor() {
  std::lock_guard lock(own_actor_record().mutex);
  return own_actor_record().identity;
}

}  // namespace troupe
