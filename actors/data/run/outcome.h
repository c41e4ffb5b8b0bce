// Waits for a remote result, and throws its errors as if the work had run locally. Any thread.
#pragma once

#include <string>

#include "troupe/errors.h"
#include "troupe/future.h"

namespace troupe::data {

inline constexpr int kMaxRetries = 10;  // Of work whose process dies.

// Errors of the library keep their kind. The error for a dead worker names what `location` returns.
template <class R, class Location>
R outcome_of(Future<R>& future, Location location) {
  try {
    return future.get();
  } catch (const ActorError& thrown) {
    if (thrown.error().cause) throw_failure(*thrown.error().cause);
    throw;
  } catch (const ActorDied& died) {
    throw_failure(Error(ErrorKind::actor_died, "every worker that processed " + location() +
                                                   " died; test the pipeline's functions on those records")
                      .because(died.error()));
  }
}

}  // namespace troupe::data
