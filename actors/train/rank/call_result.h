// Waits for calls to ranks, and treats the loss of a rank as a result. Any thread.
#pragma once

#include <optional>
#include <stdexcept>
#include <string>

#include "troupe/errors.h"
#include "troupe/future.h"

namespace troupe::train {

// Thrown by a rank that has restarted since prepare().
struct RankRestarted : std::runtime_error {
  RankRestarted() : std::runtime_error("the rank was restarted") {}
};

[[noreturn]] inline void throw_no_progress(const std::string& problem) {
  throw_failure(
      Error(ErrorKind::unavailable, "training failed repeatedly without making progress: " + problem));
}

// Returns nothing, and sets `problem`, if the rank was lost. Exceptions of the method propagate.
template <class R>
std::optional<R> result_of(Future<R>& future, std::string& problem) {
  try {
    return future.get();
  } catch (const ActorDied& lost) {
    problem = lost.what();
  } catch (const Unavailable& lost) {
    problem = lost.what();
  } catch (const ActorError& thrown) {
    if (!thrown.error().type.ends_with("train::RankRestarted")) throw;
    problem = thrown.what();
  }
  return std::nullopt;
}

}  // namespace troupe::train
